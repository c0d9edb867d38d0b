"""Feature flags on three nodes with TLS and authentication, of which one is down."""

import json
import re
from concurrent.futures import ThreadPoolExecutor

import pytest
from openfeature import api as openfeature
from openfeature.evaluation_context import EvaluationContext
from playwright.sync_api import expect

from harness import ROOT, Process, rpc, run, wait_until
from harness.admin import AdminAPI, APIError, console_url, with_admin_api
from harness.console import Console, chromium
from harness.flags import compare_with_flagd, provider
from harness.runbook import steps

PAGE = (ROOT / "docs/services/flags.md").read_text()
EXAMPLE = re.search(r"```json\n(.*?)```", PAGE, re.S)[1]
JSON = {"Content-Type": "application/json"}


def static(value, **fields):
    return {"state": "ENABLED", "variants": {"v": value}, "defaultVariant": "v"} | fields


def one_flag(value):
    return {"flags": {"f": static(value)}}


@pytest.fixture(scope="module")
def tenants(make_module_cluster, tmp_path_factory):
    flags = ["--backup-store", tmp_path_factory.mktemp("backups")]
    return with_admin_api(make_module_cluster(3, secured=True, start=False, flags=flags)).degrade()


@pytest.fixture(scope="module")
def acme(tenants):
    return tenants.create_tenant("acme")


@pytest.fixture(scope="module")
def api(acme):
    return AdminAPI.of(acme)


def ofrep(api, name, key="", body="", headers=None):
    target = f"/flag-sets/{name}/ofrep/v1/evaluate/flags" + (f"/{key}" if key else "")
    status, headers, data = api.send("POST", target, body, JSON | (headers or {}))
    return status, headers, json.loads(data) if data else None


def flag_command(account, *words):
    """The first endpoint is the node that is down."""
    cluster = account.cluster
    endpoints = ",".join(f"{cluster.host}:{node.ports['http-tls']}" for node in reversed(cluster.nodes))
    flags = ["--endpoints", endpoints, *account.connection_flags("http-tls")[2:]]
    return [cluster.binary, "flag", *words, *flags]


def test_the_commands_of_the_manual(acme, tmp_path):
    (tmp_path / "flags.json").write_text(EXAMPLE)
    node = acme.cluster.running[1]
    shell = (
        f'martlet() {{ {acme.cluster.binary} "$@" {" ".join(map(str, flag_command(acme)[2:]))}; }}; '
        f'curl() {{ command curl -q --cacert {acme.ca.cert} -u "{acme.login}:$MARTLET_PASSWORD" "$@"; }}; '
    )
    for step in steps(PAGE):
        command = step.command.replace("http://127.0.0.1:8080", console_url(node))
        if command.startswith("martlet acl"):
            acme.cli(*command.split()[1:])
            continue
        output = run("bash", "-c", shell + command, cwd=tmp_path, env=acme.env).stdout
        assert not step.output or step.matches(output), f"{command}:\n{output}"


def test_the_openfeature_provider_resolves_every_type(acme, api, name):
    staff = {"if": [{"ends_with": [{"var": "email"}, "@example.com"]}, "on"]}
    switch = {"state": "ENABLED", "variants": {"on": True, "off": False}, "defaultVariant": "off"}
    flags = {"switch": switch | {"targeting": staff, "metadata": {"owner": "web"}}}
    flags |= {"text": static("é"), "count": static(2**62), "rate": static(1.0), "form": static({"a": [1]})}
    flags |= {"off": static(1, state="DISABLED"), "broken": static(1, targeting={"var": "email"})}
    api.put(f"flag-sets/{name}", {"flags": flags, "metadata": {"stage": "test"}})
    user = EvaluationContext("u1", {"email": "ann@example.com"})
    first, second = acme.cluster.running
    by_url = provider(acme, first, base=f"/flag-sets/{name}")
    by_header = provider(acme, second, headers={"Flagd-Selector": f"flagSetId={name}"})
    for each in (by_url, by_header):
        openfeature.set_provider_and_wait(each, name)
        client = openfeature.get_client(name)
        details = client.get_boolean_details("switch", False, user)
        assert (details.value, details.variant, details.reason) == (True, "on", "TARGETING_MATCH")
        assert details.flag_metadata == {"owner": "web", "stage": "test"}
        assert client.get_boolean_details("switch", True).reason == "DEFAULT"
        assert client.get_string_value("text", "") == "é"
        assert client.get_integer_value("count", 0) == 2**62
        assert client.get_float_value("rate", 0.5) == 1.0
        assert client.get_object_value("form", {}) == {"a": [1]}
        disabled = client.get_integer_details("off", 7)
        assert (disabled.value, disabled.reason, disabled.error_code) == (7, "DISABLED", None)
        for key, code in (("nothing", "FLAG_NOT_FOUND"), ("text", "TYPE_MISMATCH"), ("broken", "GENERAL")):
            failed = client.get_integer_details(key, 7, user)
            assert (failed.value, failed.error_code.value) == (7, code)
    openfeature.clear_providers()
    assert first.metric('martlet_flag_evaluations_total{reason="disabled"}') >= 1


