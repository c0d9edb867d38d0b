"""Every operation that discards data or access has a plan, and its dry run changes nothing."""

import json
import os
import pty
import re
import subprocess
import time
from functools import partial

import pytest
from playwright.sync_api import expect

from access.inventory import admin_routes
from harness import USER
from harness.admin import AdminAPI, APIError, console_url, with_admin_api
from harness.console import Console, chromium
from harness.mistakes import Shell
from harness.system import environment, wait_until
from ports import free_port

ACL = {"user": "bob", "operation": "read", "resource_type": "topic", "resource_name": "x"}
TOKEN = "token-5-0123456789abcdef0123456789abcdef"
FLAG = {"state": "ENABLED", "variants": {"on": True}, "defaultVariant": "on"}
RULE = {"mode": "write-through", "keyspace": "x", "clearable": True}

# The body and query of a request that would discard something. Every resource is named x.
DESTRUCTIVE = {
    "DELETE nodes/{id}": (None, {}),
    "POST upgrade": ({}, {}),
    "POST cluster/deletion/resume": ({}, {}),
    "PATCH topics/{name}": ({"settings": {"retention.ms": "1"}}, {}),
    "DELETE topics/{name}": (None, {}),
    "DELETE groups/{name}": (None, {}),
    "POST groups/{name}/offsets": ({"topic": "x", "to": "end"}, {}),
    "DELETE queues/{name}": (None, {}),
    "POST queues/{name}/offsets": ({"topic": "x", "to": "end"}, {}),
    "DELETE flag-sets/{name}": (None, {}),
    "DELETE keyspaces/{name}": (None, {}),
    "DELETE keyspaces/{name}/key": (None, {"key": "k"}),
    "POST keyspaces/{name}/revert": ({"prefix": {"data": ""}, "to_revision": 1}, {}),
    "POST trash/{id}/restore": ({}, {}),
    "DELETE trash/{id}": (None, {}),
    "DELETE cache/keys": (None, {}),
    "PUT cache/prefix": (RULE | {"compact": True}, {"prefix": "k"}),
    "DELETE cache/prefix": (None, {"prefix": "k"}),
    "PUT cache/prefix/restore": (None, {"prefix": "v", "id": "abc", "partitions": 1}),
    "PATCH tenants/{name}": ({"admins": [], "suspended": True}, {}),
    "DELETE tenants/{name}": (None, {}),
    "DELETE users/{name}": (None, {}),
    "POST revocations": ({"id": TOKEN}, {}),
    "PUT user-groups/{name}": ({"members": []}, {}),
    "PATCH acls": ({"remove": [ACL]}, {}),
    "PUT services/{name}/policy": ({}, {}),
    "DELETE services/{name}/policy": (None, {}),
    "DELETE backups/{name}": (None, {}),
    "POST restores": ({"topic": "x", "replace": True}, {}),
    "POST apply": ({"tenants": [{"name": "default", "topics": [], "acls": []}], "prune": True}, {}),
}
WITHOUT_PLAN = {
    "only reads": """POST query, POST debug-profile, POST flag-sets/{name}/evaluate,
        POST backups/{name}/verify""",
    "continues the plan of a restore": "POST backup-jobs/{name}/resume",
    "only adds": """POST session, POST nodes, POST join, POST join-tokens,
        POST topics, POST topics/{name}/messages, POST keyspaces,
        POST topics/{name}/producers, POST subjects/{name}/versions, POST tenants, POST users, POST backups,
        POST services/{name}/certificate, POST services/{name}/instances/{id}/heartbeat""",
    "can be undone or repeated": """DELETE session, PATCH nodes/{id}, POST cluster/deletion/pause,
        PATCH moves, PUT flag-sets/{name}, PATCH flag-sets/{name}/flags/{key},
        POST flag-sets/{name}/rollback, DELETE connections, DELETE backup-jobs/{name},
        DELETE services/{name}/instances/{id}, DELETE join-tokens/{name}""",
    "writes only the values that it names": """PUT keyspaces/{name}/key, PUT cache/key, DELETE cache/key,
        PATCH users/{name}, PATCH tenants/{name}/quotas, PATCH queues/{name}/settings,
        PUT services/{name}/instances/{id}, PATCH services/{name}/instances/{id}""",
}
COMMANDS = [
    "apply --prune -f <(echo 'topics: []')",
    "apply -f <(echo 'tenants: [{name: x, admins: []}]')",
    "trash restore deleted",
    "group delete x",
    "queue delete q",
    "topic trim x --before end",
    "tenant update x --admin other",
    "user set-group x other",
    f"user revoke id {TOKEN}",
    "flag delete --set x",
    "service policy delete x",
    "cache flush",
    "cache prefix set k --mode volatile",
    "cache prefix remove k",
    "cache prefix restore v --id abc --partitions 1",
    "cluster deletion resume",
]
STATE = (
    "export cluster/deletion upgrade groups/x queues/q flag-sets/x cache/prefixes cache/key?key=cached "
    "keyspaces/x/key?key=k tenants/x revocations user-groups services/x"
)


def finish(api, job):
    def finished():
        current = api.get(f"backup-jobs/{job['id']}")
        return current["state"] != "running" and current

    return wait_until(finished, "the job")


@pytest.fixture(scope="module")
def tenants(make_module_cluster):
    cluster = make_module_cluster(3, secured=True, start=False)
    for node in cluster.nodes:
        node.flags += ["--resp", f"{cluster.host}:{free_port()}", "--backup-store", cluster.folder / "store"]
    return with_admin_api(cluster)


@pytest.fixture(scope="module")
def api(tenants):
    api = AdminAPI.of(tenants.admin)
    value = {"value": {"data": "v"}}
    for request in [
        ("POST", "tenants", {"name": "x", "admins": ["al"]}),
        ("POST", "users", {"name": "x", "password": "a-password"}),
        ("PUT", "user-groups/x", {"members": ["x"]}),
        ("PATCH", "acls", {"add": [ACL]}),
        ("POST", "topics", {"name": "x"}),
        ("POST", "keyspaces", {"name": "x"}),
        ("POST", "keyspaces", {"name": "unused"}),
        ("POST", "topics/x/messages", value),
        ("POST", "groups/x/offsets", {"topic": "x", "to": "start"}),
        ("POST", "queues/q/offsets", {"topic": "x", "to": "start"}),
        ("PUT", "keyspaces/x/key?key=k", value),
        ("PUT", "flag-sets/x", {"flags": {"a": FLAG}}),
        ("PUT", "services/x/policy", {"timeout_ms": 5, "mtls": {}}),
        ("PUT", "cache/prefix?prefix=k&accept=existing-keys", RULE),
        ("PUT", "cache/key?key=cached", value),
        ("POST", "cluster/deletion/pause", {"topic": "x"}),
    ]:
        wait_until(lambda request=request: [api.call(*request)], request[1], ignore=APIError)
    tenants.admin.cli("cluster", "config", "set", "trash.retention.ms=1h")
    api.post("topics", {"name": "deleted"})
    api.delete("topics/deleted")
    api.put("cache/prefix", {"mode": "volatile"}, prefix="v")
    api.post("keyspaces", {"name": "__martlet_durable_abc_0"})
    finish(api, api.post("backups", {}))
    return api


@pytest.fixture(scope="module")
def shell(tenants):
    cluster, (cert, key) = tenants.cluster, tenants.admin.client_identity
    flags = {"--cacert": cluster.ca.cert, "--cert": cert, "--key": key}
    flags |= {f"--{role}-endpoints": tenants.admin.address(role) for role in ("etcd", "kafka", "http")}
    return Shell(cluster.folder / "shell", cluster.binary, flags)


def state(api):
    return {path: api.get(path) for path in STATE.split()} | {
        "nodes": {node["id"]: node["leaving"] for node in api.get("cluster")["nodes"]},
        "backups": [backup["id"] for backup in api.items("backups")],
        "trash": {item["name"]: str(item["id"]) for item in api.items("trash")},
        "records": api.get("topics/x/messages")["items"],
    }


def test_every_mutating_route_is_classified():
    routes = [route.replace("/api/v1/", "") for route in admin_routes() if not route.startswith("GET")]
    others = [route.strip() for listed in WITHOUT_PLAN.values() for route in listed.split(",")]
    assert sorted([*DESTRUCTIVE, *others]) == sorted(routes)


