"""Real OpenTofu with the provider from a filesystem mirror, and no access to a registry.

$MARTLET_PROVIDER names the executable under test; the default is the one that `make test` builds.
"""

import json
import os
import re
import shutil
import sys
from pathlib import Path

from .system import PROGRAMS, ROOT, run

TOFU = shutil.which("tofu", path=f"{sys.prefix}/opentofu/bin:{os.environ['PATH']}")
PROVIDER = Path(os.environ.get("MARTLET_PROVIDER", PROGRAMS / "TerraformProvider"))
ADDRESS = "terraform.local/martlet/martlet"
REQUIREMENTS = f'terraform {{\n required_providers {{\n martlet = {{ source = "{ADDRESS}" }}\n }}\n}}\n'


def endpoints(cluster, role="http-tls"):
    """The admin API's URLs, starting with the last node, which `degrade` kills."""
    return [f"https://{cluster.host}:{node.ports[role]}" for node in reversed(cluster.nodes)]


def provider_block(account, **attributes):
    """The requirements and a provider that logs in as one of `Tenants`' accounts."""
    if identity := account.client_identity:
        login = {
            "endpoints": endpoints(account.cluster, "http-mtls"),
            "client_certificate": Path(identity.cert).read_text(),
            "client_key": Path(identity.key).read_text(),
        }
    else:
        login = {"endpoints": endpoints(account.cluster), "user": account.login, "password": account.password}
    attributes = login | {"ca_certificate": Path(account.ca.cert).read_text()} | attributes
    lines = "".join(f"{name} = {json.dumps(value)}\n" for name, value in attributes.items())
    return f'{REQUIREMENTS}provider "martlet" {{\n{lines}}}\n'


class Installation:
    """Packs the provider as `make provider` does, and runs `tofu init` once for all workspaces."""

    def __init__(self, folder):
        assert PROVIDER.exists(), f"{PROVIDER} is missing: run `make test`"
        self.folder = folder
        run("Packaging/provider", PROVIDER.resolve(), folder / "mirror", cwd=ROOT, env={"ZIPOPT": "-0"})
        (folder / "tofurc").write_text(
            f'provider_installation {{\n filesystem_mirror {{\n path = "{folder}/mirror"\n }}\n}}\n'
        )
        self.env = {
            "TF_CLI_CONFIG_FILE": str(folder / "tofurc"),
            "TF_DATA_DIR": str(folder / "data"),
            "TF_IN_AUTOMATION": "1",
            "TF_INPUT": "0",
            "CHECKPOINT_DISABLE": "1",
            "OTEL_TRACES_EXPORTER": "none",
        }
        (folder / "main.tf").write_text(REQUIREMENTS)
        run(TOFU, "init", cwd=folder, env=self.env)

    def workspace(self, folder, text=REQUIREMENTS, env=None):
        folder.mkdir(exist_ok=True)
        shutil.copy(self.folder / ".terraform.lock.hcl", folder)
        return Workspace(folder, self.env | (env or {})).write(text)


class Workspace:
    """A directory with one configuration file and a local state."""

    def __init__(self, folder, env):
        self.folder, self.env = folder, env

    def write(self, text):
        self.text = text
        (self.folder / "main.tf").write_text(text)
        return self

    def edit(self, old, new):
        assert old in self.text
        return self.write(self.text.replace(old, new))

    def run(self, command, *words, code=0):
        """Return a command's output, with its wrapped lines joined."""
        done = run(TOFU, *command.split(), "-no-color", *words, cwd=self.folder, env=self.env, check=False)
        assert done.returncode == code, done.stdout + done.stderr
        return re.sub(r"\s+", " ", done.stdout + done.stderr)

    def apply(self, *words, code=0):
        return self.run("apply", "-auto-approve", *words, code=code)

    def actions(self, command="plan", *words):
        """Run `plan` or `apply`, and return the planned action of each resource that changes."""
        flags = ["-auto-approve"] if command == "apply" else []
        done = run(TOFU, command, "-json", *flags, *words, cwd=self.folder, env=self.env)
        changes = [json.loads(line) for line in done.stdout.splitlines()]
        changes = [event["change"] for event in changes if event["type"] == "planned_change"]
        return {change["resource"]["addr"]: change["action"] for change in changes}

    def assert_converged(self):
        assert "No changes" in self.run("plan", "-detailed-exitcode")

    @property
    def state(self):
        """The attributes of each resource, by its address."""
        resources = json.loads((self.folder / "terraform.tfstate").read_text())["resources"]
        return {f"{r['type']}.{r['name']}": r["instances"][0]["attributes"] for r in resources}

    def schema(self):
        done = run(TOFU, "providers", "schema", "-json", cwd=self.folder, env=self.env)
        return json.loads(done.stdout)["provider_schemas"][ADDRESS]
