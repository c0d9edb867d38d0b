"""The provider's slower cases: guards of data, logins, regions, lost responses and its process."""

import base64
import json
import os
import signal
import socket
import ssl
import subprocess
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest

from harness import PASSWORD, Authority, Process, consume, create_topic, produce, run, wait_until
from harness.admin import AdminAPI, with_admin_api
from harness.oidc import SigningKey, key_set, oidc_flags
from harness.opentofu import PROVIDER, REQUIREMENTS, TOFU, Installation, provider_block
from harness.tenants import Account

pytestmark = pytest.mark.faults

COOKIE = {"TF_PLUGIN_MAGIC_COOKIE": "d602bf8f470bc67ca7faa0386276bbdd4330efaf76d1a219cb4d6991ca9872b2"}


@pytest.fixture(scope="module")
def tenants(make_module_cluster):
    cluster = make_module_cluster(3, secured=True, start=False)
    key = SigningKey(cluster.folder, "rsa")
    (cluster.folder / "jwks.json").write_text(key_set(key))
    for node in cluster.nodes:
        node.flags += ["--region", "eu", *oidc_flags(cluster.folder / "jwks.json")]
    tenants = with_admin_api(cluster).degrade()
    tenants.key = key
    return tenants


@pytest.fixture(scope="module")
def tofu(tmp_path_factory):
    return Installation(tmp_path_factory.mktemp("tofu"))


@pytest.fixture
def workspace(tenants, tofu, tmp_path):
    """Makes a workspace with these resources, and a provider that logs in as root."""
    return lambda resources: tofu.workspace(tmp_path, provider_block(tenants.root) + resources)


def resource(kind, label, **attributes):
    lines = "".join(f"{name} = {json.dumps(value)}\n" for name, value in attributes.items())
    return f'resource "martlet_{kind}" "{label}" {{\n{lines}}}\n'


def import_block(address, id):
    return f'import {{\n to = {address}\n id = "{id}"\n}}\n'


def test_a_rename_warns_and_an_invalid_one_deletes_nothing(tenants, workspace):
    admin = tenants.create_tenant("rename")
    space = workspace(resource("topic", "t", tenant="rename", name="old", settings={"retention.ms": "-1"}))
    space.apply()
    tenants.sync()
    produce(admin, "old", [b"kept"])
    assert "Refusing to update topic rename/old" in space.edit('"-1"', '"1"').run("plan", code=1)
    space.edit('"1"', '"-1"')
    output = space.edit('"old"', '"new"').run("plan")
    assert "must be replaced" in output and "Replacing topic rename/old deletes its data" in output
    assert "retention.ms" in space.edit('"-1"', '"soon"').apply(code=1)
    assert [message.value() for message in consume(admin, "old")] == [b"kept"]
    space.edit('"soon"', '"-1"').apply()
    assert [topic["name"] for topic in AdminAPI.of(admin).items("topics")] == ["new"]


def test_a_tenant_with_unmanaged_topics_is_destroyed_only_by_force(tenants, workspace):
    space = workspace(resource("tenant", "t", name="full", admins=["admin"], force_destroy=False))
    space.apply()
    create_topic(tenants.create_user("full/admin"), "unmanaged")
    assert "The tenant full is not empty" in space.apply("-destroy", code=1)
    space.edit("force_destroy = false", "force_destroy = true").apply()
    assert "1 destroyed" in space.apply("-destroy")
    tenants.sync()
    assert AdminAPI.of(tenants.root).status("GET", "tenants/full") == 404


def test_the_default_tenant_and_keyspace_are_imported_and_never_deleted(tenants, workspace):
    space = workspace(
        resource("tenant", "t", name="default", admins=["root"])
        + resource("keyspace", "k", name="default")
        + import_block("martlet_tenant.t", "default")
        + import_block("martlet_keyspace.k", "default")
    )
    assert "2 imported, 0 added, 0 changed" in space.apply()
    assert "you would no longer be a cluster admin" in space.edit('["root"]', '["other"]').apply(code=1)
    output = space.apply("-destroy")
    assert "tenant default was not deleted" in output and "keyspace default/default was not deleted" in output


def test_each_type_suggests_an_import_that_leaves_an_empty_plan(tenants, tofu, workspace, tmp_path):
    tenants.create_tenant("twice")
    odd = "CN=a,O=b c"
    resources = {
        "twice/t": ("topic", {"name": "t", "settings": {"cleanup.policy": "compact, delete"}}),
        "twice/k": ("keyspace", {"name": "k", "replicas": 3}),
        "twice/ü ser": ("user", {"name": "ü ser", "password": "secret"}),
        f"twice/{odd}": ("quota", {"user": odd, "watches": 2**63 - 1}),
        f"twice,{odd},deny,::1,cluster": (
            "acl",
            {"user": odd, "deny": True, "host": "::1", "resource_type": "cluster", "operations": ["alter"]},
        ),
    }
    text = "".join(resource(kind, "r", tenant="twice", **values) for kind, values in resources.values())
    first = workspace(text)
    first.apply()
    first.assert_converged()
    second = tofu.workspace(tmp_path / "second", first.text)
    output = second.apply(code=1)
    for id, (kind, _) in resources.items():
        assert f"tofu import martlet_{kind}.LABEL '{id}'" in output
        second.run("import", f"martlet_{kind}.r", id)
    second.assert_converged()
    second.run("state rm", "martlet_topic.r")
    assert "non-existent" in second.run("import", "martlet_topic.r", "twice/missing", code=1)
    assert "Expected TENANT/NAME" in second.run("import", "martlet_topic.r", "a/b/c", code=1)

    # Everything is created again after its tenant was deleted outside.
    AdminAPI.of(tenants.root).delete("tenants/twice")
    tenants.root.cli("trash", "purge", "twice", "--yes")
    assert list(first.actions().values()) == ["create"] * len(resources)
    assert first.apply(code=1).count("Cannot create") == len(resources)
    assert AdminAPI.of(tenants.root).items("users", search="twice") == []


def test_regions_replicas_and_rules_change_in_place(tenants, workspace):
    space = workspace(
        resource("tenant", "t", name="pinned", regions=["eu"], suspended=False)
        + resource("topic", "t", tenant="${martlet_tenant.t.name}", name="t", replicas=3)
        + resource("keyspace", "k", tenant="${martlet_tenant.t.name}", name="k", leader_region="eu")
        + resource(
            "acl",
            "a",
            tenant="${martlet_tenant.t.name}",
            user="ann",
            operations=["read"],
            resource_type="keyspace",
            resource_name="k",
        )
    )
    space.apply()
    space.assert_converged()
    space.edit('leader_region = "eu"', "replicas = 3 ").edit("replicas = 3\n", "replicas = 2\n")
    space.edit('"ann"', '"bob"')
    assert space.actions("apply") == dict.fromkeys(
        ["martlet_topic.t", "martlet_keyspace.k", "martlet_acl.a"], "update"
    )
    space.assert_converged()
    api = AdminAPI.of(tenants.root)
    assert [acl["user"] for acl in api.items("acls", tenant="pinned")] == ["bob"]
    [keyspace] = api.items("keyspaces", search="pinned/k")
    assert (keyspace["replicas"], keyspace["regions"], keyspace.get("leader_region")) == (3, ["eu"], None)

    space.edit("suspended = false", "suspended = true").apply()
    assert "is suspended" in space.edit("suspended = true", "suspended = false").apply()
    space.assert_converged()


def test_a_saved_plan_rotates_a_password_and_no_log_shows_a_secret(tenants, workspace):
    variable = 'variable "p" {\n ephemeral = true\n}\n'
    space = workspace(variable + resource("user", "u", name="rotated", password="${var.p}"))
    space.env |= {"TF_LOG": "trace", "TF_LOG_PATH": str(space.folder / "log"), "TF_VAR_p": "first-secret"}
    space.apply()
    space.env["TF_VAR_p"] = "second-secret"
    output = space.run("plan", "-out=saved") + space.run("show", "-json", "saved")
    output += space.run("apply", "saved") + (space.folder / "log").read_text()
    assert "-secret" not in output + (space.folder / "terraform.tfstate").read_text()
    assert space.state["martlet_user.u"]["password_version"] == 2
    assert (
        AdminAPI.of(Account(tenants.cluster, "rotated", "second-secret")).get("session")["user"] == "rotated"
    )
    space.assert_converged()


def test_a_token_logs_in_and_wrong_settings_get_clear_errors(tenants, tofu, tmp_path):
    topic = resource("topic", "t", name="by-token")
    (tmp_path / "ca").mkdir()
    other = Path(Authority(tmp_path / "ca").cert).read_text()
    down = f"https://localhost:{tenants.cluster.nodes[-1].ports['http-tls']}"
    for attributes, message in [
        ({"password": "wrong"}, "the user name or password is wrong"),
        ({"user": None, "password": None}, "requires a login"),
        ({"ca_certificate": other, "retry_seconds": 0}, "the server's certificate is not trusted"),
        ({"ca_certificate": "ca.pem"}, "the CA certificate is not in PEM format"),
        ({"endpoints": [down], "retry_seconds": 1}, "Connection refused"),
    ]:
        space = tofu.workspace(tmp_path, provider_block(tenants.root, **attributes) + topic)
        assert message in space.apply(code=1)
    login = {"user": None, "password": None, "token": tenants.key.token("root")}
    assert "1 added" in space.write(provider_block(tenants.root, **login) + topic).apply()


def test_the_providers_own_settings_may_be_unknown_in_the_plan(tenants, tofu, tmp_path):
    later = f'resource "terraform_data" "later" {{\n input = "{PASSWORD}"\n}}\n'
    provider = provider_block(tenants.root, password="${terraform_data.later.output}")
    space = tofu.workspace(tmp_path, provider + later + resource("topic", "t", name="deferred"))
    assert "2 added" in space.apply()
    space.assert_converged()