@pytest.mark.parametrize("route", DESTRUCTIVE)
def test_a_dry_run_needs_permission_and_changes_nothing(tenants, api, route):
    (method, path), (body, query) = route.split(), DESTRUCTIVE[route]
    before = state(api)
    if "parameters/dryRun" in str(admin_routes()[f"{method} /api/v1/{path}"]):
        query = query | {"dry_run": "true"}
    else:
        body = body | {"dry_run": True}
    names = {kind: next(iter(before[kind])) for kind in ("nodes", "backups")}
    names |= {"queues": "q", "trash": before["trash"]["deleted"]}
    if route == "DELETE keyspaces/{name}":
        names["keyspaces"] = "unused"
    path = re.sub(r"{\w+}", names.get(path.split("/")[0], "x"), path)
    if path == "restores":
        body["backup"] = names["backups"]
    assert AdminAPI.of(tenants.certificate("nobody")).status(method, path, body, **query) == 403
    response = api.call(method, path, body, **query)
    plan = (finish(api, response) if path == "restores" else response)["plan"]
    # The cluster is at the newest level already.
    assert plan["effects"] or plan["risks"] or path == "upgrade"
    assert state(api) == before


@pytest.mark.parametrize(
    "command", [COMMANDS[0], *(pytest.param(each, marks=pytest.mark.long) for each in COMMANDS[1:])]
)
def test_the_prompt_shows_the_dry_runs_plan_although_all_output_is_redirected(api, shell, command):
    before = state(api)
    effects = json.loads(shell.run(f"martlet {command} --dry-run -o json").stdout)["plan"]["effects"]
    code, screen = shell.on_terminal(f"martlet {command} </dev/tty &>/dev/null", "no\n")
    assert code == 1 and effects and all(effect in screen for effect in effects), screen
    assert state(api) == before


@pytest.mark.parametrize(("kind", "field"), [("group", "committed"), ("queue", "start_offset")])
def test_a_reset_past_the_end_skips_nothing(api, shell, name, kind, field):
    def offset():
        return api.get(f"{kind}s/{name}")["partitions"][0][field]

    command, now = f"martlet {kind} reset {name} --topic x --yes --to", int(time.time() * 1000)
    reset = partial(api.post, f"{kind}s/{name}/offsets")
    shell.run(f"{command} start")
    for position in (now, "2999-01-01"):
        done = shell.run(f"{command} {position}", check=False)
        assert done.returncode == 1 and "would be skipped" in done.stderr
    with pytest.raises(APIError, match="would be skipped"):
        reset({"topic": "x", "to": "time", "value": now * 1000})
    assert offset() == 0
    shell.run(f"{command} end")
    assert offset() > 0
    assert not reset({"topic": "x", "to": "offset", "value": now})["plan"]["risks"]


@pytest.mark.long
def test_a_dry_run_fails_as_its_action_does(tenants, api):
    viewer, owner = tenants.create_user("viewer"), tenants.create_tenant("owned")
    for kind, operation in (("topic", "describe"), ("group", "describe"), ("keyspace", "read")):
        tenants.allow("viewer", f"--{kind}", "*", "--operation", operation)
    reader = tenants.create_user("reader")
    tenants.allow("reader", "--topic", "x", "--operation", "read")
    tenants.allow("reader", "--group", "*", "--operation", "describe")
    reset, body = "--topic x --to end", {"topic": "x", "to": "end"}
    api.post("cluster/deletion/pause", {})
    for account, lines in [
        (viewer, "topic delete x; topic trim x --before end; group delete x; queue delete q"),
        (viewer, "kv del k --keyspace x; user delete x; keyspace drop x"),
        (tenants.admin, "tenant update x --regions nowhere; tenant update default --no-admins"),
        (tenants.admin, "topic delete missing; keyspace drop missing; user delete missing"),
        (reader, f"group reset x {reset}; group reset new {reset}; queue reset q {reset}"),
        (owner, "tenant delete owned; tenant suspend owned; tenant update owned --no-admins"),
        (tenants.admin, f"user delete {USER}; cluster deletion resume --topic x"),
    ]:
        for line in lines.split(";"):
            dry, real = (account.cli(*line.split(), flag, check=False) for flag in ("--dry-run", "--yes"))
            assert dry.returncode == real.returncode != 0, line
            assert "warning" not in dry.stderr + real.stderr, line
    for path in ("groups/x/offsets", "queues/q/offsets"):
        assert AdminAPI.of(reader).status("POST", path, body | {"dry_run": True}) == 403
    for request in [
        ("DELETE", f"users/{USER}"),
        ("DELETE", "users/missing"),
        ("DELETE", "tenants/default"),
        ("PATCH", "tenants/default", {"suspended": True}),
        ("PATCH", "tenants/x", {"regions": ["nowhere"]}),
        ("POST", "cluster/deletion/resume", {"topic": "x"}),
        ("POST", "cluster/deletion/resume", {"topic": "missing"}),
    ]:
        assert api.status(*request, dry_run="true") == api.status(*request) >= 400, request
    api.post("cluster/deletion/resume", {})
    api.post("cluster/deletion/pause", {"topic": "x"})
    resume = ("cluster", "deletion", "resume", "--topic", "missing", "--dry-run")
    assert tenants.admin.cli(*resume, check=False).returncode == 1