def test_generated_rules_and_contexts_get_the_results_of_flagd(acme):
    reasons = compare_with_flagd(acme, range(3), context_count=20, flag_count=30)
    assert reasons.keys() == {"TARGETING_MATCH", "DEFAULT", "STATIC", "DISABLED", "ERROR"}


def test_ofrep_tags_depend_on_the_results_and_errors_have_codes(acme, api, name):
    flag = {"state": "ENABLED", "variants": {"a": 1, "b": 2}, "targeting": {"var": "wish"}}
    api.put(f"flag-sets/{name}", {"flags": {"f": flag}})
    other = AdminAPI.of(acme, acme.cluster.running[1])
    wish_a, wish_b = (json.dumps({"context": {"wish": wish}}) for wish in "ab")
    known = {"If-None-Match": ofrep(api, name, body=wish_a)[1]["ETag"]}
    assert ofrep(other, name, body=wish_a, headers=known)[::2] == (304, None)
    assert "Connection" not in ofrep(api, name, body=wish_a)[1], "each evaluation would need a TLS handshake"
    assert ofrep(other, name, body=wish_b, headers=known)[2]["flags"][0]["value"] == 2
    api.patch(f"flag-sets/{name}/flags/f", {"enabled": False})
    assert ofrep(other, name, body=wish_a, headers=known)[2]["flags"][0]["reason"] == "DISABLED"

    for body, status, code in (
        ("{", 400, "PARSE_ERROR"),
        ('{"context": []}', 400, "INVALID_CONTEXT"),
        ('{"context": {"targetingKey": 1}}', 400, "INVALID_CONTEXT"),
        ('{"targetingKey": "u1"}', 400, "INVALID_CONTEXT"),
        (" " * 70_000, 413, "GENERAL"),
    ):
        got, _, error = ofrep(api, name, "f", body)
        assert (got, error["key"], error["errorCode"]) == (status, "f", code)
    assert ofrep(api, "no-such-set", "f")[2]["errorCode"] == "FLAG_NOT_FOUND"
    assert ofrep(AdminAPI(api.url, api.tls), name)[0] == 401


def test_rejected_changes_leave_the_set_as_it_was(api, name):
    route = f"flag-sets/{name}"
    assert api.put(route, one_flag(1), if_version=0)["version"] == 1
    with pytest.raises(APIError, match=r"400 .*flags\.f\.targeting\.if\[1\]: flags\.f has no variant"):
        api.put(route, {"flags": {"f": static(2, targeting={"if": [True, "w"]})}})
    assert api.status("PUT", route, one_flag(2), if_version=0) == 409
    assert api.status("DELETE", route, if_version=2) == 409
    path, kind = f"/api/v1/{route}", {"Content-Type": "application/json"}
    tag, same = api.send("GET", path)[1]["etag"], json.dumps(one_flag(1))
    for condition in ({"If-Match": '"stale"'}, {"If-None-Match": "*"}, {"If-None-Match": tag}):
        assert api.send("PUT", path, json.dumps(one_flag(2)), kind | condition)[0] == 412
        assert api.send("DELETE", path, None, condition)[0] == 412
    assert api.send("PUT", path, same, kind | {"If-Match": tag})[0] == 200
    assert api.status("POST", f"{route}/rollback", {"version": 9}) == 404
    assert api.status("PATCH", f"{route}/flags/g", {"enabled": False}) == 404
    assert api.put(route, one_flag(2), dry_run="true")["changes"] == "changed f"
    assert api.put(route, one_flag(1))["changed"] is False
    assert api.get(route)["version"] == 1
    assert api.get(f"{route}/definition") == one_flag(1)


def test_concurrent_changes_lose_nothing(acme, api, name):
    keys = [f"f{number}" for number in range(6)]
    api.put(f"flag-sets/{name}", {"flags": dict.fromkeys(keys, static(1))})
    apis = [AdminAPI.of(acme, node) for node in acme.cluster.running] * 3
    with ThreadPoolExecutor(6) as pool:
        routes = [f"flag-sets/{name}/flags/{key}" for key in keys]
        changes = pool.map(lambda each, route: each.patch(route, {"enabled": False}), apis, routes)
        assert sorted(change["version"] for change in changes) == list(range(2, 8))
        assert {flag["state"] for flag in api.get(f"flag-sets/{name}/definition")["flags"].values()} == {
            "DISABLED"
        }
        attempts = pool.map(
            lambda each, key: each.status("PUT", f"flag-sets/{name}", one_flag(key), if_version=7), apis, keys
        )
        assert sorted(attempts) == [200] + [409] * 5


