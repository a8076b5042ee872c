"""An OpenID Connect issuer on loopback, which signs with openssl and does what a test tells it to."""

import base64
import collections
import hashlib
import http.server
import json
import secrets
import subprocess
import threading
import time
import urllib.parse

CLIENT, SECRET = "cairn-console", "a secret: with+signs"
WELL_KNOWN = "/.well-known/openid-configuration"
KINDS = {
    "RSA": ["-algorithm", "RSA"],
    "P-256": ["-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256"],
    "Ed25519": ["-algorithm", "ED25519"],
}


def b64(value):
    raw = value if isinstance(value, bytes) else json.dumps(value).encode()
    return base64.urlsafe_b64encode(raw).decode().rstrip("=")


def openssl(*arguments):
    return subprocess.run(["openssl", *map(str, arguments)], capture_output=True, check=True).stdout


class Key:
    """A signing key, and its public half as a JWK."""

    def __init__(self, folder, kind):
        self.id = secrets.token_hex(4)
        self.file = folder / f"{self.id}.pem"
        openssl("genpkey", *KINDS[kind], "-out", self.file)
        public = openssl("pkey", "-in", self.file, "-pubout", "-outform", "DER")
        self.algorithm, jwk = {
            "RSA": ("RS256", {"kty": "RSA", "n": b64(public[-261:-5]), "e": "AQAB"}),
            "P-256": ("ES256", {"kty": "EC", "crv": kind, "x": b64(public[-64:-32]), "y": b64(public[-32:])}),
            "Ed25519": ("EdDSA", {"kty": "OKP", "crv": kind, "x": b64(public[-32:])}),
        }[kind]
        self.jwk = {**jwk, "kid": self.id}

    def sign(self, claims, **header):
        """A token. Claims and members of the header that are None are left out."""
        header = {"alg": self.algorithm, "kid": self.id, **header}
        message = ".".join(b64({name: value for name, value in part.items() if value is not None}) for part in (header, claims))
        file = self.file.with_suffix(".message")
        file.write_text(message)
        options = [] if self.algorithm == "EdDSA" else ["-digest", "sha256"]
        if header["alg"] == "PS256":
            options += ["-pkeyopt", "rsa_padding_mode:pss", "-pkeyopt", "rsa_pss_saltlen:digest"]
        signature = openssl("pkeyutl", "-sign", "-rawin", "-inkey", self.file, "-in", file, *options)
        if self.algorithm == "ES256":
            # From a sequence of two integers in DER.
            end = 4 + signature[3]
            signature = b"".join(number.rjust(32, b"\0")[-32:] for number in (signature[4:end], signature[end + 2 :]))
        return f"{message}.{b64(signature)}"


class Issuer(http.server.ThreadingHTTPServer):
    """Whoever comes to its authorization endpoint is `person`. It takes a code any number of times, as no issuer should."""

    def __init__(self, key):
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = self.name = f"http://127.0.0.1:{self.server_port}"
        self.keys, self.person, self.user_info, self.grants = [key], {}, {}, {}
        self.is_down, self.signs_in = False, True
        self.requests = collections.Counter()
        threading.Thread(target=self.serve_forever, args=[0.02], daemon=True).start()

    def claims(self, **claims):
        return {"iss": self.name, "aud": "cairn", "sub": "job", "exp": time.time() + 300, **claims}

    def token(self, **claims):
        return self.keys[-1].sign(self.claims(**claims))

    def discovery(self):
        endpoints = ["authorization", "token", "userinfo"] if self.signs_in else []
        below = self.name.rstrip("/")
        return {"issuer": self.name, "jwks_uri": f"{below}/keys", **{f"{name}_endpoint": f"{below}/{name}" for name in endpoints}}

    def authorize(self, asked):
        code = secrets.token_hex(8)
        self.grants[code] = asked
        back = {"code": code, "state": asked["state"], "iss": self.name, "session_state": "foreign"}
        return f"{asked['redirect_uri']}?{urllib.parse.urlencode(back)}"

    def exchange(self, form, authorization):
        pair = base64.b64decode(authorization.removeprefix("Basic ")).decode().split(":")
        if [urllib.parse.unquote_plus(part) for part in pair] != [CLIENT, SECRET]:
            return 401, {"error": "invalid_client"}
        asked, challenge = self.grants.get(form["code"], {}), b64(hashlib.sha256(form["code_verifier"].encode()).digest())
        if (asked.get("code_challenge"), asked.get("redirect_uri")) != (challenge, form["redirect_uri"]):
            return 400, {"error": "invalid_grant"}
        return 200, {"id_token": self.token(**{"aud": CLIENT, "nonce": asked["nonce"], **self.person}), "access_token": "opaque"}


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        issuer, (path, _, query) = self.server, self.path.partition("?")
        issuer.requests[path] += 1
        if path == "/authorization":
            return self.answer(302, {}, Location=issuer.authorize(dict(urllib.parse.parse_qsl(query))))
        documents = {
            WELL_KNOWN: issuer.discovery(),
            "/keys": {"keys": [{"kty": "of the future"}, {"kty": "oct", "k": b64(SECRET.encode())}, *(key.jwk for key in issuer.keys)]},
            "/userinfo": {"sub": issuer.person.get("sub"), **issuer.user_info},
        }
        return self.answer(200 if path in documents else 404, documents.get(path))

    def do_POST(self):
        form = dict(urllib.parse.parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        self.answer(*self.server.exchange(form, self.headers["Authorization"]))

    def answer(self, status, document, **headers):
        body = json.dumps(document).encode()
        self.send_response(503 if self.server.is_down else status)
        for name, value in {"Content-Length": len(body), **headers}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass
