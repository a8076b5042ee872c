"""The sign-in with a password, against OpenLDAP's slapd."""

import base64
import contextlib
import re
import subprocess
import time

import pytest
import requests
from conftest import eventually
from laptop import Laptop, free_port, serving
from minio import Minio
from minio.credentials import LdapIdentityProvider
from mock_issuer import openssl
from people import SIGNED_IN, Browser, Site, policy, rule

TOP = "dc=example,dc=com"
READER, STAFF = f"cn=reader,{TOP}", f"cn=staff,ou=groups,{TOP}"
NAMES = ["ann", "anna", "José", "nested", "posix", "outsider", "guessed", "leaver", "demoted", "stayer", "crowded"]


def dn_of(name):
    return f"cn=Doe\\, {name} (x*),ou=people,{TOP}"


def entry(dn, **attributes):
    pairs = [("dn", dn), *((name, value) for name, values in attributes.items() for value in (values if isinstance(values, list) else [values]))]
    return "".join(f"{name}:: {base64.b64encode(value.encode()).decode()}\n" for name, value in pairs) + "\n"


def group(name, *members):
    return entry(f"cn={name},ou=groups,{TOP}", objectClass="groupOfNames", cn=name, member=list(members))


def entries():
    yield entry(TOP, objectClass=["dcObject", "organization"], dc="example", o="Example")
    yield entry(READER, objectClass="person", cn="reader", sn="reader", userPassword="reads")
    for unit in ("people", "groups"):
        yield entry(f"ou={unit},{TOP}", objectClass="organizationalUnit", ou=unit)
    for name in NAMES:
        yield entry(dn_of(name), objectClass="inetOrgPerson", cn=f"Doe, {name} (x*)", sn="Doe", uid=name, userPassword=f" pass of {name}")
    yield group("staff", f"cn=outer,ou=groups,{TOP}", *(dn_of(name) for name in NAMES if name not in ("nested", "posix", "outsider")))
    yield group("outer", f"cn=inner,ou=groups,{TOP}")
    yield group("inner", dn_of("nested"), STAFF)
    yield entry(f"cn=unix,ou=groups,{TOP}", objectClass="posixGroup", cn="unix", gidNumber="7", memberUid="posix")


class Slapd:
    """A directory that returns five entries at most, and takes a bind without a password for an anonymous one, as Active Directory does."""

    def __init__(self, folder, tls=True):
        (folder / "data").mkdir(parents=True)
        self.port, self.tls_port, self.config, self.tls = free_port(), free_port(), folder / "slapd.conf", tls
        self.url, certificate, key = f"ldap://127.0.0.1:{self.port}", folder / "certificate.pem", folder / "key.pem"
        names = ["-subj", "/CN=slapd", "-addext", "subjectAltName=IP:127.0.0.1"]
        openssl("req", "-x509", "-newkey", "rsa:2048", "-nodes", *names, "-keyout", key, "-out", certificate)
        self.ca = certificate.read_text()
        lines = [f"include /etc/ldap/schema/{name}.schema" for name in ("core", "cosine", "inetorgperson", "nis")]
        lines += [f"TLSCertificateFile {certificate}", f"TLSCertificateKeyFile {key}"] if tls else []
        lines += ["modulepath /usr/lib/ldap", "moduleload back_mdb", "allow bind_anon_dn", "sizelimit 5"]
        lines += ["database mdb", f"suffix {TOP}", f"directory {folder / 'data'}", f'access to * by dn="{READER}" read by anonymous auth']
        self.config.write_text("\n".join([*lines, ""]))
        self.offline("slapadd", "".join(entries()))

    def offline(self, tool, ldif):
        subprocess.run([tool, "-f", self.config], input=ldif.encode(), check=True)

    def running(self):
        urls = f"ldaps://127.0.0.1:{self.tls_port} {self.url}" if self.tls else self.url
        return serving(self.port, "slapd", "-d", "0", "-f", self.config, "-h", urls)

    def register(self, site, name="office", secret="reads", ca=None, **settings):
        bases = {"user_base": f"ou=people,{TOP}", "group_base": f"ou=groups,{TOP}"}
        ldap = {"url": self.url, "start_tls": True, "bind_dn": READER, "name_attribute": "uid", **bases, **settings}
        return site.provider(name, secret, ldap=ldap, ca=ca or self.ca, rules=[rule(STAFF.upper()), rule(f"cn=unix, ou=groups, {TOP}")])


@pytest.fixture
def site(tmp_path):
    with contextlib.closing(Site(tmp_path / "site", "--nodes", "1")) as site:
        yield site


@pytest.fixture
def slapd(tmp_path):
    return Slapd(tmp_path / "slapd")


def ask(site, provider, name, password=None):
    document = {"provider": provider, "username": name, "password": f" pass of {name}" if password is None else password}
    return requests.post(f"{site.api}/v1/sign-in/key", json=document)


def key_of(answer):
    assert answer.ok, answer.text
    return answer.json()["access_key"], answer.json()["secret_key"]


def test_people_sign_in_with_their_password_by_every_way(site, slapd, tmp_path):
    provider = slapd.register(site)
    with slapd.running():
        for typed, name in [("ann", "ann"), (" JOSÉ", "José"), ("nested", "nested"), ("posix", "posix")]:
            browser, document = Browser(site), {"provider": provider, "username": typed, "password": f" pass of {name}"}
            assert browser.post(f"{site.api}/v1/sign-in", json=document, headers=SIGNED_IN).status_code == 204, name
            assert [browser.may_write(f"{folder}/a") for folder in (name, "anna")] == [True, False]
        assert "none of its rules" in ask(site, provider, "outsider").text
        laptop = Laptop(tmp_path, site.api)
        assert b"password is wrong" in laptop.run("login", site.api, "--provider", "office", stdin=b"ann\nwrong\n", code=4).stderr
        laptop.run("login", site.api, "--provider", "office", stdin=b"ann\n pass of ann\n")
        assert laptop.run("cat", "cairn://home/ann/a").stdout == b"x"
        by_sts = Minio(site.s3.removeprefix("http://"), secure=False, region=site.region, credentials=LdapIdentityProvider(site.s3, "ann", " pass of ann"))
        assert by_sts.get_object("home", "ann/a").read() == b"x"
        reading = policy({"Action": "s3:GetObject", "Resource": "*"})
        limited = LdapIdentityProvider(site.s3, "ann", " pass of ann", duration_seconds=86400, policy=reading).retrieve()
        statuses = [requests.request(method, f"{site.api}/v1/objects/home/ann/a", auth=(limited.access_key, limited.secret_key)).status_code for method in ("GET", "DELETE")]
        assert statuses == [200, 403]
        with pytest.raises(ValueError, match="403|400"):
            LdapIdentityProvider(site.s3, "ann", "wrong").retrieve()
        slapd.register(site, url=f"ldaps://127.0.0.1:{slapd.tls_port}", start_tls=False, user_filter="!(uid=anna)")
        assert [ask(site, provider, name).status_code for name in ("ann", "anna")] == [200, 401]
    assert not re.search("pass( |%20|\\+)of", (site.folder / "node-1/log").read_text())


def test_all_wrong_guesses_get_one_answer_and_are_throttled(site, slapd):
    provider = slapd.register(site)
    with slapd.running():
        guesses = [("ann", ""), ("ann", "wrong"), ("unknown", "wrong"), ("", "wrong")]
        guesses += [(name, " pass of nested") for name in ("nest*", "nested)(uid=*", "nested\0", "\uff4eested")]
        answers = [ask(site, provider, *guess) for guess in guesses]
        assert len({(answer.status_code, answer.json()["detail"]) for answer in answers}) == 1
        assert all(answer.status_code == 401 and answer.elapsed.total_seconds() >= 0.5 for answer in answers)
        for name in ("guessed", "nobody"):
            spellings = [name, name.upper(), f" {name}"] * 2
            assert [ask(site, provider, typed, "wrong").status_code for typed in spellings] == [401] * 5 + [429]
        assert [ask(site, provider, name).status_code for name in ("guessed", "anna")] == [429, 200]
        assert any(ask(site, provider, f"name{number}").status_code == 429 for number in range(80))


def test_without_tls_or_the_service_account_nobody_signs_in(site, slapd, tmp_path):
    plain = Slapd(tmp_path / "plain", tls=False)
    with slapd.running(), plain.running():
        for directory, settings, reason in [
            (plain, {}, "StartTLS fails"),
            (slapd, {"ca": plain.ca}, "certificate"),
            (slapd, {"secret": "wrong"}, "refuses the bind DN"),
            (slapd, {"secret": ""}, "no password"),
            (slapd, {"group_base": f"ou=misspelt,{TOP}"}, "ou=misspelt"),
        ]:
            answer = ask(site, directory.register(site, **settings), "ann")
            assert answer.status_code == 503 and reason not in answer.text, answer.text
            eventually(lambda reason=reason: reason in site.alarms(), 30)
        assert ask(site, plain.register(site, start_tls=False), "ann").ok
        eventually(lambda: "provider" not in site.alarms(), 30)


def test_the_user_of_a_disabled_directory_is_removed_as_the_refusal_says(site, slapd):
    provider = slapd.register(site)
    with slapd.running():
        key_of(ask(site, provider, "leaver"))
    site.cli("admin", "user", "set", "leaver", "--disable")
    assert b"repeat this after five minutes" in site.cli("admin", "user", "rm", "leaver", "--force", check=False).stderr
    site.cli("admin", "provider", "set", "office", "--disable")
    assert b"then enable the user and remove it" in site.cli("admin", "user", "rm", "leaver", "--force", check=False).stderr
    site.cli("admin", "user", "set", "leaver", "--enable")
    site.cli("admin", "user", "rm", "leaver", "--force")


def test_only_a_whole_answer_stops_the_keys_of_a_leaver(site, slapd):
    provider, log = slapd.register(site), site.folder / "node-1/log"

    def check_again():
        """A gateway checks when it starts, and then only every five minutes. Each of these checks ends with a warning."""
        site._script("kill", "node-1", "TERM")
        before = log.read_text().count("not all users")
        site._script("start", "node-1")
        eventually(lambda: log.read_text().count("not all users") > before, 30)
        # Gateways remember a key for a second.
        time.sleep(1)
        return [name for name, key in keys.items() if site.accepts(key)]

    with slapd.running():
        keys = {name: key_of(ask(site, provider, name)) for name in ("leaver", "demoted", "stayer", "crowded")}
    changes = f"dn: {dn_of('leaver')}\nchangetype: delete\n\n"
    changes += f"dn: {STAFF}\nchangetype: modify\ndelete: member\nmember: {dn_of('demoted')}\nmember: {dn_of('crowded')}\n\n"
    slapd.offline("slapmodify", changes)
    slapd.offline("slapadd", "".join(group(f"club{number}", dn_of("crowded")) for number in range(6)))
    assert check_again() == list(keys)
    with slapd.running():
        slapd.register(site, user_base=f"ou=misspelt,{TOP}")
        assert check_again() == list(keys)
        slapd.register(site)
        assert check_again() == ["stayer", "crowded"]
