"""A security setting that is empty, or that could not apply, stops the program that is given it."""

import re

import pytest

from harness import MARTLET, ROOT, Authority, run
from harness.kube.martlet_operator import OPERATOR
from harness.network import Network
from harness.opentofu import REQUIREMENTS, TOFU, Installation

TABLE = (ROOT / "docs/reference/configuration.md").read_text().split("<!--")[1]
SECURITY = re.compile(
    r"(?!marker-file|encryption-vault-namespace)"
    r"(.*-file|oidc-.*|encryption-.*|.*-auth|cipher-suites|tls-min-version|listener|admin-api|.*-lifetime)"
)
OWN = [name for name in re.findall(r"^\| `([a-z-]+)`", TABLE, re.M) if SECURITY.fullmatch(name)]
ETCD = "trusted-ca-file peer-trusted-ca-file client-cert-auth client-crl-file peer-cert-allowed-cn".split()


@pytest.fixture(scope="module")
def network(tmp_path_factory):
    """A node that starts by mistake finds the default ports free, and reaches nothing."""
    with Network(tmp_path_factory.mktemp("network") / "log") as private:
        yield private


def refusal(network, folder, *words, **options):
    command = network.command("timeout", "20", MARTLET, *words, cwd=folder)
    done = run(*command, check=False, **options)
    assert done.returncode in (1, 64), done.stderr
    return done.stderr


@pytest.mark.parametrize("source", ["flag", "MARTLET", "ETCD", "yaml", "lines"])
def test_an_empty_setting_stops_the_node(network, tmp_path, source):
    assert {"encryption-key-file", "cert-file", "kafka-auth"} <= set(OWN)
    for name in OWN + ETCD:
        flags, env = ["--name=n1"] if source == "ETCD" else ["--dev"], {}
        if source == "flag":
            flags += [f"--{name}="]
        elif source.isupper():
            env = {f"{source}_{name.upper().replace('-', '_')}": ""}
        else:
            (tmp_path / "settings").write_text(f"{name}:\n" if source == "yaml" else f"{name} =\n")
            flags += ["--config=settings"]
        assert "is empty" in refusal(network, tmp_path, "start", *flags, env=env), name
    assert {path.name for path in tmp_path.iterdir()} <= {"settings"}


CLIENT = "--cert-file=node.pem --key-file=node.key --client-ca-file=ca.pem"
PEER = "--peer-cert-file=node.pem --peer-key-file=node.key --peer-ca-file=ca.pem"
OIDC = "--oidc-issuer=https://localhost --oidc-audience=a --oidc-jwks=https://localhost:1/keys"
VAULT = "--encryption-vault-address=https://localhost:1 --encryption-vault-key=transit/k"
BUCKET = "--object-store=s3://bucket --object-store-endpoint=https://localhost:1"
FILES = {
    "cert-file key-file client-ca-file client-crl-file": CLIENT,
    "peer-cert-file peer-key-file peer-ca-file peer-crl-file": PEER,
    "oidc-jwks oidc-ca-file oidc-jwks-token-file": OIDC,
    "encryption-key-file backup-old-key-file": "",
    "encryption-vault-token-file encryption-vault-ca-file": VAULT,
    "encryption-vault-secret-file": f"{VAULT} --encryption-vault-auth=approle --encryption-vault-role=r",
    "object-store-ca-file object-store-credentials-file": BUCKET,
}
FOUNDER = "--name=n1", "--data-dir=data", "--cluster=n1=localhost:2380"


@pytest.mark.parametrize(
    ("name", "others"), [(n, rest) for names, rest in FILES.items() for n in names.split()]
)
def test_an_empty_file_stops_the_node(network, tmp_path, name, others):
    Authority(tmp_path).issue("node")
    (tmp_path / "blank").touch(0o600)
    flags = [flag for flag in others.split() if not flag.startswith(f"--{name}=")]
    env = {"VAULT_TOKEN": "t", "AWS_ACCESS_KEY_ID": "a", "AWS_SECRET_ACCESS_KEY": "s"}
    assert "blank" in refusal(network, tmp_path, "start", *FOUNDER, *flags, f"--{name}=blank", env=env)


@pytest.mark.parametrize(
    "flag",
    "--key-file=k --client-ca-file=a --client-cert-auth --client-crl-file=r --client-cert-allowed-cn=n "
    "--peer-key-file=k --peer-ca-file=a --peer-client-cert-auth --peer-crl-file=r --peer-verify-member-id "
    "--peer-cert-allowed-cn=n --kafka-auth=certificate --oidc-audience=a --oidc-tenant-claim=t "
    "--encryption-vault-address=https://localhost:1 --encryption-vault-role=r "
    "--object-store-ca-file=a".split(),
)
def test_a_setting_that_cannot_apply_alone_stops_the_node(network, tmp_path, flag):
    assert re.search("error: .*(requires|needs|missing)", refusal(network, tmp_path, "start", *FOUNDER, flag))


@pytest.mark.parametrize("variable", ["ETCD_CERT_FILE", "MARTLET_ENCRYPTION_KEYFILE"])
def test_a_variable_that_would_be_ignored_stops_the_node(network, tmp_path, variable):
    assert variable in refusal(network, tmp_path, "start", "--dev", env={variable: "file"})


@pytest.mark.parametrize("name", ["cacert", "cert", "key", "user", "password-file", "token-file"])
def test_an_empty_option_stops_a_command(network, tmp_path, name):
    env = {"MARTLET_CONTEXTS": f"{tmp_path}/contexts"}
    for command in ("kv get k", "topic list", "backup create", "context create c --endpoints localhost:1"):
        assert f"--{name} is empty" in refusal(network, tmp_path, *command.split(), f"--{name}", "", env=env)
    (tmp_path / "contexts").write_text(f"contexts: {{c: {{endpoints: 'localhost:1', {name}: ''}}}}")
    assert f"'{name}' is empty" in refusal(network, tmp_path, "kv", "get", "k", "--context=c", env=env)


@pytest.mark.parametrize("options", ["--cacert", "--user=u --password-file", "--token-file"])
def test_an_empty_file_stops_a_command(network, tmp_path, options):
    (tmp_path / "blank").touch(0o600)
    assert "blank" in refusal(network, tmp_path, "kv", "get", "k", *options.split(), "blank")


@pytest.mark.parametrize("name", ["kubeconfig", "context", "namespace", "http-host"])
def test_an_empty_option_stops_the_operator(network, name):
    assert f"--{name} must not be empty" in network.run(OPERATOR, f"--{name}", "", check=False).stderr


@pytest.mark.long
@pytest.mark.skipif(not TOFU, reason="OpenTofu is not installed")
def test_an_empty_attribute_stops_the_provider(tmp_path):
    tofu = Installation(tmp_path)
    cases = [(f'{name} = ""', {}, "Invalid login") for name in ("user", "token", "password")]
    cases += [("", {name: ""}, "Invalid login") for name in ("MARTLET_USER", "MARTLET_TOKEN")]
    cases += [(f'{name} = ""', {}, "Invalid TLS") for name in ("ca_certificate", "client_certificate")]
    for line, env, error in cases:
        provider = f'provider "martlet" {{\nendpoints = ["https://localhost:1"]\n{line}\n}}\n'
        text = REQUIREMENTS + provider + 'resource "martlet_topic" "t" {\nname = "t"\n}\n'
        assert error in tofu.workspace(tmp_path / "work", text, env).run("plan", code=1), (line, env)
