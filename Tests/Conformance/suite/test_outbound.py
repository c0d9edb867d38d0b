"""Connections to outside services: trust, proxies, headers and logins. Every server is on loopback."""

import base64
import json
import os
import shutil
import time

import pytest

from harness import MARTLET, Authority, run, wait_until
from harness.certificates import P256
from harness.kubernetes import KUBE_APISERVER, APIServer
from harness.mock_http import MockServer
from harness.oidc import SigningKey, key_set, oidc_flags
from harness.vault import VAULT, Vault

CLEAN = {name: "" for name in os.environ if name.startswith(("AWS_", "SSL_CERT_", "VAULT_"))}
KEYS = {"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "hunter2"}
USE_PROXY = {"MARTLET_USE_PROXY": "true"}
PROXY_LOGIN = "Basic " + base64.b64encode(b"me:hunter2@").decode()


def reached(_):
    return 403, "<Error><Code>Reached</Code></Error>"


def failure(*command, env):
    done = run(*command, env=CLEAN | env, check=False)
    assert done.returncode > 0 and "hunter2" not in done.stderr, done.stderr
    return done.stderr


def check(endpoint, *flags, env):
    store = ["--object-store=s3://bucket", f"--object-store-endpoint={endpoint}"]
    return failure(MARTLET, "object-store", "check", *store, *flags, env=env)


def vault_flags(**settings):
    return [f"--encryption-vault-{name.replace('_', '-')}={value}" for name, value in settings.items()]


def accepts(cluster, token):
    (file := cluster.folder / "login").write_text(token)
    return cluster.cli("topic", "list", "--token-file", file, check=False).returncode == 0


@pytest.fixture
def issuer(tmp_path):
    """An intermediate CA, whose root nobody is given."""
    ca = Authority(tmp_path, "root")
    ca.cert, ca.key = ca._create("issuer", "/CN=issuer", P256, "-CA", ca.cert, "-CAkey", ca.key)
    return ca


def test_trust_variables(issuer, tmp_path):
    (folder := tmp_path / "trusted").mkdir()
    shutil.copy(issuer.cert, folder)
    other = Authority(tmp_path, "other").cert
    with MockServer(reached, issuer.issue("s3", "IP:127.0.0.1", key_type=["ed25519"])) as server:
        for env, text in (
            ({}, "untrusted"),
            ({"SSL_CERT_FILE": issuer.cert}, "Reached"),
            ({"SSL_CERT_DIR": f"{tmp_path}/absent:{folder}"}, "Reached"),
            ({"SSL_CERT_FILE": issuer.key}, f"SSL_CERT_FILE={issuer.key} has no readable"),
            ({"SSL_CERT_FILE": issuer.cert, "AWS_CA_BUNDLE": other}, "untrusted"),
        ):
            assert text in check(server.url, env=KEYS | env)


def test_proxies_are_an_explicit_choice(issuer):
    with MockServer(reached) as plain, MockServer(reached, issuer.issue("s3")) as untrusted:
        for server, switch, text in (
            (plain, "", "Reached"),
            (plain, "False", "Reached"),
            (plain, "1", "cannot use the proxy in HTTP_PROXY"),
            (plain, "me:hunter2", "invalid value in MARTLET_USE_PROXY"),
            (untrusted, "", "HTTPS_PROXY is ignored: set MARTLET_USE_PROXY=true"),
        ):
            env = dict.fromkeys(["HTTP_PROXY", "HTTPS_PROXY"], plain.url.replace("http", "socks5"))
            # This spelling of 127.0.0.1 needs no DNS, and is not exempt from proxies.
            url = server.url.replace("127.0.0.1", "0x7f000001")
            assert text in check(url, env=KEYS | env | {"MARTLET_USE_PROXY": switch})


def test_every_service_is_reached_through_a_proxy(make_cluster, issuer, tmp_path):
    key = SigningKey(tmp_path, "key", "ES256")
    (secret := tmp_path / "secret").write_text("hunter2\r\n")

    def answer(request):
        headers, operation = request.headers, request.path.rpartition("/")[2]
        if operation == "jwks" and "jwk-set+json" in headers["Accept"]:
            return (200, key_set(key)) if headers["Authorization"] == "Bearer hunter2" else (401, "")
        if request.path.startswith("/v1/transit/") and headers["X-Vault-Namespace"] == "team":
            [text] = json.loads(request.body).values()
            return 200, {"data": {"plaintext": text, "ciphertext": text}}
        return reached(request)

    def connect(request):
        return (
            (200, server.server_port) if request.headers["Proxy-Authorization"] == PROXY_LOGIN else (407, "")
        )

    identity = issuer.issue("services", "DNS:services.localhost", key_type=["ed25519"])
    with MockServer(answer, identity) as server, MockServer(connect) as proxy:
        url = f"https://services.localhost:{server.server_port}"
        env = {"SSL_CERT_FILE": issuer.cert, "HTTPS_PROXY": proxy.url.replace("//", "//me:hunter2%40@")}
        env |= USE_PROXY
        sts = {"AWS_WEB_IDENTITY_TOKEN_FILE": str(secret), "AWS_ROLE_ARN": "r", "AWS_ENDPOINT_URL_STS": url}
        assert "Reached" in check(url, env=env | KEYS)
        assert "Reached" in check(server.url, env=env | sts)
        assert "for another name" in check(url.replace("services", "other"), env=env | KEYS)
        for scheme, text in (("http", "user name and password"), ("socks5", "SOCKS")):
            wrong = proxy.url.replace("http://", f"{scheme}://me:hunter2@")
            assert text in check(url, env=KEYS | USE_PROXY | {"https_proxy": wrong})

        flags = [*oidc_flags(f"{url}/jwks"), f"--oidc-jwks-token-file={secret}"]
        flags += vault_flags(address=url, key="team/transit/martlet", token_file=secret)
        cluster = make_cluster(1, start=False, flags=flags)
        node = cluster.nodes[0]
        node.env = CLEAN | env | {"VAULT_NAMESPACE": "team/", "OTEL_EXPORTER_OTLP_ENDPOINT": url}
        node.env |= {"OTEL_TRACES_SAMPLER": "always_on", "OTEL_BSP_SCHEDULE_DELAY": "50"}
        assert "in the namespace other" in failure(
            *node.command, *vault_flags(namespace="other"), env=node.env
        )
        cluster.start()
        wait_until(lambda: accepts(cluster, key.token("alice")), "a login")
        cluster.etcd().put(b"traced", b"")
        wait_until(lambda: "/v1/traces" in [each.path for each in server.requests], "spans")
        wait_until(lambda: "cannot renew the Vault token" in node.log, "the warning")
        node.kill()
        assert "hunter2" not in node.log and "MARTLET_USE_PROXY" not in node.log
        assert all("martlet" in each.headers["User-Agent"].lower() for each in server.requests)
        # The server closes each connection, so every request needs a tunnel, as do the two failures above.
        assert len(proxy.requests) >= len(server.requests) + 2


@pytest.mark.parametrize("source", ["container", "instance"])
def test_metadata_credentials_are_an_explicit_choice(source, tmp_path):
    (tmp_path / "token").write_text("hunter2\n")
    roles = "/latest/meta-data/iam/security-credentials/"
    grant = {
        "AccessKeyId": "ROLE",
        "SecretAccessKey": "s",
        "Token": "t",
        "Expiration": "2999-01-01T00:00:00Z",
    }
    pages = {"/pod": grant} if source == "container" else {roles: "node", roles + "node": grant}

    def answer(request):
        if (request.command, request.path) == ("PUT", "/latest/api/token"):
            return 200 if request.headers["X-aws-ec2-metadata-token-ttl-seconds"] else 400, "hunter2"
        if (
            request.headers["Authorization" if source == "container" else "X-aws-ec2-metadata-token"]
            != "hunter2"
        ):
            return 401, ""
        return (200, pages[request.path]) if request.path in pages else (404, "")

    with MockServer(answer) as metadata, MockServer(reached) as store:
        env = {
            "AWS_EC2_METADATA_SERVICE_ENDPOINT": metadata.url,
            "AWS_CONTAINER_CREDENTIALS_FULL_URI": f"{metadata.url}/pod",
            "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": str(tmp_path / "token"),
        }
        choice = f"--object-store-auth={source}"
        assert "--object-store-auth" in check(store.url, env=env)
        assert "cannot be combined" in check(store.url, choice, "--object-store-credentials-file=f", env=env)
        assert not metadata.requests
        assert "Reached" in check(store.url, choice, env=env | KEYS)
        headers = store.requests[0].headers
        assert "=ROLE/" in headers["Authorization"] and headers["X-Amz-Security-Token"] == "t"
        del grant["SecretAccessKey"]
        assert "contains no credentials" in check(store.url, choice, env=env)
        pages.clear()
        assert f"{source}'s credentials from 127.0.0.1: HTTP 404" in check(store.url, choice, env=env)


def test_vault_logins(make_cluster, tmp_path):
    (secret := tmp_path / "secret").write_text("hunter2\n")
    logins = {
        "/v1/auth/approle/login": {"role_id": "node", "secret_id": "hunter2"},
        "/v1/auth/east/login": {"role": "node", "jwt": "hunter2"},
    }
    tokens = []

    def answer(request):
        """Each token expires after one use."""
        body = json.loads(request.body)
        if logins.get(request.path) == body and request.headers["X-Vault-Namespace"] == "team":
            tokens.append(f"token-{len(vault.requests)}")
            return 200, {"auth": {"client_token": tokens[-1]}}
        if tokens and tokens.pop() == request.headers["X-Vault-Token"]:
            return 200, {"data": dict.fromkeys(["plaintext", "ciphertext"], *body.values())}
        return 403, {"errors": [str(body)]}

    with MockServer(answer) as vault:
        flags = vault_flags(address=vault.url, key="martlet", namespace="team", secret_file=secret)
        node = make_cluster(1, start=False, flags=flags).nodes[0]
        for settings, text in (
            ({}, "another login method"),
            ({"auth": "aws"}, "Vault Agent"),
            ({"auth": "approle"}, "needs --encryption-vault-role"),
            ({"auth": "kubernetes", "role": "node"}, "did not accept the login at auth/kubernetes/login"),
        ):
            assert text in failure(*node.command, *vault_flags(**settings), env={})
        node.flags += vault_flags(auth="approle", role="node")
        node.start()
        flags += vault_flags(auth="kubernetes", role="node", auth_mount="auth/east/")
        run(MARTLET, "encryption", "rotate", "--data-dir", node.data, *flags)


@pytest.fixture
def vault(tmp_path):
    if not VAULT:
        pytest.skip("vault is not installed")
    with Vault(tmp_path) as vault:
        vault.wait_ready()
        vault.cli("secrets", "enable", "transit")
        vault.cli("write", "-f", "transit/keys/martlet")
        vault.cli("policy", "write", "martlet", "-", input='path "transit/*" { capabilities = ["update"] }')
        vault.flags = vault_flags(address=vault.address, ca_file=vault.ca, key="martlet", namespace="")
        yield vault


@pytest.mark.long
def test_real_vault_renews_a_token_and_accepts_an_approle(make_cluster, vault, tmp_path):
    secret = tmp_path / "secret"

    def save(*words):
        secret.write_text(vault.cli(*words).stdout)

    save("token", "create", "-policy=martlet", "-orphan", "-period=30s", "-field=token")
    node = make_cluster(1, flags=vault.flags + vault_flags(token_file=secret)).nodes[0]
    first_expiry = time.monotonic() + 35
    wait_until(lambda: time.monotonic() > first_expiry, "the token's period to pass", 120)
    node.restart()
    assert "Vault token" not in node.log
    save("token", "create", "-policy=martlet", "-explicit-max-ttl=1h", "-field=token")
    wait_until(lambda: "the Vault token will expire" in node.log, "the warning")

    vault.cli("auth", "enable", "approle")
    vault.cli("write", "auth/approle/role/martlet", "token_policies=martlet", "role_id=node")
    save("write", "-f", "-field=secret_id", "auth/approle/role/martlet/secret-id")
    node.flags = vault.flags + vault_flags(auth="approle", role="node", secret_file=secret)
    node.restart()


@pytest.mark.long
@pytest.mark.skipif(not KUBE_APISERVER, reason="kube-apiserver is not installed")
def test_a_real_service_account_loads_keys_and_logs_in_to_vault(make_cluster, vault, tmp_path):
    storage = make_cluster(1, secured=True, client_certs=True)
    with APIServer(storage, {"authorization-mode": "RBAC"}) as server:
        server.wait_ready()
        url, accounts = f"https://localhost:{server.address[1]}", "/api/v1/namespaces/default/serviceaccounts"
        named = {"metadata": {"name": "node"}}
        server.call("POST", accounts, named)
        binding = {
            "roleRef": {"kind": "ClusterRole", "name": "system:auth-delegator"},
            "subjects": [{"kind": "ServiceAccount", "name": "node", "namespace": "default"}],
        }
        server.call("POST", "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", named | binding)

        def token(*audiences):
            return server.call("POST", f"{accounts}/node/token", {"spec": {"audiences": audiences}})[1][
                "status"
            ]["token"]

        (own := tmp_path / "token").write_text(token())
        vault.cli("auth", "enable", "kubernetes")
        trust = [f"kubernetes_ca_cert=@{storage.ca.cert}", "disable_local_ca_jwt=true"]
        vault.cli("write", "auth/kubernetes/config", f"kubernetes_host={url}", *trust)
        role = ["bound_service_account_names=node", "bound_service_account_namespaces=default"]
        vault.cli("write", "auth/kubernetes/role/martlet", "token_policies=martlet", *role)
        flags = vault.flags + vault_flags(auth="kubernetes", role="martlet", secret_file=own)
        flags += [
            "--oidc-issuer=https://localhost",
            "--oidc-audience=martlet",
            f"--oidc-jwks={url}/openid/v1/jwks",
        ]
        flags += [f"--oidc-ca-file={storage.ca.cert}", f"--oidc-jwks-token-file={own}"]
        cluster = make_cluster(1, flags=flags)
        wait_until(lambda: accepts(cluster, token("martlet")), "a login")
        assert not accepts(cluster, token("other"))
