"""An OpenID Connect provider that also issues wrong tokens, and clients for STS and temporary keys."""
import base64
import hashlib
import hmac
import http.server
import json
import subprocess
import threading
import time
import urllib.parse

from s3_kit import S3, sha256

# isort: split
from harness import free_port


def b64url(data):
    return base64.urlsafe_b64encode(data if isinstance(data, bytes) else json.dumps(data).encode()).decode().rstrip("=")


def openssl(*words, data=b""):
    return subprocess.run(["openssl", *words], input=data, capture_output=True, check=True).stdout


def present(fields):
    return {name: value for name, value in fields.items() if value is not None}


def statement(effect, actions, *resources, **more):
    return {"Effect": effect, "Action": actions.split(), **more,
            "Resource": [f"arn:aws:s3:::{each}" for each in resources] or "*"}


def policy(*statements):
    return {"Version": "2012-10-17", "Statement": list(statements)}


def table_policy(bucket, table, *more):
    """The session policy that Iceberg catalogs write."""
    return policy(statement("Allow", "s3:GetObject s3:PutObject s3:DeleteObject", f"{bucket}/{table}/*"),
                  statement("Allow", "s3:ListBucket", bucket, Condition={"StringLike": {"s3:prefix": f"{table}/*"}}),
                  *more)


class SigningKey:
    def __init__(self, folder, name, rsa_bits=None, **fields):
        self.path = f"{folder}/{name}.pem"
        if rsa_bits:
            openssl("genrsa", "-out", self.path, str(rsa_bits))
            modulus = openssl("rsa", "-in", self.path, "-noout", "-modulus").decode().split("=")[1]
            self.jwk = {"kty": "RSA", "n": b64url(bytes.fromhex(modulus)), "e": "AQAB"}
        else:
            openssl("ecparam", "-genkey", "-name", "prime256v1", "-out", self.path)
            point = openssl("ec", "-in", self.path, "-pubout", "-outform", "DER")[-64:]
            self.jwk = {"kty": "EC", "crv": "P-256", "x": b64url(point[:32]), "y": b64url(point[32:])}
        self.jwk |= {"kid": name, **fields}

    def sign(self, algorithm, text):
        if algorithm == "none":
            return b""
        if algorithm == "HS256":
            return hmac.digest(openssl("pkey", "-in", self.path, "-pubout"), text, "sha256")
        options = ["-sigopt", "rsa_padding_mode:pss", "-sigopt", "rsa_pss_saltlen:digest"] * algorithm.startswith("PS")
        signature = openssl("dgst", f"-sha{algorithm[2:]}", "-sign", self.path, *options, data=text)
        if self.jwk["kty"] == "RSA":
            return signature
        numbers = signature[4:4 + signature[3]], signature[6 + signature[3]:]  # Two DER integers.
        return b"".join(number.rjust(32, b"\0")[-32:] for number in numbers)


