"""OpenID Connect, against an issuer that misbehaves on request: tokens for roles, and the sign-in of people."""

import hmac
import json
import runpy
import subprocess
import time
import urllib.parse
from datetime import UTC, datetime, timedelta

import pytest
import requests
from botocore.exceptions import ClientError
from conftest import eventually
from laptop import PROGRAM, Laptop
from minio.credentials import WebIdentityProvider
from mock_issuer import CLIENT, SECRET, WELL_KNOWN, Issuer, Key, b64
from people import SIGNED_IN, Browser, Site, error_in, policy, rule


@pytest.fixture(scope="module")
def site(base):
    site = Site(base / "sign-in", "--nodes", "1", settings='audit-log = "file:audit.log"')
    yield site
    site.close()


@pytest.fixture(scope="module")
def refusal(site):
    """Why a token gets no key of a role; None if it gets one."""
    sts = site.sts()

    def refusal(role, token):
        try:
            sts.assume_role_with_web_identity(RoleArn=role, RoleSessionName="test", WebIdentityToken=token)
        except ClientError as error:
            return "{Code}: {Message}".format(**error.response["Error"])
        return None

    return refusal


@pytest.fixture
def issuers(tmp_path):
    made = []

    def make():
        made.append(Issuer(Key(tmp_path, "P-256")))
        return made[-1]

    yield make
    for issuer in made:
        issuer.shutdown()
        issuer.server_close()


@pytest.fixture
def issuer(issuers):
    return issuers()


def register(site, name, issuer, *rules, secret=SECRET):
    settings = {"issuer": issuer.name, "client_id": CLIENT, "public_url": site.api}
    return site.provider(name, secret, openid=settings, rules=list(rules) or [rule("staff")])


def person(name, **claims):
    return {"sub": f"id-of-{name}", "preferred_username": name, "groups": ["staff"], **claims}


def sign_in(site, provider, issuer, claims):
    """The browser of a person, and the error that its console shows."""
    issuer.person, browser = claims, Browser(site)
    return browser, error_in(browser.go(browser.go(browser.start(provider))))


def test_a_token_is_refused_with_the_reason(site, refusal, issuers, tmp_path):
    issuer, stranger = issuers(), issuers()
    role, key, claims = site.role("reasons", "job", issuer=issuer.name), issuer.keys[0], issuer.claims()
    symmetric = f"{b64({'alg': 'HS256'})}.{b64(claims)}"
    foreign = Key(tmp_path, "P-256")
    assert refusal(role, issuer.token()) is None
    assert refusal(role, issuer.token(aud=["other", "cairn"])) is None
    for token, reason in [
        ("no token", "no signed JSON Web Token"),
        (f"{b64({'alg': 'none'})}.{b64(claims)}.", "algorithm"),
        (f"{symmetric}.{b64(hmac.digest(SECRET.encode(), symmetric.encode(), 'sha256'))}", "algorithm"),
        (foreign.sign(claims, kid=key.id), "signature is wrong"),
        (foreign.sign(claims, kid=None, jwk=foreign.jwk, jku=f"{stranger.url}/keys"), "signature is wrong"),
        (key.sign(claims, alg="RS256"), "signature is wrong"),
        (key.sign(claims, crit=["b64"]), "critical"),
        (issuer.token(exp=None), "no time of expiry"),
        (issuer.token(exp=time.time() - 100), "ExpiredToken"),
        (issuer.token(nbf=time.time() + 100), "valid only in"),
        (issuer.token(aud="other"), "audience"),
        (issuer.token(aud=None), "audience"),
        (issuer.token(sub=None), "subject"),
        (issuer.token(sub="another job"), "AccessDenied"),
        (issuer.token(sub="another job", hasgroups=True), "token has no groups"),
        (stranger.token(), "is no provider"),
    ]:
        assert reason in (refusal(role, token) or "accepted"), reason
    assert not stranger.requests


def test_every_kind_of_key_verifies(site, refusal, issuer, tmp_path):
    rsa = Key(tmp_path, "RSA")
    issuer.keys += [rsa, Key(tmp_path, "Ed25519")]
    role = site.role("kinds", "job", issuer=issuer.name)
    tokens = [key.sign(issuer.claims(), kid=kid) for key in issuer.keys for kid in (key.id, None)]
    for token in [*tokens, rsa.sign(issuer.claims(), alg="PS256")]:
        assert refusal(role, token) is None
        header, _, signature = token.split(".")
        assert "signature is wrong" in refusal(role, f"{header}.{b64(issuer.claims(more=1))}.{signature}")


