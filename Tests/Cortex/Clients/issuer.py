"""A stand-in for an identity provider. PyJWT signs its tokens and writes its keys."""

import http.server
import json
import threading
import time

import jwt
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa

AUDIENCE = "cortex-api"
CURVES = {"ES256": ec.SECP256R1, "ES384": ec.SECP384R1, "ES512": ec.SECP521R1}


def new_key(algorithm):
    if algorithm in CURVES:
        return ec.generate_private_key(CURVES[algorithm]())
    return ed25519.Ed25519PrivateKey.generate() if algorithm == "EdDSA" else rsa.generate_private_key(65537, 2048)


class Issuer(http.server.ThreadingHTTPServer):
    """Serves a discovery document and `keys`. `requests` has the path of each request."""

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = self.name = f"http://127.0.0.1:{self.server_port}/realm"
        self.secrets, self.keys, self.requests = {}, [], []
        self.add_key("first")
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    @property
    def options(self):
        return "--jwt-issuer", self.name, "--jwt-audience", AUDIENCE

    def add_key(self, name, algorithm="RS256", secret=None, **fields):
        secret = secret or new_key(algorithm)
        self.secrets[name] = secret, algorithm
        public = jwt.get_algorithm_by_name(algorithm).to_jwk(secret.public_key(), as_dict=True)
        self.keys.append({**public, "kid": name, **fields})

    def token(self, sub="ada", key="first", algorithm=None, **claims):
        """A claim that is None is left out."""
        claims = {"iss": self.name, "aud": AUDIENCE, "sub": sub, "exp": int(time.time()) + 3600, **claims}
        secret, usual = self.secrets[key]
        return jwt.encode({name: value for name, value in claims.items() if value is not None}, secret, algorithm or usual,
                          headers={"kid": key})


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        issuer = self.server
        issuer.requests.append(self.path)
        document = {"/realm/.well-known/openid-configuration": {"issuer": issuer.name, "jwks_uri": f"{issuer.url}/keys?p=1"},
                    "/realm/keys?p=1": {"keys": issuer.keys}}.get(self.path)
        self.send_response(200 if document else 404)
        self.end_headers()
        self.wfile.write(json.dumps(document).encode())

    def log_message(self, *_):
        pass