class ProviderHandler(http.server.BaseHTTPRequestHandler):
    def reply(self, status, document, **headers):
        self.send_response(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(json.dumps(document).encode())

    def do_GET(self):
        provider, (path, _, query) = self.server, self.path.partition("?")
        provider.requests.append(path)
        provider.authorization = self.headers["Authorization"]
        provider.responds.wait()
        if provider.is_down:
            self.reply(503, {})
        elif path == "/keys":
            self.reply(200, {"keys": [key.jwk for key in provider.keys.values()]})
        elif path == "/userinfo":
            is_served = provider.user_info and self.headers["Authorization"] == "Bearer opaque"
            self.reply(*((200, provider.user_info) if is_served else (500, {})))
        elif path == "/login":
            self.reply(302, {}, Location=provider.log_in(query))
        else:
            self.reply(200, {"issuer": provider.url, "jwks_uri": f"{provider.url}/keys",
                             "authorization_endpoint": f"{provider.url}/login".replace("127.0.0.1", "localhost"),
                             "token_endpoint": f"{provider.url}/token", "claims_supported": ["sub", "email", "groups"],
                             "userinfo_endpoint": f"{provider.url}/userinfo"})

    def do_POST(self):
        form = dict(urllib.parse.parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        asked, token = self.server.codes.pop(form["code"], ({}, None))
        is_valid = (asked.get("code_challenge") == b64url(hashlib.sha256(form["code_verifier"].encode()).digest()) and
                    asked["redirect_uri"] == form["redirect_uri"] and
                    self.headers["Authorization"] == "Basic " + base64.b64encode(b"store:client-secret").decode())
        tokens = {"id_token": token, "access_token": "opaque"}
        self.reply(*((200, tokens) if is_valid else (400, {"error": "invalid_grant"})))

    def log_message(self, *_):
        pass


class Provider(http.server.ThreadingHTTPServer):
    """Serves until the test ends. Its client is `store`, and its user is in the group /eng."""

    def __init__(self, test, folder):
        super().__init__(("127.0.0.1", free_port()), ProviderHandler)
        self.url, self.folder = f"http://127.0.0.1:{self.server_port}", folder
        self.keys, self.codes, self.requests, self.is_down = {}, {}, [], False
        self.user_info = {"sub": "1234"}
        self.add_key("ec")
        self.responds = threading.Event()
        self.responds.set()
        threading.Thread(target=self.serve_forever, args=(0.05,)).start()
        for cleanup in (self.server_close, self.shutdown, self.responds.set):
            test.addCleanup(cleanup)

    def add_key(self, name, *bits, **fields):
        self.keys[name] = SigningKey(self.folder, name, *bits, **fields)
        return self.keys[name]

    def record(self, *rules):
        return {"issuer": self.url, "client_id": "store", "secret": "client-secret", "rules": rules}

    def token(self, key=None, alg="ES256", header=(), **claims):
        """A field that is None is left out."""
        key = key or self.keys["ec"]
        claims = {"iss": self.url, "aud": "store", "sub": "1234", "exp": int(time.time()) + 1800, "groups": ["/eng"],
                  "preferred_username": "erin", **claims}
        text = f"{b64url(present({'alg': alg, 'kid': key.jwk['kid'], **dict(header)}))}.{b64url(present(claims))}"
        return f"{text}.{b64url(key.sign(alg, text.encode()))}"

    def log_in(self, query, **claims):
        """Returns where the login page with this query sends the browser."""
        asked = dict(urllib.parse.parse_qsl(query))
        code = sha256(query.encode())
        self.codes[code] = asked, self.token(**{"nonce": asked["nonce"], **claims})
        return f"{asked['redirect_uri']}?state={asked['state']}&code={code}"

    def wrong_tokens(self):
        """Returns tokens with the words of their refusal. It adds keys, so call it before a node fetches them."""
        rsa, foreign, now = self.add_key("rsa", 2048), SigningKey(self.folder, "foreign"), int(time.time())
        token, (head, claims, signature) = self.token, self.token().split(".")
        return [
            ("not a signed", f"{head}.{claims}"), ("not a signed", f"{head}.{claims}."),
            ("not a signed", f"{head}.{b64url([])}.{signature}"), ("not a signed", f"{head}.a.b.c.d"),
            ("algorithm", token(alg="none")), ("algorithm", token(rsa, "HS256")),
            ("extension", token(header={"crit": ["b64"]})),
            ("signature", f"{head}.{token(sub='other').split('.')[1]}.{signature}"),
            ("signature", f"{head}.{claims}.{b64url(bytes(64))}"), ("signature", f"{head}.{claims}.AA"),
            ("signature", token(rsa, "RS256").rsplit(".", 1)[0] + ".AA"),
            ("signature", token(rsa, "PS256").rsplit(".", 1)[0] + ".AA"),
            ("signature", token(foreign, header={"kid": "ec"})), ("signature", token(header={"kid": "rsa"})),
            ("signature", token(foreign, header={"kid": None, "jwk": foreign.jwk})),
            ("(kid)", token(foreign, header={"jku": f"{self.url}/named-by-token"})),
            ("(kid)", token(self.add_key("encryption", use="enc"))),
            ("(kid)", token(self.add_key("short", 1024), "RS256")),
            ("issuer", token(iss=f"{self.url}/named-by-token")), ("issuer", token(iss=None)),
            ("(aud)", token(aud=["other"], azp="store")), ("(aud)", token(aud=None)),
            ("has expired", token(exp=now - 1)), ("(exp)", token(exp=None)), ("(exp)", token(exp="never")),
            ("(nbf)", token(nbf=now + 3600)), ("(sub)", token(sub=None)), ("(sub)", token(sub={})),
            ("neither an ID token", token(events={})),
            ("no rule", token(groups=["/engineering"])), ("no rule", token(groups={"a": "/eng"}))]


class Signer(S3):
    """An S3 and STS client whose key may be temporary."""

    def __init__(self, port, key=None, secret=None, token=None):
        super().__init__(port, key, secret)
        self.token, self.service = token, "s3"

    def stamp(self):
        super().stamp()
        self.scope = self.scope.replace("/s3/", f"/{self.service}/")

    def head_of(self, *request, **headers):
        return super().head_of(*request, x_amz_security_token=self.token, **headers)

    def sts(self, action, **parameters):
        form = {name: json.dumps(value) if isinstance(value, dict) else value for name, value in parameters.items()}
        self.service = "sts"
        try:
            return self.ask("POST", "", None, urllib.parse.urlencode({"Action": action, **form}),
                            content_type="application/x-www-form-urlencoded")
        finally:
            self.service = "s3"

    def assume(self, **parameters):
        """Returns a client with a new temporary key."""
        answer = self.sts("AssumeRoleWithWebIdentity" if "WebIdentityToken" in parameters else "AssumeRole",
                          **parameters)
        assert answer.status == 200, answer.body
        child = Signer(self.port, *answer.all("*/Credentials/*")[:3])
        child.expiration = answer.one("*/Credentials/Expiration")
        return child

    def credentials(self):
        return self.key, self.secret, self.token