def test_issuers_work_however_they_are_named_and_reached(site, refusal, issuers):
    slash, bare, inner, pasted, impostor = (issuers() for _ in range(5))
    slash.name += "/"
    slash.signs_in = False
    # Neither name is that of a server.
    inner.name, pasted.name = f"{impostor.url}/inner", f"{impostor.url}/pasted"
    for name, issuer, settings in [
        ("slash", slash, {"issuer": slash.url}),
        ("bare", bare, {"issuer": f"{bare.url}/"}),
        ("inner", inner, {"issuer": inner.name, "discovery": inner.url + WELL_KNOWN}),
        ("pasted", pasted, {"issuer": pasted.name, "keys": json.dumps({"keys": [pasted.keys[0].jwk]})}),
    ]:
        assert refusal(site.role(name, "job", **settings), issuer.token()) is None, name
    assert not impostor.requests and not pasted.requests
    role = site.role("impostor", "job", issuer=f"{impostor.url}/other", discovery=impostor.url + WELL_KNOWN)
    assert "document is of the issuer" in refusal(role, impostor.token(iss=f"{impostor.url}/other"))


def test_an_outage_and_new_keys_need_no_restart_and_few_fetches(site, refusal, issuer, tmp_path):
    issuer.is_down = True
    role, old = site.role("rotating", "job", issuer=issuer.name), issuer.token()
    assert "IDPCommunicationError" in refusal(role, old)
    issuer.is_down = False
    eventually(lambda: refusal(role, old) is None, 20)
    issuer.is_down = True
    assert refusal(role, old) is None
    issuer.is_down, issuer.keys, begun = False, [Key(tmp_path, "P-256")], time.monotonic()
    issuer.requests.clear()
    for number in range(20):
        # A probe that has met the outage counts for two seconds.
        unknown = issuer.keys[0].sign(issuer.claims(), kid=str(number))
        eventually(lambda unknown=unknown: "does not have" in refusal(role, unknown), 20)
    eventually(lambda: refusal(role, issuer.token()) is None, 20)
    assert "does not have" in refusal(role, old)
    assert issuer.requests["/keys"] <= 1 + (time.monotonic() - begun) / 2


def test_an_issuer_that_fails_is_an_alarm_before_anybody_needs_it(site, issuer):
    site.role("misspelt", "job", issuer=f"{issuer.name}/misspelt")
    eventually(lambda: 'on node-1, the provider "misspelt" cannot be asked' in site.alarms(), 30)
    assert b"misspelt/.well-known" in site.cli("doctor").stdout
    site.cli("admin", "provider", "show", "--account", "1", "--", "misspelt")
    site.cli("admin", "provider", "set", "misspelt", "--issuer", issuer.name)
    eventually(lambda: "misspelt" not in site.alarms(), 30)


def test_a_token_gets_as_long_a_key_as_its_role_allows(site, issuer):
    role, sts = site.role("lasting", "job", issuer=issuer.name), site.sts()
    for_a_day = WebIdentityProvider(jwt_provider_func=lambda: {"id_token": issuer.token(), "expires_in": "86400"}, sts_endpoint=site.s3, role_arn=role, role_session_name="minio")
    assert for_a_day.retrieve().expiration.replace(tzinfo=UTC) <= datetime.now(UTC) + timedelta(hours=1)
    record = '"role/lasting/minio for job"'
    [line] = eventually(lambda: [line for line in (site.folder / "node-1/audit.log").read_text().splitlines() if record in line], 20)
    assert json.loads(line)["address"] == "127.0.0.1"

    asked = {"RoleArn": role, "RoleSessionName": "test", "WebIdentityToken": issuer.token()}
    [allowed] = json.loads(site.admin("GET", "roles/lasting")["trust"])["Statement"]
    denied = {**allowed, "Effect": "Deny", "Condition": {"NumericGreaterThan": {"sts:DurationSeconds": "900"}}}
    site.admin("PATCH", "roles/lasting", trust=policy(allowed, denied))
    sts.assume_role_with_web_identity(**asked, DurationSeconds=900)
    with pytest.raises(ClientError, match="AccessDenied"):
        sts.assume_role_with_web_identity(**asked)


def test_removing_a_user_does_not_let_its_person_in_again_unawares(site, issuer):
    provider = register(site, "leaving", issuer)
    sign_in(site, provider, issuer, person("lea"))
    site.cli("admin", "user", "set", "lea", "--disable")
    assert b"may still admit this person" in site.cli("admin", "user", "rm", "lea", "--force", check=False).stderr
    assert "is disabled" in sign_in(site, provider, issuer, person("lea"))[1]
    site.cli("admin", "user", "set", "lea", "--enable")
    assert b"the next sign-in makes a new user" in site.cli("admin", "user", "rm", "lea", "--force").stderr

    sign_in(site, provider, issuer, person("lea"))
    site.cli("admin", "user", "set", "lea", "--disable")
    assert "none of its rules" in sign_in(site, provider, issuer, person("lea", groups=["alumni"]))[1]
    assert any("a sign-in matches no rule" in line and "alumni" in line for line in (site.folder / "node-1/log").read_text().splitlines())
    assert b"sign-in" not in site.cli("admin", "user", "rm", "lea", "--force").stderr


def test_a_person_signs_in_and_has_only_the_own_folder(site, issuer):
    provider, browser, issuer.person = register(site, "company", issuer), Browser(site), person("ann")
    listed = requests.get(f"{site.api}/v1/sign-in/providers").json()["providers"]
    assert {"id": provider, "name": "company", "description": "", "kind": "openid"} in listed
    started = requests.get(f"{site.api}/v1/sign-in/start?provider={provider}", headers={"Host": "else.example"}, allow_redirects=False)
    assert urllib.parse.quote(f"{site.api}/v1/sign-in/callback", safe="") in started.headers["Location"]
    assert "Max-Age=600; HttpOnly; SameSite=Lax" in started.headers["Set-Cookie"]
    back = browser.go(browser.start(provider, **{"return": "#/files/home?prefix=ann/"}))
    assert browser.go(back) == f"{site.api}/console/#/files/home?prefix=ann/"
    assert [browser.may_write(key) for key in ("ann/a", "anna/a")] == [True, False]
    for place in ["https://else.example", "ticket=00"]:
        assert "must be a fragment" in error_in(browser.start(provider, **{"return": place}))


def test_a_sign_in_is_good_once_and_in_the_browser_that_began_it(site, issuer):
    provider, issuer.person = register(site, "once", issuer), person("bob")
    browser, other, copy = (Browser(site) for _ in range(3))
    back = browser.go(browser.start(provider))
    copy.cookies.update(browser.cookies)
    assert "not begun in this browser" in error_in(other.go(back))
    state = urllib.parse.parse_qs(other.start(provider).partition("?")[2])["state"][0]
    assert "not begun in this browser" in error_in(other.go(back))
    assert "refuses the code" in error_in(other.go(f"{back.partition('&')[0]}&state={state}"))
    assert not error_in(browser.go(back))
    assert "not begun in this browser" in error_in(browser.go(back))
    assert "finished already" in error_in(copy.go(back))
    assert [each.may_write("bob/a") for each in (browser, other, copy)] == [True, False, False]
    assert "another issuer" in error_in(other.go(other.go(other.start(provider)).replace("iss=http", "iss=https")))
    assert "access_denied" in error_in(other.go(other.go(other.start(provider)).replace("code=", "error=access_denied&x=")))
    for claims, reason in [({"nonce": "other"}, "nonce"), ({"aud": "cairn"}, "audience"), ({"azp": "other"}, "another client")]:
        assert reason in sign_in(site, provider, issuer, person("bob", **claims))[1]
    register(site, "once", issuer, secret="wrong")
    assert "invalid_client" in sign_in(site, provider, issuer, person("bob"))[1]


def test_groups_and_names_are_found_in_every_shape(site, issuer):
    provider = register(site, "shapes", issuer, rule("staff"), rule("dev", claim="realm_access.roles"))
    for name, claims in {
        "text": {"groups": "staff"},
        "many": {"groups": [f"{number:036}" for number in range(499)] + ["staff"]},
        "nested": {"groups": None, "realm_access": {"roles": ["x", "dev"]}},
        "mail@example.com": {"preferred_username": None, "email": "mail@example.com"},
    }.items():
        browser, error = sign_in(site, provider, issuer, person(name, **claims))
        assert not error and browser.may_write(f"{name}/a"), name
    for claims, reason in [
        ({"groups": None}, "none of its rules"),
        ({"groups": ["*", "Staff"]}, "none of its rules"),
        ({"groups": None, "_claim_names": {"groups": "src1"}}, "only the groups that are assigned"),
        ({"preferred_username": None, "email": "boss@example.com", "email_verified": False}, "unverified email"),
        ({"preferred_username": "text"}, "another user is called"),
    ]:
        browser, error = sign_in(site, provider, issuer, person("refused", **claims))
        assert reason in error and not browser.cookies, error
    issuer.user_info = {"email": "boss@example.com"}
    assert "unverified email" in sign_in(site, provider, issuer, {"sub": "thin", "groups": "staff", "email_verified": False})[1]
    issuer.user_info = {"preferred_username": "thin", "groups": ["staff"]}
    assert sign_in(site, provider, issuer, {"sub": "thin"})[0].may_write("thin/a")
    issuer.user_info["sub"] = "another"
    assert "UserInfo" in sign_in(site, provider, issuer, {"sub": "thin"})[1]


def test_keys_outlast_an_outage_and_a_move_and_stop_with_their_person(site, issuers):
    issuer, moved = issuers(), issuers()
    provider = register(site, "moving", issuer)
    sign_in(site, provider, issuer, person("cem"))
    made = site.admin("POST", "users/cem/keys")
    key = made["access_key"], made["secret_key"]
    browser = Browser(site)
    back = browser.go(browser.start(provider))
    issuer.is_down = True
    assert "cannot be asked" in error_in(browser.go(back))
    assert site.accepts(key)
    assert register(site, "moving", moved) == provider
    browser, _ = sign_in(site, provider, moved, person("cem", preferred_username="renamed"))
    assert site.accepts(key) and browser.may_write("cem/a")
    assert "none of its rules" in sign_in(site, provider, moved, person("cem", groups=["alumni"]))[1]
    eventually(lambda: not site.accepts(key), 10)
    assert browser.get(f"{site.api}/v1/identity", headers=SIGNED_IN).status_code in (401, 403)


def test_the_command_line_logs_in_with_a_pasted_code(site, issuer, tmp_path):
    provider, issuer.person = register(site, "terminal", issuer), person("dora")
    laptop = Laptop(tmp_path, site.api, CAIRN_S3_ENDPOINT=site.s3)
    assert b"terminal" in laptop.run("login", site.api, "--provider", "unknown", code=5).stderr
    command, pipe = [PROGRAM, "login", site.api, "--provider", "terminal"], subprocess.PIPE
    with subprocess.Popen(command, env={"HOME": str(tmp_path)}, stdin=pipe, stderr=pipe, text=True) as login:
        page = requests.get(next(line for line in login.stderr if line.startswith("http")).strip())
        code = page.text.splitlines()[2]
        assert "Next: cairn ls" in login.communicate(f"{code}\n")[1]
    assert page.headers["Cache-Control"] == "no-store" and "sandbox" in page.headers["Content-Security-Policy"]
    laptop.run("put", "-", "cairn://home/dora/a", stdin=b"mine")
    laptop.run("put", "-", "cairn://home/ann/b", stdin=b"mine", code=4)
    assert requests.get(laptop.run("presign", "cairn://home/dora/a").stdout.decode().strip()).content == b"mine"
    (tmp_path / "settings.py").write_bytes(laptop.run("s3-config", "boto3", "--with-secret").stdout)
    s3 = runpy.run_path(tmp_path / "settings.py")["s3"]
    assert s3.get_object(Bucket="home", Key="dora/a")["Body"].read() == b"mine"
    sign_in(site, provider, issuer, person("dora", groups=[]))
    eventually(lambda: not site.accepts(tuple(code.split("."))), 10)
    assert b"log in again" in laptop.run("cat", "cairn://home/dora/a", code=4).stderr
    log = (site.folder / "node-1/log").read_text()
    assert not [secret for secret in (code.split(".")[1], SECRET, "eyJ", *issuer.grants) if secret in log]
