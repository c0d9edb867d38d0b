"""A stand-in for an OpenID Connect provider: keys and signatures by openssl, and a JWKS on loopback."""

import base64
import json
import ssl
import subprocess
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

ISSUER, AUDIENCE = "https://issuer.example", "martlet"
KEY_OPTIONS = {
    "RS256": ["RSA", "-pkeyopt", "rsa_keygen_bits:2048"],
    "ES256": ["EC", "-pkeyopt", "ec_paramgen_curve:P-256"],
    "EdDSA": ["ED25519"],
}


def base64url(data):
    data = data if isinstance(data, bytes) else json.dumps(data).encode()
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def _openssl(*words):
    return subprocess.run(["openssl", *map(str, words)], capture_output=True, check=True).stdout


class SigningKey:
    def __init__(self, folder, kid, algorithm="RS256"):
        self.kid, self.algorithm = kid, algorithm
        self.path = Path(folder) / f"{kid}.jwt-key"
        _openssl("genpkey", "-out", self.path, "-algorithm", *KEY_OPTIONS[algorithm])
        # The raw key is at the end of a SubjectPublicKeyInfo; for RSA, before the exponent 65537.
        der = _openssl("pkey", "-in", self.path, "-pubout", "-outform", "DER")
        self.jwk = {"kid": kid, "use": "sig"} | {
            "RS256": {"kty": "RSA", "n": base64url(der[-261:-5]), "e": "AQAB"},
            "ES256": {"kty": "EC", "crv": "P-256", "x": base64url(der[-64:-32]), "y": base64url(der[-32:])},
            "EdDSA": {"kty": "OKP", "crv": "Ed25519", "x": base64url(der[-32:])},
        }[algorithm]

    def token(self, user, tenant="default", lifetime=3600, **claims):
        """Sign a token. A claim whose value is None is left out."""
        standard = {"iss": ISSUER, "aud": AUDIENCE, "exp": int(time.time() + lifetime)}
        claims = standard | {"sub": user, "tenant": tenant} | claims
        header = {"alg": self.algorithm, "kid": self.kid, "typ": "JWT"}
        payload = {name: value for name, value in claims.items() if value is not None}
        signed = f"{base64url(header)}.{base64url(payload)}"
        return f"{signed}.{base64url(self._sign(signed))}"

    def _sign(self, text):
        message = self.path.with_suffix(f".{threading.get_ident()}")
        message.write_text(text)
        digest = [] if self.algorithm == "EdDSA" else ["-digest", "sha256"]
        signature = _openssl("pkeyutl", "-sign", "-inkey", self.path, "-rawin", *digest, "-in", message)
        if self.algorithm != "ES256":
            return signature
        # JWS has the two integers of the DER sequence with 32 bytes each.
        end = 4 + signature[3]
        return b"".join(part[-32:].rjust(32, b"\0") for part in (signature[4:end], signature[end + 2 :]))


def key_set(*keys):
    return json.dumps({"keys": [key.jwk for key in keys]})


def oidc_flags(jwks):
    """The node settings that accept the tokens of `SigningKey`, given the JWKS's path or URL."""
    claims = ["--oidc-tenant-claim", "tenant"]
    return ["--oidc-issuer", ISSUER, "--oidc-audience", AUDIENCE, "--oidc-jwks", jwks, *claims]


class KeyServer(ThreadingHTTPServer):
    """Answers every GET with `response`, a status and a body. With `identity` it uses TLS."""

    def __init__(self, body, identity=None):
        super().__init__(("127.0.0.1", 0), _KeyHandler)
        self.response, self.paths = (200, body), []
        self.url = f"{'https' if identity else 'http'}://127.0.0.1:{self.server_port}/jwks"
        if identity:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*identity)
            self.socket = context.wrap_socket(self.socket, server_side=True)

    def __enter__(self):
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()
        return self

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def handle_error(self, *_):
        """A node may hang up on a response that is too large."""


class _KeyHandler(BaseHTTPRequestHandler):
    server: KeyServer

    def do_GET(self):
        self.server.paths.append(self.path)
        status, text = self.server.response
        body = text.encode()
        self.send_response(status)
        self.send_header("Location", "/elsewhere")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass
