"""The web console in Chromium, on three nodes with TLS and authentication, of which one is down."""

import csv
import http.client
import json
import re
import tarfile
from contextlib import closing
from datetime import UTC, datetime, timedelta
from pathlib import Path
from urllib.parse import quote, urlsplit

import grpc
import pytest
from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient, ConfigResource
from playwright.sync_api import expect

from harness import Process, consume, create_topic, produce, rpc, wait_until
from harness.admin import AdminAPI, APIError, console_url, with_admin_api
from harness.console import SOURCES, Console, chromium
from harness.consumers import commit_offset, committed_offset
from harness.mirror import mirror_command
from harness.oidc import SigningKey, key_set, oidc_flags
from harness.proxy import PathProxy
from harness.schemas import avro, framed
from harness.tenants import Account

MARKUP = '<img src=x onerror="window.injected=1"><script>window.injected=1</script>'
# The columns of the record browser.
OFFSET, KEY, VALUE = 4, 5, 6


@pytest.fixture(scope="module")
def browser():
    with chromium() as browser:
        yield browser


@pytest.fixture(scope="module")
def signing_key(tmp_path_factory):
    return SigningKey(tmp_path_factory.mktemp("keys"), "key", "EdDSA")


@pytest.fixture(scope="module")
def tenants(make_module_cluster, signing_key):
    cluster = make_module_cluster(3, secured=True, start=False)
    (cluster.folder / "jwks.json").write_text(key_set(signing_key))
    (cluster.folder / "backups").mkdir()
    for node in cluster.nodes:
        node.flags += oidc_flags(cluster.folder / "jwks.json")
        node.flags += ["--backup-store", str(cluster.folder / "backups")]
    return with_admin_api(cluster).degrade()


@pytest.fixture(scope="module")
def url(tenants):
    return console_url(tenants.cluster.nodes[0])


@pytest.fixture(scope="module")
def root(tenants):
    return tenants.root


@pytest.fixture
def etcd(root):
    """Not shared, because a token expires after five minutes without use."""
    return root.etcd()


@pytest.fixture(scope="module")
def kafka(root):
    return AdminClient(root.kafka_config())


@pytest.fixture(scope="module")
def acme(tenants):
    return tenants.create_tenant("acme", "--quota", "partitions=4")


@pytest.fixture(scope="module")
def admin_tab(browser, url, root):
    with Console(browser, url) as console:
        console.open("/topics")
        console.log_in(root)
        yield console


@pytest.fixture
def console(admin_tab):
    """The cluster admin's tab, which is shared because loading the console takes longer than most tests."""
    yield admin_tab
    admin_tab.page.unroute_all()
    admin_tab.open("/blank")
    problems, admin_tab.problems = admin_tab.problems, []
    assert not problems


@pytest.fixture
def visitor(browser, url):
    """A tab that is not logged in."""
    with Console(browser, url) as console:
        yield console


def key_route(key, tab=""):
    return f"/keyspaces/default/key?key={quote(key, safe='')}&tab={tab}"


def test_the_binary_serves_every_file(url, root):
    types = {".html": "text/html", ".css": "text/css", ".js": "text/javascript", ".svg": "image/svg+xml"}
    with closing(http.client.HTTPSConnection(urlsplit(url).netloc, context=root.ssl_context())) as connection:
        for file in SOURCES.rglob("*.*"):
            name = file.relative_to(SOURCES).as_posix()
            connection.request("GET", "/" if name == "index.html" else f"/console/{name}")
            response = connection.getresponse()
            assert response.read() == file.read_bytes(), f"{name} is stale, or missing from assets.c"
            assert response.headers.get_content_type() == types[file.suffix]
            assert "require-trusted-types-for 'script'" in response.headers["Content-Security-Policy"]


@pytest.mark.long
def test_login_returns_to_the_requested_page(visitor, root, signing_key):
    page = visitor.page
    visitor.open("/users?search=root")
    expect(page).to_have_title("Log in to Martlet")
    expect(page.get_by_label("User")).to_be_focused()
    page.get_by_label("User").fill("root")
    page.get_by_label("Password").fill("wrong")
    page.keyboard.press("Enter")
    expect(page.get_by_role("alert")).to_be_visible()
    assert visitor.accessibility_violations() == []
    visitor.log_in(root)
    expect(visitor.column("Users", 1)).to_have_text(["root"])
    expect(page).to_have_title("Users · Martlet")

    visitor.context.clear_cookies()
    page.evaluate("location.hash = '/keyspaces'")
    expect(visitor.main).to_contain_text("Your session has ended")
    visitor.click("Use a token instead")
    page.get_by_label("Token").fill(signing_key.token("root"))
    visitor.click("Log in")
    expect(page).to_have_title("Keyspaces · Martlet")

    visitor.click("Switch theme")
    visitor.click("Log out")
    expect(page).to_have_title("Log in to Martlet")
    page.reload()
    expect(page).to_have_title("Log in to Martlet")
    expect(page.locator("html")).to_have_css("color-scheme", "dark")


@pytest.mark.long
def test_a_proxy_serves_the_console_under_a_path(browser, tenants, root):
    proxy = PathProxy(tenants.cluster.nodes[0].http, "/tools/martlet", tenants.cluster.ca.issue("proxy"))
    with proxy, Console(browser, proxy.url + proxy.prefix) as console:
        console.open("/keyspaces")
        console.log_in(root)
        expect(console.rows("Keyspaces").first).to_be_visible()
        (cookie,) = console.context.cookies()
        assert (cookie["path"], cookie["secure"]) == ("/tools/martlet/api/v1", True)
        proxy.headers["X-Forwarded-Prefix"] = proxy.prefix
        console.page.goto(console.url)
        console.click("Log out")
        expect(console.page).to_have_title("Log in to Martlet")
        assert console.context.cookies() == []


def test_a_forwarded_prefix_stays_a_path(root):
    for prefix, base in {"/a/": "/a", "/": "", "//a.test": "/a.test", "/\\a": ".", '/"><b': "."}.items():
        page = AdminAPI.of(root).send("GET", "/", headers={"X-Forwarded-Prefix": prefix})[2]
        assert f'src="{base}/console/main.js"' in page.decode()


def test_an_open_cluster_says_how_to_turn_the_console_on(browser, make_cluster):
    with Console(browser, f"http://{make_cluster(1).nodes[0].http}") as console:
        console.open("/topics")
        expect(console.main).to_contain_text("martlet cluster secure")
        expect(console.page.get_by_role("navigation")).to_have_count(0)


def test_overview_shows_health_and_live_traffic(console, etcd):
    console.open("/")
    expect(console.stat("Nodes up")).to_have_text("2 of 3")
    expect(console.main.get_by_label("Health")).to_contain_text(re.compile("n3 is down.*Fix:", re.S))
    chart = console.main.get_by_role("img", name=re.compile("Throughput .* peak of .*[KM]iB"))
    wait_until(lambda: etcd.put(b"traffic", bytes(10_000)) and chart.count(), "the puts to be charted")
    expect(console.row("Busiest keyspaces", "default")).to_be_visible()


def test_health_is_not_assumed_without_an_answer(console):
    console.page.route("**/api/v1/health", lambda route: route.fulfill(status=503))
    console.open("/nodes")
    expect(console.main.get_by_label("Health")).to_have_text("Cannot tell the health. HTTP status 503")


def test_nodes_are_drained_and_rebalancing_is_paused(console, tenants):
    console.open("/nodes")
    expect(console.column("Nodes", 2)).to_have_text(["Up", "Up", "Down"])
    expect(console.column("Nodes", 9)).to_have_text(["No", "No", "Yes"])
    used = re.compile(r"\d .iB of ")
    expect(console.column("Disk and memory", 2)).to_have_text([used, used, "–"])
    console.click("Drain n3")
    console.confirm()
    expect(console.column("Nodes", 2).last).to_contain_text("Drain")
    console.click("Undrain n3")
    expect(console.column("Nodes", 2).last).to_have_text("Down")

    console.follow("Unhealthy groups")
    expect(console.rows("Unhealthy groups").first).to_contain_text("n3")
    console.follow("Moves")
    console.click("Pause rebalancing")
    console.click("Resume rebalancing")
    expect(console.main).to_contain_text("Automatic rebalancing On")


@pytest.mark.long
def test_a_topic_is_created_changed_and_deleted(console, kafka, name):
    def partitions():
        topic = kafka.list_topics(timeout=30).topics.get(name)
        return len(topic.partitions) if topic else 0

    def retention():
        (future,) = kafka.describe_configs([ConfigResource("topic", name)]).values()
        return future.result(30)["retention.ms"].value

    console.open("/topics")
    console.click("Create topic")
    console.dialog.get_by_role("button", name="Add setting").click()
    console.submit({"Name": name, "Partitions": "2", "setting name": "retention.ms", "setting value": "soon"})
    expect(console.dialog.get_by_role("alert")).to_contain_text("retention.ms")
    console.confirm({"setting value": "3600000"})
    expect(console.stat("Retention time")).to_have_text("1 hour")
    expect(console.main).to_contain_text("No records")
    wait_until(lambda: partitions() == 2, "the topic")

    console.follow("Settings")
    console.click("Edit retention.ms")
    console.confirm({"retention.ms": "7200000"})
    wait_until(lambda: retention() == "7200000", "the setting", ignore=KafkaException)
    console.click("Edit retention.ms")
    console.submit({"retention.ms": "60000"})
    expect(console.dialog).to_contain_text("Lowering retention.ms from 7200000 to 60000")
    assert retention() == "7200000"
    console.dialog.get_by_label("Delete these records").check()
    console.confirm()
    wait_until(lambda: retention() == "60000", "the shorter retention", ignore=KafkaException)
    console.click("Reset retention.ms")
    console.confirm()
    expect(console.stat("Retention time")).to_have_text("7 days")

    console.follow("Partitions")
    console.click("Add partitions")
    console.confirm({"New total": "3"})
    expect(console.rows("Partitions")).to_have_count(3)
    wait_until(lambda: partitions() == 3, "the new partition")

    console.click("Delete topic")
    console.fill({f"Type {name} to confirm": name[:-1]})
    expect(console.dialog.get_by_role("button", name="Delete topic")).to_be_disabled()
    console.confirm({f"Type {name} to confirm": name})
    expect(console.page).to_have_title("Topics · Martlet")
    wait_until(lambda: partitions() == 0, "the deletion")


@pytest.mark.long
def test_records_are_paged_sought_and_filtered(console, root, name):
    create_topic(root, name, partitions=2)
    earlier = datetime.now(UTC) - timedelta(hours=1)
    produce(root, name, [b"old"], partition=1, timestamp=int(earlier.timestamp() * 1000))
    produce(root, name, [f"message {number}" for number in range(60)], partition=0)
    values = console.column("Records", VALUE)

    console.open(f"/topics/{name}")
    expect(values).to_have_text([f"message {number}" for number in range(59, 9, -1)])
    console.click("Next")
    expect(values).to_have_text([*(f"message {number}" for number in range(9, -1, -1)), "old"])

    start = console.main.get_by_label("Start")
    start.select_option("Oldest first")
    expect(values.first).to_have_text("old")
    start.select_option("From time")
    console.main.get_by_label("Time", exact=True).fill(f"{earlier + timedelta(minutes=2):%Y-%m-%dT%H:%M}")
    expect(values.first).to_have_text("message 0")
    start.select_option("From offset")
    console.main.get_by_label("Offset", exact=True).fill("57")
    expect(console.column("Records", OFFSET)).to_have_text(["57", "58", "59"])
    console.main.get_by_role("searchbox").fill("AGE 58")
    expect(values).to_have_text(["message 58"])
    console.open("/blank")
    console.page.go_back()
    expect(values).to_have_text(["message 58"])
    console.main.get_by_label("Partition", exact=True).select_option("Partition 1")
    expect(console.main).to_contain_text("No records match")