def test_a_script_is_warned_only_of_what_happened(shell, name):
    assert not shell.run(f"martlet kv put {name} v && martlet kv del {name}").stderr
    assert "warning" not in shell.run(f"martlet user delete {name}", check=False).stderr
    shell.run(f"martlet topic create {name}")
    assert "warning" in shell.run(f"martlet topic set {name} retention.ms=1").stderr
    assert "warning" not in shell.run(f"martlet topic delete {name}").stderr


@pytest.mark.long
def test_the_consoles_forms_need_consent(tenants, api):
    api.post("tenants", {"name": "edited", "admins": ["al"]})
    api.put("services/tls/policy", {"mtls": {}})
    policy, rule = {"Policy": '{"dns": true}'}, {"Prefix": "c", "Mode": "write-through", "History": "compact"}
    with chromium() as browser, Console(browser, console_url(tenants.cluster.nodes[0])) as console:
        console.open("/")
        console.log_in(tenants.root)
        for page, path, button, fields, consent in [
            ("/services/tls", "services/tls", "Edit policy", policy, "Accept this risk (wider-access)"),
            ("/tenants/edited", "tenants/edited", "Edit tenant", {"Admins": "bo"}, "Remove these admins"),
            ("/cache", "cache/prefixes", "Set a prefix", rule, "Accept these effects"),
        ]:
            before = api.get(path)
            console.open(page)
            console.click(button)
            console.submit(fields)
            expect(console.dialog.get_by_label(consent)).not_to_be_checked()
            assert api.get(path) == before
            console.confirm({consent: True})
            assert api.get(path) != before
        api.patch("tenants/edited", {"admins": ["CN=a,O=b"]})
        console.open("/tenants/edited")
        console.click("Edit tenant")
        expect(console.dialog.get_by_label("Admins")).to_have_value('"CN=a,O=b"')
        console.confirm({"Admins": '"CN=a,O=b", bo'})
        assert api.get("tenants/edited")["admins"] == ["CN=a,O=b", "bo"]


@pytest.mark.parametrize(
    "line",
    ["tenant delete NAME"]
    + [
        pytest.param(each, marks=pytest.mark.long)
        for each in (
            "tenant suspend NAME",
            "topic delete NAME",
            "topic set NAME retention.ms=1",
            "keyspace drop NAME",
        )
    ],
)
def test_what_is_replaced_during_the_prompt_stays(api, shell, line):
    kind, verb = line.split()[:2]
    path, name = f"{kind}s", f"twice-{verb}"
    api.post(path, {"name": name})
    controller, terminal = pty.openpty()
    command = ["timeout", "60", "martlet", *line.replace("NAME", name).split()]
    with subprocess.Popen(command, stdin=terminal, env=environment(shell.env)) as process, open(controller):
        os.close(terminal)
        screen = b""
        while not re.search(b"to confirm|y/N", screen):
            screen += os.read(controller, 4096)
        api.delete(f"{path}/{name}")
        shell.run(f"martlet trash purge {name}")
        api.post(path, {"name": name})
        before = api.get("export")
        os.write(controller, b"y\n" if b"y/N" in screen else f"{name}\n".encode())
        assert process.wait() == 1
    assert api.get("export") == before


def test_renewing_a_certificate_has_a_dry_run(shell):
    shell.run("martlet certs init && martlet certs issue --client al")
    key, renew = shell.folder / "certs/clients/al.key", "martlet certs issue --client al --force"
    before = key.read_text()
    assert "al.key" in shell.run(f"{renew} --dry-run").stderr
    assert key.read_text() == before
    shell.run(renew)
    assert key.read_text() != before
