"""A real Vault server in development mode, with TLS on loopback."""

import os
import shutil
import sys
from pathlib import Path

from ports import free_port, release_port

from .system import Process, run, wait_until

VAULT = shutil.which("vault", path=f"{sys.prefix}/vault/bin:{os.environ['PATH']}")
ROOT_TOKEN = "root-token-of-the-tests"


class Vault(Process):
    """Writes `vault-ca.pem` into `folder`. `env` lets the `vault` command administer the server."""

    def __init__(self, folder):
        assert VAULT
        self.port = free_port()
        self.address = f"https://127.0.0.1:{self.port}"
        self.ca = folder / "vault-ca.pem"
        # Without the D-Bus address, a library in Vault starts a session bus that outlives it.
        local = {"HOME": str(folder), "DBUS_SESSION_BUS_ADDRESS": os.devnull, "VAULT_NAMESPACE": ""}
        self.env = local | {
            "PATH": f"{Path(VAULT).parent}:{os.environ['PATH']}",
            "VAULT_ADDR": self.address,
            "VAULT_AGENT_ADDR": "",
            "VAULT_CACERT": str(self.ca),
            "VAULT_TOKEN": ROOT_TOKEN,
        }
        command = [VAULT, "server", "-dev-tls", "-dev-no-store-token", f"-dev-tls-cert-dir={folder}"]
        command += [f"-dev-listen-address=127.0.0.1:{self.port}"]
        super().__init__(command, folder / "vault.log", local | {"VAULT_DEV_ROOT_TOKEN_ID": ROOT_TOKEN})

    def __exit__(self, *_):
        super().__exit__()
        release_port(self.port)

    def wait_ready(self):
        def is_ready():
            assert self.poll() is None, f"Vault exited:\n{self.log[-3000:]}"
            return "Root Token" in self.log and self.cli("status", check=False).returncode == 0

        wait_until(is_ready, "Vault", 120)

    def cli(self, *words, **options):
        return run(VAULT, *words, env=self.env, **options)