def test_tables_are_sorted_by_what_they_show(console, etcd, name):
    # As text, "2 KiB" would come first, and "300 B" before "9 B".
    for key, length in {"a": 300, "b": 2048, "c": 9, "folder/d": 1}.items():
        etcd.put(f"{name}/{key}".encode(), b"x" * length)
    console.open(f"/keyspaces/default?prefix={name}/")
    for direction, sizes in (
        ("ascending", ["9 B", "300 B", "2 KiB", ""]),
        ("descending", ["2 KiB", "300 B", "9 B", ""]),
    ):
        console.click("Size")
        expect(console.column("Keys", 3)).to_have_text(sizes)
        expect(console.main.locator(f"th[aria-sort={direction}]")).to_have_text("Size")
    console.click("Size")
    expect(console.column("Keys", 3)).to_have_text(["", "300 B", "2 KiB", "9 B"])

    console.open("/nodes")
    console.click("Status")
    expect(console.column("Nodes", 2)).to_have_text(["Down", "Up", "Up"])
    expect(console.main.get_by_role("button", name="Status")).to_be_focused()


def test_sorting_covers_all_pages_of_a_list(console, etcd, name):
    for number in range(60):
        etcd.put(f"{name}/{number:02}".encode(), b"x" * number)
    sizes = console.column("Keys", 3)
    console.open(f"/keyspaces/default?prefix={name}/")
    console.click("Size")
    expect(console.main).to_contain_text("1–50 of 60")
    console.click("Size")
    expect(sizes).to_have_text([f"{number} B" for number in range(59, 9, -1)])
    console.click("Next")
    console.follow(f"{name}/09")
    console.page.go_back()
    expect(sizes).to_have_text([f"{number} B" for number in range(9, -1, -1)])


def contents(account, topic):
    return [(each.partition(), each.key(), each.value(), each.headers()) for each in consume(account, topic)]


def export(console, fields):
    console.click("Export")
    with console.page.expect_download() as download:
        console.confirm(fields)
    return Path(download.value.path())


@pytest.mark.long
def test_an_export_has_whole_records_and_no_formulas(console, root, name):
    create_topic(root, name)
    texts = ["=1+1", " @SUM(A1)", 'a,"b";c\n=2', "\ufeff" + "é" * 5000]
    produce(root, name, [*((b"-k", text) for text in texts), (b"\xff", None), b""])
    produce(root, name, [b"\xff\x00"], headers=[("n" * 5000, b"\xfe"), ("none", None)])
    console.open(f"/topics/{name}")
    lines = export(console, {}).read_text()
    root.cli("produce", create_topic(root, f"{name}-copy"), "--input=json", input=lines)
    assert contents(root, f"{name}-copy") == contents(root, name)

    with export(console, {"Format": "CSV"}).open(encoding="utf-8-sig", newline="") as file:
        rows = list(csv.DictReader(file))
    assert [(row["key"], row["value"], row["value_encoding"]) for row in rows] == [
        ("'-k", "'=1+1", "utf8"),
        ("'-k", "' @SUM(A1)", "utf8"),
        ("'-k", 'a,"b";c\\n=2', "utf8"),
        ("'-k", "\\ufeff" + "é" * 5000, "utf8"),
        ("/w==", "", ""),
        ("", "", "utf8"),
        ("", "/wA=", "base64"),
    ]
    console.open(f"/topics/{name}?filter=-k")
    lines = export(console, {"Records at most": "2"}).read_text().splitlines()
    assert [json.loads(line)["offset"] for line in lines] == [2, 3]


@pytest.mark.long
def test_a_replay_is_previewed_and_continues_after_a_failure(console, root, name):
    target, small = create_topic(root, f"{name}-to", partitions=2), create_topic(root, f"{name}-small")
    create_topic(root, name, partitions=2)
    produce(root, name, [b"\xff", "x" * 5000, (b"gone", None)], partition=1, headers={"trace": "abc"})
    console.open(f"/topics/{name}")
    console.click("Replay")
    console.submit({"To topic": small})
    expect(console.dialog.get_by_role("alert")).to_contain_text("has no partition 1")
    console.submit({"To topic": target})
    expect(console.dialog).to_contain_text(re.compile(f"appends 3 records to {target}.*1 tombstone"))
    assert contents(root, target) == []

    failures = iter([False, True])
    console.page.route(
        f"**/topics/{target}/messages",
        lambda route: route.fulfill(status=429) if next(failures, False) else route.fallback(),
    )
    console.submit()
    expect(console.dialog).to_contain_text(re.compile("Replayed 1 of 3 records.*429"))
    console.confirm()
    assert contents(root, target) == contents(root, name)


@pytest.mark.long
def test_a_replay_writes_each_record_once_although_responses_are_lost(console, root, name):
    target = create_topic(root, f"{name}-to", partitions=2)
    create_topic(root, name)
    produce(root, name, [b"a", b"b", b"c", b"d"])
    outcomes = iter(["ok", "lost", "ok", "lost", "expired"])

    def respond(route):
        outcome = next(outcomes, "ok")
        if outcome == "ok":
            return route.fallback()
        if outcome == "lost":
            assert route.fetch().status == 201
        return route.fulfill(status=504 if outcome == "lost" else 409)

    console.page.route(f"**/topics/{target}/messages", respond)
    console.open(f"/topics/{name}")
    console.click("Replay")
    console.submit({"To topic": target, "Keep each record's partition": False})
    expect(console.dialog).to_contain_text("appends 4 records")
    console.submit()
    expect(console.dialog).to_contain_text(re.compile("Replayed 1 of 4 records.*504"))
    console.page.reload()
    console.click("Replay")
    console.submit()
    expect(console.dialog).to_contain_text(re.compile("Replayed 2 of 4 records.*504"))
    assert sorted(message.value() for message in consume(root, target)) == [b"a", b"b", b"c"]

    console.submit()
    expect(console.dialog).to_contain_text("offset 2 may have been written")
    console.confirm({"Write it even if that duplicates it": True})
    assert sorted(message.value() for message in consume(root, target)) == [b"a", b"b", b"c", b"c", b"d"]


def test_a_producer_repeats_a_record_through_any_node(tenants, root, name):
    create_topic(root, name, partitions=3)
    first, second = (AdminAPI.of(root, node) for node in tenants.cluster.running)
    path, producer = f"topics/{name}/messages", first.post(f"topics/{name}/producers", {})["producer"]
    for sequence in (0, 1, 2, 3, 32767):
        message = {"value": {"data": str(sequence)}, "producer": producer, "sequence": sequence}
        assert first.post(path, message) == second.post(path, message)
    expired = producer.rpartition(".")[0] + ".0"
    for change, status in (({"sequence": 0}, 400), ({"sequence": None}, 400), ({"producer": expired}, 409)):
        assert first.status("POST", path, message | change) == status
    assert len(consume(root, name)) == 5


def test_dropping_a_system_keyspace_names_what_depends_on_it(console, root, name):
    AdminAPI.of(root).post(f"subjects/{name}/versions", avro(id="long"))
    console.open("/keyspaces?search=schemas")
    console.click("Delete __martlet_schemas")
    expect(console.dialog).to_contain_text("records that refer to its schemas can no longer be decoded")
    expect(console.dialog.get_by_role("button", name="Delete keyspace")).to_be_disabled()


@pytest.mark.long
def test_values_are_shown_exactly(console, root, name):
    create_topic(root, name)
    document = '{"z":12345678901234567890,"2":1.50,"z":[{},"\\u00e9,]"]}'
    large = "x" * 10_000 + "the end"
    produce(root, name, [document, b"\xff\x00AB", large, (b"gone", None)], headers={"trace": "abc"})
    console.open(f"/topics/{name}")
    shown = console.main.get_by_role("group", name="Value", exact=True)
    expect(console.column("Records", VALUE).first).to_have_text("null")
    expect(console.stat("Size")).to_have_text(re.compile(r"^(9|10)[.\d]* KiB"))

    console.click("Partition 0, offset 0")
    pretty = '{\n  "z": 12345678901234567890,\n  "2": 1.50,\n  "z": [\n    {},\n    "\\u00e9,]"\n  ]\n}'
    assert shown.text_content() == pretty
    expect(console.rows("Headers").locator("td")).to_have_text(["trace", "abc"])
    assert console.accessibility_violations() == []

    console.click("Partition 0, offset 1")
    expect(shown.first).to_have_text("00000000 ff 00 41 42 ..AB")

    console.click("Partition 0, offset 2")
    expect(console.main).to_contain_text("Only the first 4 KiB is loaded")
    console.click("Load the whole record")
    expect(shown.first).to_have_text(large)
    with console.page.expect_download() as download:
        console.main.get_by_role("button", name="Download value").first.click()
    assert Path(download.value.path()).read_text() == large


@pytest.mark.long
def test_live_tail_is_bounded_and_ends_with_its_page(console, root, name):
    create_topic(root, name)
    values = console.column("Records", VALUE)
    console.open(f"/topics/{name}")
    console.click("Live tail")
    expect(console.main).to_contain_text("Waiting for records")

    console.click("Produce")
    console.dialog.get_by_role("button", name="Add header").click()
    fields = {"Key": "00 f", "Key format": "Hex", "Value": "héllo", "header name": "a", "header value": "b"}
    console.submit(fields)
    expect(console.dialog.get_by_role("alert")).to_have_text("Key is not valid Hex.")
    console.confirm({"Key": "00 ff"})
    expect(values).to_have_text(["héllo"])
    (message,) = consume(root, name)
    assert (message.key(), message.value().decode(), message.headers()) == (b"\0\xff", "héllo", [("a", b"b")])

    console.click("Partition 0, offset 0")
    produce(root, name, [str(number) for number in range(450)])
    expect(console.main).to_contain_text("Paused")
    expect(values).to_have_count(1)
    console.click("Partition 0, offset 0")
    expect(values).to_have_text([str(number) for number in range(449, 249, -1)])

    def is_long_poll(request):
        return "filter=none" in request.url and "wait_ms" in request.url

    with console.page.expect_request(is_long_poll):
        console.main.get_by_role("searchbox").fill("none")
    with console.page.expect_event("requestfailed", is_long_poll):
        console.follow("Settings")


@pytest.mark.long
def test_a_schema_is_checked_registered_and_compared(console, root, name):
    def text(**fields):
        return avro(**fields)["schema"]

    api = AdminAPI.of(root)
    console.open("/subjects")
    console.click("Register schema")
    console.submit({"Subject": name, "Schema": text(id="long"), "References": "other"})
    expect(console.dialog.get_by_role("alert")).to_contain_text("NAME=SUBJECT:VERSION")
    console.submit({"References": ""})
    expect(console.dialog).to_contain_text("can be registered as version 1")
    assert api.status("GET", f"subjects/{name}") == 404
    console.confirm()

    api.post(f"subjects/{name}/versions", avro(id="long", second=("int", 0)))
    console.click("New version")
    console.submit()
    expect(console.dialog).to_contain_text("Version 2 already has this schema")
    console.submit({"Schema": text(id="string")})
    expect(console.dialog.get_by_role("alert")).to_contain_text("incompatible")
    expect(console.dialog.locator("ins")).to_have_text(['"type": "string"'])
    assert console.accessibility_violations() == []
    console.submit({"Schema": text(id="long", second=("int", 0), third=("int", 0))})
    expect(console.dialog).to_contain_text("can be registered as version 3")
    console.confirm()

    added = console.main.locator("ins").filter(has_text="name")
    expect(added).to_have_text(['"name": "third",'])
    console.main.get_by_label("Compare with").select_option("Version 1")
    expect(added).to_have_text(['"name": "second",', '"name": "third",'])


def test_the_filter_searches_decoded_records(console, root, name):
    api = AdminAPI.of(root)
    schema = api.post(f"subjects/{name}/versions", avro(text="string", id="long"))["id"]
    values = [framed(schema, bytes([0, number * 2])) for number in range(30)]
    # 8,192 letters put the ID beyond what a list shows.
    long = framed(schema, b"\x80\x80\x01" + b"x" * 8192 + b"\x04")
    create_topic(root, name)
    produce(root, name, [*values, framed(schema), framed(1 << 30), long, (values[2], b""), '"id":2'])
    wanted = [2, *range(20, 30), 32, 33, 34]
    for order, offsets in (("oldest", wanted), ("newest", wanted[::-1])):
        found = api.items(f"topics/{name}/messages", decode="schema", filter='"ID":2', order=order, limit=4)
        assert [record["offset"] for record in found] == offsets
    console.open(f"/topics/{name}?filter=17")
    expect(console.column("Records", VALUE)).to_have_text(['{"text":"","id":17}'])


@pytest.mark.long
def test_a_backup_is_taken_restored_from_and_deleted(console, tenants, root, name):
    create_topic(root, name)
    produce(root, name, [b"kept"])
    console.open("/backups")
    console.click("Back up now")
    console.confirm()
    backup = console.column("Backups", 1).text_content()

    console.click(f"Restore from {backup}")
    console.confirm({"Name": name})
    expect(console.main.get_by_role("alert")).to_contain_text("exist")
    console.follow("Backups")
    console.click(f"Restore from {backup}")
    console.confirm({"Name": name, "New name": f"{name}-copy"})
    expect(console.stat("State")).to_have_text("Succeeded")
    assert [record.value() for record in consume(root, f"{name}-copy")] == [b"kept"]
    produce(root, name, [b"bad"])
    console.open(f"/backups/{backup}")
    console.click(f"Restore topic {name}")
    dialog = console.page.get_by_role("dialog")
    dialog.get_by_label("Replace what exists").check()
    dialog.get_by_role("button", name="Restore").click()
    expect(dialog).to_contain_text("loses everything")
    console.confirm()
    expect(console.stat("State")).to_have_text("Succeeded")
    assert [record.value() for record in consume(root, name)] == [b"kept"]
    console.open(f"/backups/{backup}")
    console.click("Verify")
    console.confirm()
    expect(console.stat("State")).to_have_text("Succeeded")

    (manifest,) = (tenants.cluster.folder / "backups").rglob(f"manifests/{backup}*")
    damaged = manifest.with_name(manifest.name.replace(backup, "1999"))
    damaged.write_bytes(manifest.read_bytes())
    assert [each["id"] for each in AdminAPI.of(root).items("backups", limit=1)] == [backup, "1999"]
    console.follow("Backups")
    expect(console.column("Backups", 3)).to_have_text(["Manual", "Unreadable"])
    damaged.unlink()
    console.click(f"Delete {backup}")
    console.confirm({f"Type {backup} to confirm": backup})
    expect(console.main).to_contain_text("No backups")


@pytest.mark.long
def test_mirrors_are_listed_in_their_own_tenant(console, tenants, root, acme, name, tmp_path):
    def lags():
        return [copy.get("lag") for copy in AdminAPI.of(root).items("mirrors")]

    origin = tenants.create_tenant("origin")
    create_topic(origin, name)
    produce(origin, name, [b"copied"])
    sides = {"source": tenants.certificate(origin.login), "target": tenants.admin}
    words = ["--topics", name, "--keyspaces", "default=standby", "--refresh-interval", "1"]
    with Process(mirror_command("run", *words, **sides), tmp_path / "log"):
        wait_until(lambda: lags() == [0, 0], "both copies", ignore=APIError, interval=0.3)
    console.open("/mirrors")
    expect(console.column("Copies", 1)).to_have_text([name, "standby"])
    expect(console.column("Copies", 4)).to_have_text(["0 offsets", "0 revisions"])
    assert AdminAPI.of(acme).items("mirrors") == []


@pytest.mark.long
def test_offsets_are_reset_after_a_preview(console, root, name):
    create_topic(root, name)
    produce(root, name, [b"x"] * 10)
    commit_offset(root, name, name, 7)
    console.open(f"/groups?search={name}")
    expect(console.column("Groups", 5)).to_have_text(["3"])
    console.column("Groups", 1).get_by_role("link").click()
    expect(console.stat("Total lag")).to_have_text("3")

    console.click("Reset offsets")
    console.submit()
    expect(console.column("Preview", 4)).to_have_text(["Replays 7"])
    # A change needs a new preview.
    console.submit({"Reset to": "An offset", "Offset": "2"})
    expect(console.column("Preview", 4)).to_have_text(["Replays 5"])
    assert committed_offset(root, name, name) == 7
    console.confirm()
    assert committed_offset(root, name, name) == 2
    expect(console.stat("Total lag")).to_have_text("8")

    console.click("Delete group")
    console.confirm()
    assert committed_offset(root, name, name) is None


@pytest.mark.parametrize(
    ("schema", "page", "button", "typed", "body"),
    [
        (
            "KeyspaceResource", "/keyspaces", "Create keyspace",
            {"Name": "added", "Regions": "eu, us"},
            {"name": "added", "regions": ["eu", "us"], "idle_ms": 20},
        ),
        (
            "UserResource", "/users", "Create user",
            {"Name": "added", "Password": " p", "Repeat password": " p"},
            {"name": "added", "password": " p", "idle_ms": 20},
        ),
        (
            "ACL", "/acls", "Add ACL",
            {"User": "a", "Resource type": "cluster", "Deny": "yes", "alter": True},
            {"add": [
                {"user": "a", "resource_type": "cluster", "deny": True, "operation": "alter", "idle_ms": 20}
            ]},
        ),
    ],
)  # fmt: skip
def test_a_field_that_is_added_to_a_resource_is_in_its_form(
    console, root, url, schema, page, button, typed, body
):
    document = AdminAPI(url, root.ssl_context()).get("openapi.json")
    added = {"type": "integer", "minimum": 10, "maximum": 99, "description": "How long."}
    document["components"]["schemas"][schema]["properties"]["idle_ms"] = added
    console.page.route("**/api/v1/openapi.json", lambda route: route.fulfill(json=document), times=2)
    console.open(page)
    console.click(button)
    expect(console.dialog).to_contain_text("How long.")
    with console.page.expect_request(lambda request: request.method != "GET") as sent:
        console.submit(typed | {"Idle ms": "20"})
    assert sent.value.post_data_json == body
    console.page.unroute("**/api/v1/openapi.json")


@pytest.mark.long
def test_keys_are_browsed_by_folder_and_watched(console, root, name):
    console.open("/keyspaces")
    console.click("Create keyspace")
    console.confirm({"Name": name})
    etcd = root.etcd(keyspace=name)
    for key in (b"app/db/host", b"app/db/port", b"app/mode", b"top", b"\xff\xfe"):
        wait_until(lambda key=key: etcd.put(key, b"1"), "the keyspace", ignore=grpc.RpcError)

    expect(console.row("Keyspaces", name).locator("td").nth(2)).to_have_text(re.compile("^n[12]$"))
    console.follow(name)
    expect(console.column("Keys", 1)).to_have_text(["app/", "top", "ff fehex"])
    console.follow("ff fe")
    expect(console.stat("Version")).to_have_text("1")
    console.page.go_back()
    console.follow("app/")
    expect(console.column("Keys", 1)).to_have_text(["app/db/", "app/mode"])

    console.follow("Watch")
    expect(console.main).to_contain_text("Waiting for changes")
    etcd.put(b"top", b"ignored")
    etcd.put(b"app/mode", b"2")
    etcd.kv.DeleteRange(rpc.DeleteRangeRequest(key=b"app/db/host"))
    expect(console.column("Changes", 4)).to_have_text(["Delete", "Put"])
    expect(console.column("Changes", 5)).to_have_text(["app/db/host", "app/mode"])

    console.follow("Keyspaces")
    console.click(f"Delete {name}")
    console.confirm({f"Type {name} to confirm": name})
    expect(console.row("Keyspaces", name)).to_have_count(0)


def test_a_key_is_edited_without_overwriting_unseen_changes(console, etcd, name):
    key = f"{name}/a b&c+%#"
    console.open("/keyspaces/default")
    console.click("Create key")
    console.confirm({"Key": key, "Value": '{"limit":1,"on":true}'})
    assert etcd.get(key.encode()) == b'{"limit":1,"on":true}'

    console.click("Edit")
    etcd.put(key.encode(), b'{"limit":2,"on":true}')
    console.submit({"Value": "mine"})
    expect(console.dialog.get_by_role("alert")).to_contain_text("changed while you were editing")
    expect(console.dialog.locator("ins")).to_have_text(['"limit": 2,'])
    assert etcd.get(key.encode()) == b'{"limit":2,"on":true}'
    assert console.accessibility_violations() == []
    console.confirm()
    assert etcd.get(key.encode()) == b"mine"

    expect(console.stat("Version")).to_have_text("3")
    console.follow("History")
    console.click("Version 2")
    expect(console.main.locator("del, ins")).to_have_text(['"limit": 1,', '"limit": 2,'])
    console.click("Restore this version")
    console.confirm()
    assert etcd.get(key.encode()) == b'{"limit":2,"on":true}'

    console.follow("Value")
    expect(console.stat("Version")).to_have_text("4")
    console.click("Delete key")
    console.confirm()
    expect(console.main).to_contain_text("No keys start with this prefix")
    assert etcd.get(key.encode()) is None


def test_saving_an_unchanged_value_keeps_its_bytes(console, etcd, name):
    values = [b"\xff\x00", b"a\r\nb\r\n", b"a\rb\nc", "\ufeff\nbom".encode(), b"long" * 3000, b""]
    for number, value in enumerate(values):
        key = f"{name}/{number}"
        etcd.put(key.encode(), value)
        console.open(key_route(key))
        console.click("Edit")
        console.confirm()
        (stored,) = etcd.prefix(key.encode())
        assert (stored.value, stored.version) == (value, 2)


def test_a_tenant_is_created_limited_suspended_and_deleted(console, tenants):
    console.open("/tenants")
    console.click("Create tenant")
    console.confirm({"Name": "globex", "Admins": "admin", "Partitions": "2"})
    globex = tenants.create_user("globex/admin")
    create_topic(globex, "one")
    tenants.sync()
    console.follow("Tenants")
    expect(console.row("Tenants", "globex")).to_contain_text("1 of 2")
    console.follow("globex")
    expect(console.main.get_by_role("meter", name="Partitions")).to_have_attribute("aria-valuenow", "50")

    console.click("Edit quotas")
    console.submit({"Storage": "1,5 GB"})
    expect(console.dialog.get_by_role("alert")).to_contain_text("Storage must be a size")
    console.confirm({"Storage": "1.5 GiB", "Partitions": ""})
    console.click("Add user quota")
    console.confirm({"User": "bob", "Connections": "7"})
    expect(console.row("User quotas", "bob")).to_contain_text("7")
    tenants.sync()
    quotas = tenants.admin.cli("quota", "list", "--tenant", "globex").stdout
    assert re.search(r"storage +(1536MiB|1.5GiB)", quotas) and "partitions" not in quotas

    console.click("Suspend")
    console.confirm()
    expect(console.stat("Status")).to_have_text("Suspended")
    assert globex.etcdctl("get", "a", check=False).returncode != 0
    console.click("Resume")
    expect(console.stat("Status")).to_have_text("Active")
    globex.etcdctl("get", "a")

    console.click("Delete tenant")
    console.confirm({"Type globex to confirm": "globex"})
    expect(console.row("Tenants", "default")).to_be_visible()
    expect(console.row("Tenants", "globex")).to_have_count(0)


def test_users_and_acls_take_effect_and_are_audited(console, tenants, acme):
    def write_as_carol():
        tenants.sync()
        return Account(tenants.cluster, "acme/carol", "second").etcdctl("put", "a", "1", check=False)

    console.open("/users")
    console.click("Create user")
    console.confirm({"Name": "acme/carol", "Password": "first", "Repeat password": "first"})
    console.click("Change the password of acme/carol")
    console.confirm({"Password": "second", "Repeat password": "second"})

    console.follow("ACLs of acme/carol")
    console.click("Add ACL")
    console.confirm({"User": "carol", "Resource type": "keyspace", "Resource name": "default", "write": True})
    assert write_as_carol().returncode == 0
    console.click("Remove: allow carol write on keyspace default")
    console.confirm()
    assert "permission denied" in write_as_carol().stderr

    console.open("/audit?outcome=denied&search=carol")

    def is_audited():
        console.click("Refresh")
        return console.row("Audit records", "acme/carol").count()

    wait_until(is_audited, "the denial in the audit log", interval=0.5)
    expect(console.column("Audit records", 2).first).to_have_text("Denied")

    console.open("/users")
    console.click("Delete acme/carol")
    console.confirm()
    assert "authentication failed" in write_as_carol().stderr


@pytest.mark.long
def test_a_tenant_sees_only_its_own(visitor, tenants, root, acme, name):
    create_topic(root, name)
    for topic in ("public", "private"):
        create_topic(acme, topic)
    bob = tenants.create_user("acme/bob")
    tenants.allow("acme/bob", "--operation", "read", "--topic", "public")
    menu = visitor.page.get_by_role("navigation", name="Main").get_by_role("link")

    visitor.open("/topics")
    visitor.log_in(acme)
    expect(visitor.column("Topics", 1)).to_have_text(["private", "public"])
    data_pages = ["Topics", "Consumer groups", "Queues", "Schemas", "Keyspaces", "Query"]
    data_pages += ["Feature flags", "Services", "Cache", "Trash"]
    expect(menu).to_have_text(["Overview", "Mirrors", *data_pages, "Tenants", "Users", "ACLs"])
    visitor.open("/tenants")
    expect(visitor.column("Tenants", 1)).to_have_text(["acme"])
    visitor.open("/nodes")
    expect(visitor.main.get_by_role("alert")).to_contain_text("You do not have access")

    visitor.click("Log out")
    visitor.log_in(bob)
    expect(menu).to_have_text(data_pages)
    expect(visitor.column("Topics", 1)).to_have_text(["public"])
    visitor.follow("public")
    visitor.click("Produce")
    visitor.submit({"Value": "denied"})
    expect(visitor.dialog.get_by_role("alert")).to_be_visible()
    assert consume(acme, "public") == []


@pytest.mark.long
def test_charts_open_with_the_history_of_their_own_tenant(console, tenants, root, acme):
    def history(account):
        return AdminAPI.of(account).get("traffic", history_ms=600_000)["history"]

    def written(account):
        return sum(sample["total"]["bytes_in"] * 5 for sample in history(account)["samples"])

    busy = tenants.create_tenant("busy")
    with busy.etcd(tenants.cluster.nodes[1]) as etcd:
        wait_until(lambda: etcd.put(b"ready", b""), "the keyspace", ignore=grpc.RpcError)
        etcd.put(b"large", bytes(1_000_000))
    wait_until(lambda: 0.99e6 < written(busy) < 1.1e6, "the put in its tenant's history")
    other = history(acme)
    assert other["samples"] and "n3" in other["missing_nodes"]
    assert all(not each["nodes"] and each["total"]["bytes_in"] < 10_000 for each in other["samples"])
    with console.page.expect_response("**/traffic?*history_ms*") as response:
        console.open("/overview")
    samples = response.value.json()["history"]["samples"]
    assert [node["name"] for node in samples[-1]["nodes"] if node["cpu"] > 0] == ["n1", "n2"]
    assert sum(sample["total"]["bytes_in"] * 5 for sample in samples) > 0.99e6
    assert console.main.locator("path.line").first.get_attribute("d").count(",") >= len(samples)


@pytest.mark.long
def test_diagnostics_name_the_fix_and_collect_a_bundle(console):
    console.open("/diagnostics")
    expect(console.main.get_by_role("listitem").filter(has_text="n3").first).to_contain_text("Fix:")
    assert console.accessibility_violations() == []
    console.follow("Events")
    expect(console.rows("Events").first).to_be_visible()
    with console.page.expect_download() as download:
        console.click("Download debug bundle")
    with tarfile.open(download.value.path()) as bundle:
        assert bundle.getnames()


def test_hostile_text_stays_text(console, root, etcd, name):
    hostile, shown = f"{MARKUP}\u202etxt\x1b", f"{MARKUP}\\u202etxt\\u001b"
    create_topic(root, name)
    produce(
        root,
        name,
        [(hostile, json.dumps({MARKUP: "\u202e"}, ensure_ascii=False))],
        headers={hostile: hostile},
    )
    commit_offset(root, hostile, name, 0)
    etcd.put(hostile.encode(), hostile.encode())

    def check(locator):
        expect(locator).to_contain_text(shown)
        assert console.main.locator("img, script").count() == 0
        assert not re.search("[\u202e\x1b]", console.main.text_content())

    console.open(f"/topics/{name}")
    console.click("Partition 0, offset 0")
    check(console.column("Records", KEY))
    check(console.column("Headers", 1))
    check(console.column("Headers", 2))
    console.open(f"/groups?search={quote('<img')}")
    console.follow(shown)
    expect(console.stat("Total lag")).to_have_text("1")
    check(console.main.get_by_role("heading", level=1))
    expect(console.page).to_have_title(f"{shown} · Consumer groups · Martlet")
    console.open(key_route(hostile))
    check(console.main.get_by_role("group", name="Value", exact=True))
    console.open(f"/topics?search={quote(hostile)}")
    check(console.main)
    assert console.page.evaluate("window.injected") is None


def test_the_keyboard_is_enough(console, root, name):
    page, keyboard = console.page, console.page.keyboard
    create_topic(root, name)

    def tab_to(role, label, key="Tab"):
        target = page.get_by_role(role, name=label, exact=True).last.element_handle()
        for _ in range(40):
            if target.evaluate("element => element === document.activeElement"):
                return
            keyboard.press(key)
        pytest.fail(f"Tab does not reach {label}")

    console.open("/topics")
    heading = page.get_by_role("heading", level=1)
    expect(console.row("Topics", name)).to_be_visible()
    tab_to("button", "Skip to content", "Shift+Tab")
    keyboard.press("Enter")
    expect(heading).to_be_focused()
    keyboard.press("/")
    keyboard.type("no/such")
    expect(console.main).to_contain_text("Nothing here contains “no/such”")

    keyboard.press("Control+k")
    keyboard.type(name)
    expect(console.dialog.get_by_role("option")).to_have_text([f"{name}Topics"])
    assert console.accessibility_violations() == []
    keyboard.press("Enter")
    expect(heading).to_have_text(name)
    expect(heading).to_be_focused()

    tab_to("button", "Produce")
    keyboard.press("Enter")
    keyboard.press("Escape")
    expect(page.get_by_role("button", name="Produce")).to_be_focused()
    keyboard.press("Enter")
    tab_to("textbox", "Value")
    keyboard.type("typed")
    tab_to("button", "Produce")
    keyboard.press("Enter")
    expect(console.column("Records", VALUE)).to_have_text(["typed"])
    tab_to("button", "Partition 0, offset 0")
    keyboard.press("Space")
    expect(console.main.get_by_role("group", name="Value", exact=True)).to_have_text("typed")


def test_errors_are_explained_and_outages_end_by_themselves(console):
    console.open("/topics/missing")
    expect(console.main.get_by_role("alert")).to_contain_text("Not found")
    console.open("/topics/%zz")
    expect(console.page).to_have_title("Page not found · Topics · Martlet")

    console.open("/nodes")
    drain = console.main.get_by_role("button", name="Drain n1")
    drain.focus()
    console.context.set_offline(True)
    try:
        expect(console.main).to_contain_text("This may be out of date")
        expect(console.rows("Nodes")).to_have_count(3)
        expect(drain).to_be_focused()
        console.open("/keyspaces")
        expect(console.main.get_by_role("alert")).to_contain_text("Cannot reach the node")
    finally:
        console.context.set_offline(False)
    expect(console.rows("Keyspaces").first).to_be_visible()


def test_a_late_response_does_not_replace_a_newer_one(console):
    # A route that is never continued holds its request.
    console.page.route("**/api/v1/keyspaces?search=slow*", lambda route: None)
    console.open("/keyspaces")
    search = console.main.get_by_role("searchbox")
    with console.page.expect_request("**/api/v1/keyspaces?search=slow*"):
        search.fill("slow")
    with console.page.expect_event("requestfailed", lambda request: "search=slow" in request.url):
        search.fill("newer")
    expect(console.main).to_contain_text("Nothing here contains “newer”")


def test_a_hidden_tab_stops_polling(console):
    runs = console.page.evaluate(
        """async () => {
            const { poll } = await import("/console/core/polling.js");
            const stop = new AbortController();
            let runs = 0;
            Object.defineProperty(document, "hidden", { value: true, configurable: true });
            const task = async () => ++runs === 3 && stop.abort();
            const polling = poll({ signal: stop.signal, every: 0, task });
            await new Promise((resolve) => setTimeout(resolve, 50));
            const whileHidden = runs;
            delete document.hidden;
            document.dispatchEvent(new Event("visibilitychange"));
            await polling;
            return [whileHidden, runs];
        }"""
    )
    assert runs == [1, 3]


def test_diffs_reproduce_both_texts(console):
    failures = console.page.evaluate(
        """async () => {
            const { diffLines } = await import("/console/core/diff.js");
            const texts = Array.from({ length: 81 }, (_, n) => [...n.toString(3)].join("\\n"));
            const side = (lines, other) =>
                lines.filter(({ kind }) => kind !== other).map(({ text }) => text).join("\\n");
            return texts.flatMap((a) => texts.filter((b) => {
                const lines = diffLines(a, b);
                return side(lines, "added") !== a || side(lines, "removed") !== b;
            }));
        }"""
    )
    assert failures == []


@pytest.mark.parametrize(
    "route",
    [
        "/overview", "/nodes", "/topics", "/topics/__martlet_usage?tab=settings", "/groups", "/keyspaces",
        "/keyspaces/default", "/tenants", "/tenants/acme", "/users", "/acls", "/audit", "/backups",
    ],
)  # fmt: skip
@pytest.mark.long
def test_pages_are_accessible_and_fit_a_phone(console, acme, route):
    console.open(route)
    expect(console.main.get_by_role("alert")).to_have_count(0)
    if (heading := console.main.locator("button.sort").first).count():
        heading.click()
        expect(console.main.locator("th[aria-sort]")).to_be_visible()
    assert console.accessibility_violations() == []
    size = console.page.viewport_size
    console.page.set_viewport_size({"width": 375, "height": 667})
    width = console.page.evaluate("document.documentElement.scrollWidth")
    console.page.set_viewport_size(size)
    assert width <= 375
