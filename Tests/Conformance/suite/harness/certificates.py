"""A throwaway certificate authority, built with the openssl command."""

from pathlib import Path
from typing import NamedTuple

from .system import run

P256 = ("ec", "-pkeyopt", "ec_paramgen_curve:P-256")


class Identity(NamedTuple):
    cert: str
    key: str


class Authority:
    def __init__(self, folder, name="ca"):
        self.folder = Path(folder)
        self.cert, self.key = self._create(name, f"/CN={name}", P256)

    def issue(self, name, sans="DNS:localhost", subject=None, key_type=P256):
        return self._create(
            name, subject or f"/CN={name}", key_type, "-CA", self.cert, "-CAkey", self.key,
            "-addext", f"subjectAltName={sans}", "-addext", "basicConstraints=CA:FALSE",
        )  # fmt: skip

    def _create(self, name, subject, key_type, *options):
        identity = Identity(str(self.folder / f"{name}.pem"), str(self.folder / f"{name}.key"))
        run(
            "openssl", "req", "-x509", "-nodes", "-days", "2", "-newkey", *key_type, "-subj", subject,
            "-out", identity.cert, "-keyout", identity.key, *options,
        )  # fmt: skip
        return identity
