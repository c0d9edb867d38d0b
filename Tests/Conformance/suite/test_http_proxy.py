"""The HTTP services behind Traefik's HTTP/3 and Apache's cache, as integrations.md configures them."""

import json
import shutil
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import SUITE, Process, free_port, run, wait_until
from harness.admin import AdminAPI, basic, console_url, with_admin_api
from harness.integrations import code_block, installed, unprivileged_folder, wait_for_server

PAGE = "../reference/integrations.md"
JSON = {"Content-Type": "application/json"}
SET = "/api/v1/flag-sets/shop"
OFREP = "/flag-sets/shop/ofrep/v1/evaluate/flags"
APACHE_MODULES = "mpm_event authz_core ssl proxy proxy_http cache cache_disk".split()


def flag_set(owner):
    """One flag, whose value names its owner and the caller's plan."""
    variants = {plan: f"{owner}-{plan}" for plan in ("free", "pro")}
    flag = {"state": "ENABLED", "variants": variants, "defaultVariant": "free", "targeting": {"var": "plan"}}
    return {"flags": {"f": flag}}


def context(plan):
    return json.dumps({"context": {"plan": plan}})


def login(account):
    return {"Authorization": basic(account.login, account.password)}


def start(make, size):
    """A cluster, and the admins of two tenants that each have the flag set `shop`."""
    tenants = with_admin_api(make(size, secured=True, start=False))
    admins = {name: tenants.create_tenant(name) for name in ("acme", "beta")}
    for name, admin in admins.items():
        AdminAPI.of(admin).put("flag-sets/shop", flag_set(name))
    return tenants, admins


@pytest.fixture(scope="module")
def origin(make_module_cluster):
    return start(make_module_cluster, 1)


def test_only_flag_sets_may_be_stored_and_a_304_says_the_same(origin):
    api = AdminAPI.of(origin[1]["acme"])
    stored, unstored = ("no-cache, max-age=0, must-revalidate", "Authorization, Cookie"), ("no-store", None)
    for method, target, body, expected in [
        ("GET", SET, None, stored),
        ("GET", f"{SET}/definition?version=1", None, stored),
        ("GET", f"{SET}/changes", None, unstored),
        ("POST", OFREP, context("pro"), unstored),
        ("POST", f"{OFREP}/f", context("pro"), unstored),
    ]:
        first = api.send(method, target, body)
        # Proxies that compress make the tag weak.
        second = api.send(method, target, body, {"If-None-Match": f"W/{first[1]['ETag']}"})
        assert (first[0], second[0]) == (200, 304), target
        for _, headers, _ in (first, second):
            assert (headers["Cache-Control"], headers["Vary"]) == expected, target
    status, headers, _ = api.send("GET", "/api/v1/flag-sets/missing")
    assert (status, headers["Cache-Control"]) == (404, "no-store")


@pytest.fixture
def cache_root():
    with unprivileged_folder() as folder:
        yield folder


@pytest.fixture
def cache(origin, cache_root, tmp_path):
    program, (node,), port = installed("/usr/sbin/apache2"), origin[0].cluster.nodes, free_port()
    lines = [f"LoadModule {name}_module /usr/lib/apache2/modules/mod_{name}.so" for name in APACHE_MODULES]
    lines += [f"Listen 127.0.0.1:{port}", "ServerName localhost", "ErrorLog log", "PidFile pid"]
    lines += [f"DefaultRuntimeDir {tmp_path}", "User nobody", "Group nogroup"]
    places = {"https://n1:8443": console_url(node), "client-ca.pem": node.cluster.ca.cert}
    lines.append(code_block(PAGE, "apache", places | {"/run/flag-cache": cache_root}))
    (tmp_path / "httpd.conf").write_text("\n".join(lines))
    # With -X there are no child processes to stop.
    with Process([program, "-X", "-d", tmp_path, "-f", "httpd.conf"], tmp_path / "log") as process:
        api = AdminAPI(f"http://127.0.0.1:{port}")
        wait_for_server(process, lambda: api.send("GET", "/readyz"))
        yield api


@pytest.mark.long
def test_a_cache_revalidates_and_keeps_callers_apart(origin, cache):
    tenants, admins = origin
    reader = tenants.create_user("acme/reader")
    rule = ["--allow", "reader", "--operation", "read", "--flag-set", "shop"]
    admins["acme"].cli("acl", "add", *rule)

    def read(headers):
        status, headers, body = cache.send("GET", f"{SET}/definition", None, headers)
        flags = json.loads(body).get("flags")
        return status, flags and flags["f"]["variants"]["free"], headers.get("X-Cache", "").partition(" ")[0]

    def cookie(account):
        body = json.dumps({"user": account.login, "password": account.password})
        return {"Cookie": cache.send("POST", "/api/v1/session", body, JSON)[1]["Set-Cookie"].split(";")[0]}

    callers = [(name, how(admin)) for how in (login, cookie) for name, admin in admins.items()]
    callers.append(("acme", login(reader)))
    for result in ("MISS", "REVALIDATE"):
        for name, headers in callers:
            assert read(headers) == (200, f"{name}-free", result)
    with ThreadPoolExecutor(4) as pool:
        values = pool.map(lambda caller: read(caller[1])[1], callers * 8)
        assert list(values) == [f"{name}-free" for name, _ in callers * 8]
    assert read({})[:2] == (401, None)

    # Each request presents the tag of the previous one, which had another tenant or context.
    tag = '"none"'
    for name, plan in [("acme", "pro"), ("acme", "free"), ("beta", "free"), ("acme", "pro")]:
        status, headers, body = cache.send(
            "POST", OFREP, context(plan), login(admins[name]) | {"If-None-Match": tag}
        )
        assert (status, json.loads(body)["flags"][0]["value"]) == (200, f"{name}-{plan}")
        tag = headers["ETag"]
    assert cache.send("POST", OFREP, context("pro"), login(admins["acme"]) | {"If-None-Match": tag})[0] == 304

    AdminAPI.of(admins["acme"]).put("flag-sets/shop", flag_set("changed"))
    assert read(login(reader))[:2] == (200, "changed-free")
    admins["acme"].cli("acl", "remove", *rule)
    assert read(login(reader))[:2] == (403, None)

    assert read(login(admins["beta"])) == (200, "beta-free", "REVALIDATE")
    tenants.cluster.nodes[0].kill()
    try:
        status, _, body = cache.send("GET", f"{SET}/definition", None, login(admins["beta"]))
        assert status >= 500 and b"beta-free" not in body
    finally:
        tenants.cluster.start()


@pytest.mark.long
def test_http3_through_a_node_kill(make_cluster, tmp_path):
    traefik, python = installed("traefik/bin/traefik"), installed("http3/bin/python")
    tenants, admins = start(make_cluster, 3)
    cluster, port = tenants.cluster, free_port()
    files = [*cluster.ca.issue("proxy", "DNS:localhost"), cluster.ca.cert]
    for source, name in zip(files, ("proxy.pem", "proxy-key.pem", "client-ca.pem"), strict=True):
        shutil.copy(source, tmp_path / name)
    (tmp_path / "traefik.yaml").write_text(code_block(PAGE, "yaml", {":443": f"127.0.0.1:{port}"}))
    nodes = {f"https://{node.name}:8443": console_url(node) for node in cluster.nodes}
    (tmp_path / "routes.yaml").write_text(code_block(PAGE, "yaml", nodes, index=1))
    tcp = AdminAPI(f"https://localhost:{port}", cluster.ssl_context())

    def send(method, target, body="", headers=None):
        headers = json.dumps(JSON | login(admins["acme"]) | (headers or {}))
        client = [python, SUITE / "fixtures/http3_client.py", cluster.ca.cert, port]
        return json.loads(run(*client, method, target, headers, input=body).stdout)

    def use_services(owner):
        assert send("PUT", SET, json.dumps(flag_set(owner)), {"Origin": tcp.url})[0] == 200
        status, headers, body = send("POST", f"{OFREP}/f", context("pro"))
        assert (status, json.loads(body).get("value")) == (200, f"{owner}-pro")
        assert send("POST", f"{OFREP}/f", context("pro"), {"If-None-Match": headers["etag"]})[0] == 304
        assert send("POST", f"/subjects/{owner}/versions", json.dumps({"schema": '"string"'}))[0] == 200
        assert owner in json.loads(send("GET", "/subjects")[2])
        assert send("GET", "/api/v1/services")[0] == 200
        assert "<html" in send("GET", "/console/index.html")[2]
        return True

    with Process([traefik, "--configFile=traefik.yaml"], tmp_path / "log", cwd=tmp_path) as process:
        wait_for_server(process, lambda: tcp.send("GET", "/readyz")[0] == 200)
        assert f'h3=":{port}"' in tcp.send("GET", "/readyz")[1]["Alt-Svc"]
        use_services("first")
        assert [send("GET", path)[0] for path in ("/metrics", "/metrics/", "//metrics")] == [404] * 3
        assert send("GET", SET, headers={"Authorization": basic("acme/admin", "wrong")})[0] == 401
        cluster.nodes[0].kill()
        wait_until(lambda: use_services("second"), "the other nodes", 120, (AssertionError, ValueError), 1)
