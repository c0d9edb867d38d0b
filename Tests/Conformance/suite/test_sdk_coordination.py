"""The Swift SDK's coordination tests against real etcd, and against a secured Martlet with a node down."""

import re

import pytest

from harness.cluster import PASSWORD, USER
from harness.etcd import etcd_program
from harness.oidc import SigningKey, key_set, oidc_flags
from harness.real_etcd import RealEtcd
from harness.sdk import run_swift_tests
from harness.tenants import Tenants

SHARED = "Coordination(Key|Watch|Lock|Fault|Interop|Telemetry)Tests"
# These compact the keyspace and end logins, which on etcd would disturb the others.
HISTORY = "CoordinationHistoryTests"


def etcdctl_env(endpoints, login, ca=None):
    settings = {"ENDPOINTS": endpoints, "USER": login, "DIAL_TIMEOUT": "30s", "COMMAND_TIMEOUT": "30s"}
    settings |= {"CACERT": ca} if ca else {}
    env = {f"ETCDCTL_{name}": str(value) for name, value in settings.items()}
    return env | {"MARTLET_TEST_ETCDCTL": str(etcd_program("etcdctl"))}


def skipped(output):
    return set(re.findall(r"Test (\w+)\(\) skipped", output))


@pytest.mark.long
def test_against_etcd(tmp_path, monkeypatch):
    monkeypatch.setenv("ETCD_BCRYPT_COST", "4")
    with RealEtcd(tmp_path) as etcd:
        etcd.client().channel.close()
        etcd.enable_authentication()
        env = {"MARTLET_TEST_USER": USER, "MARTLET_TEST_PASSWORD": PASSWORD}
        env |= etcdctl_env(etcd.url, f"{USER}:{PASSWORD}")
        output = run_swift_tests(SHARED, etcd, env) + run_swift_tests(HISTORY, etcd, env)
    assert skipped(output) == {"aRejectedOAuthTokenIsReplaced", "aClientCertificateIdentifiesTheUser"}


def test_against_a_secured_cluster_with_a_node_down(make_cluster, tmp_path):
    key = SigningKey(tmp_path, "sdk", "ES256")
    (tmp_path / "jwks.json").write_text(key_set(key))
    cluster = make_cluster(3, secured=True, start=False, flags=oidc_flags(tmp_path / "jwks.json"))
    tenants = Tenants(cluster).degrade()
    acme = tenants.create_tenant("acme")
    certified = tenants.certificate("acme/admin")
    tokens = [key.token("admin", "acme", lifetime=seconds) for seconds in (-3600, 3600)]
    env = {
        # The last endpoint is the node that is down.
        "MARTLET_TEST_ETCD": ",".join(acme.address("etcd", node) for node in cluster.nodes),
        "MARTLET_TEST_TOKENS": ",".join(tokens),
        "MARTLET_TEST_CERT_ENDPOINT": certified.address("etcd"),
        "MARTLET_TEST_CERT_FILE": str(certified.client_identity.cert),
        "MARTLET_TEST_KEY_FILE": str(certified.client_identity.key),
    }
    env |= etcdctl_env(f"https://{acme.address('etcd')}", f"{acme.login}:{acme.password}", cluster.ca.cert)
    assert skipped(run_swift_tests(f"{SHARED}|{HISTORY}", acme, env)) == {"anEndedLoginIsRenewed"}