class LossyProxy(ThreadingHTTPServer):
    """Forwards to the admin API, and drops the response to the first change of each kind."""

    def __init__(self, api):
        super().__init__(("127.0.0.1", 0), self.Handler)
        self.api, self.dropped = api, set()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    class Handler(BaseHTTPRequestHandler):
        def forward(self):
            body = self.rfile.read(int(self.headers.get("Content-Length", 0))) or None
            headers = {"Content-Type": "application/json"}
            status, _, data = self.server.api.send(self.command, self.path, body, headers)
            change = (self.command, self.path)
            if self.command != "GET" and change not in self.server.dropped:
                self.server.dropped.add(change)
                return
            self.send_response(status)
            self.send_header("Content-Length", str(len(data)))
            self.send_header("Connection", "close")
            self.end_headers()
            self.wfile.write(data)

        do_GET = do_POST = do_PATCH = do_DELETE = forward  # noqa: N815

        def log_message(self, *_):
            pass


def test_lost_responses_leave_the_state_complete(tenants, tofu, tmp_path):
    inside = {"tenant": "${martlet_tenant.t.name}"}
    with LossyProxy(AdminAPI.of(tenants.root)) as proxy:
        space = tofu.workspace(
            tmp_path,
            f'{REQUIREMENTS}provider "martlet" {{\n endpoints = ["http://127.0.0.1:{proxy.server_port}"]\n}}\n'
            + resource("tenant", "t", name="lossy", suspended=False)
            + resource("topic", "t", name="t", partitions=1, **inside)
            + resource("keyspace", "k", name="k", **inside)
            + resource("user", "u", name="u", password="secret", **inside)
            + resource("quota", "q", watches=1, **inside),
        )
        assert "5 added" in space.apply()
        assert "1 changed" in space.edit("partitions = 1", "partitions = 2").apply()
        space.assert_converged()
        assert "5 destroyed" in space.apply("-destroy")
        proxy.shutdown()
    assert {method for method, _ in proxy.dropped} == {"POST", "PATCH", "DELETE"}


def test_an_apply_survives_the_loss_of_the_node_that_it_uses(make_cluster, tofu, tmp_path):
    tenants = with_admin_api(make_cluster(3, secured=True, start=False))
    tenants.cluster.wait_for_brokers()
    many = resource("topic", "t", count=60, name="t${count.index}")
    space = tofu.workspace(tmp_path, provider_block(tenants.root) + many)
    command = [TOFU, "apply", "-auto-approve", "-no-color", "-parallelism=4"]
    with Process(command, tmp_path / "log", env=space.env, cwd=tmp_path) as apply:
        wait_until(lambda: "Creation complete" in apply.log, "the first topic", interval=0.01)
        tenants.cluster.nodes[-1].kill()
        assert apply.wait(240) == 0, apply.log[-3000:]
    space.assert_converged()
    assert len(AdminAPI.of(tenants.root).items("topics", search="t")) >= 60


def test_an_interrupt_ends_a_plan_that_waits_for_the_cluster(tenants, tofu, tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        urls = [f"https://localhost:{silent.getsockname()[1]}"]
        provider = provider_block(tenants.root, endpoints=urls, retry_seconds=3600)
        space = tofu.workspace(tmp_path, provider + resource("topic", "t", name="t"))
        with Process([TOFU, "plan"], tmp_path / "log", env=space.env, cwd=tmp_path) as plan:
            silent.settimeout(60)
            with silent.accept()[0]:
                plan.send_signal(signal.SIGINT)
                assert plan.wait(60) == 1


def test_the_plugin_serves_only_its_host_and_ends_with_it(tmp_path_factory):
    assert "is a plugin" in run(PROVIDER, check=False).stderr
    # Like go-plugin's, both certificates are self-signed.
    host, stranger = (Authority(tmp_path_factory.mktemp("ca")) for _ in range(2))
    env = os.environ | COOKIE | {"PLUGIN_CLIENT_CERT": Path(host.cert).read_text()}
    with subprocess.Popen(["sh", "-c", '"$0"; true', PROVIDER], env=env, stdout=subprocess.PIPE) as parent:
        try:
            *versions, path, _, certificate = parent.stdout.readline().decode().strip().split("|")
            assert versions == ["1", "6", "unix"]

            def greeting(identity):
                context = ssl.create_default_context(cadata=base64.b64decode(certificate + "=="))
                if identity:
                    context.load_cert_chain(identity.cert, identity.key)
                with context.wrap_socket(socket.socket(socket.AF_UNIX), server_hostname="localhost") as tls:
                    tls.settimeout(60)
                    tls.connect(path)
                    return tls.recv(9)

            assert len(greeting(host)) == 9
            for identity in (None, stranger):
                with pytest.raises(ssl.SSLError):
                    greeting(identity)
        finally:
            parent.kill()
    wait_until(lambda: not Path(path).parent.exists(), "the plugin to remove its socket")