def test_the_history_survives_compaction_and_repairs_a_damaged_record(tenants, name):
    # A direct write raises the versions of the whole tenant.
    acme = tenants.create_tenant("edited")
    api = AdminAPI.of(acme)
    route = f"flag-sets/{name}"
    for value in (1, 2):
        api.put(route, one_flag(value))
    keyspace = acme.etcd(keyspace="__martlet_flags")
    revision = keyspace.put(f"sets/{name}".encode(), b"damaged").header.revision
    assert ofrep(api, name, "f")[2]["errorCode"] == "PARSE_ERROR"
    keyspace.kv.Compact(rpc.CompactionRequest(revision=revision))
    assert api.post(f"{route}/rollback", {"version": 1})["version"] > 3
    assert ofrep(api, name, "f")[2]["value"] == 1
    api.delete(route)
    assert not keyspace.prefix(f"versions/{name}/".encode())


def test_acls_and_tenants_separate_flag_sets_and_changes_are_audited(tenants, api, name):
    for each in (name, f"{name}-private"):
        api.put(f"flag-sets/{each}", one_flag(1))
    tenants.allow("acme/reader", "--operation", "read", "--flag-set", name)
    reader, route = AdminAPI.of(tenants.certificate("acme/reader")), f"flag-sets/{name}"
    assert [item["name"] for item in reader.items("flag-sets")] == [name]
    assert ofrep(reader, name, "f")[0] == 200
    assert ofrep(reader, f"{name}-private")[0] == 403
    for path in ("", "/definition", "/history", "/changes"):
        assert reader.status("GET", f"{route}-private{path}") == 403
    assert reader.status("POST", f"{route}-private/evaluate", {}) == 403
    assert reader.status("PUT", route, one_flag(2)) == 403
    assert reader.status("PATCH", f"{route}/flags/f", {"enabled": False}) == 403
    assert reader.status("POST", f"{route}/rollback", {"version": 1}) == 403
    assert reader.status("DELETE", route) == 403
    root = AdminAPI.of(tenants.root)
    assert root.status("GET", route) == 404

    def audited():
        events = root.items("audit", search=name, limit=500)
        return {(each["action"], each.get("resource"), each["outcome"]) for each in events} >= {
            ("ApplyFlagSet", f"flag set {name}, version 1: added f", "succeeded"),
            ("Delete", f"flag set {name}", "denied"),
        }

    wait_until(audited, "the audit records", ignore=APIError)


def test_a_subscriber_gets_each_change_from_another_node(acme, api, name, tmp_path):
    route, node = f"flag-sets/{name}", acme.cluster.running[1]
    with Process(flag_command(acme, "watch", "--set", name), tmp_path / "log", acme.env) as watch:
        for change, line in (
            (lambda: None, "there is no flag set"),
            (lambda: api.put(route, one_flag(1)), "version 1: added f"),
            (lambda: api.patch(f"{route}/flags/f", {"enabled": False}), "version 2: disabled f"),
        ):
            change()
            wait_until(lambda line=line: line in watch.log, line)
            wait_until(lambda: node.metric("martlet_flag_subscribers") == 1, "a long poll")
    tag = api.send("GET", f"/api/v1/{route}")[1]["ETag"]
    assert api.send("GET", f"/api/v1/{route}/changes?wait_ms=20", headers={"If-None-Match": tag})[0] == 304


@pytest.mark.long
def test_the_console_edits_evaluates_and_rolls_back(acme, api, name):
    with chromium() as browser, Console(browser, api.url) as console:
        console.open("/flag-sets")
        console.log_in(acme)
        console.click("Create flag set")
        console.submit({"Name": name, "Definition": '{"flags": {"f": {"state": "on"}}}'})
        expect(console.dialog).to_contain_text("flags.f.state")
        console.confirm({"Definition": json.dumps(one_flag(1.0))})
        console.click("Edit")
        console.confirm()
        console.click("Disable f")
        console.confirm()
        expect(console.row("Flags", "Disabled")).to_be_visible()
        console.follow("History")
        console.click("Version 1")
        console.click("Roll back to this version")
        console.confirm()
        expect(console.stat("Version")).to_have_text("3")
        console.follow("Evaluate")
        console.click("Evaluate")
        expect(console.rows("Results")).to_contain_text(["STATIC"])
    assert repr(ofrep(api, name, "f")[2]["value"]) == "1.0"


def test_a_restored_tenant_has_its_flags_and_their_history(tenants, api, name):
    route = f"flag-sets/{name}"
    for value in (1, 2):
        api.put(route, one_flag(value), comment=f"step {value}")
    history = api.get(f"{route}/history")
    options = {"role": "http-tls", "node": tenants.cluster.running[0]}
    backup = json.loads(tenants.root.cli("backup", "create", "-o", "json", **options).stdout)["id"]
    api.delete(route)
    tenants.root.cli("backup", "restore", backup, "--tenant", "acme", "--as", "copy", **options)
    tenants.sync()
    copy = AdminAPI.of(tenants.certificate("copy/admin"))
    assert copy.get(f"{route}/history") == history
    assert ofrep(copy, name, "f")[2]["value"] == 2
    assert copy.post(f"{route}/rollback", {"version": 1})["version"] > 3
    assert api.status("GET", route) == 404
