"""`martlet query` and the console's Query page, on three nodes with TLS and authentication."""

import io
import json
import signal
import struct
import subprocess
from contextlib import contextmanager

import duckdb
import fastavro
import pytest
from confluent_kafka import Producer
from playwright.sync_api import expect

from harness import ROOT, create_topic, produce, run, wait_until
from harness.admin import AdminAPI, APIError, console_url, with_admin_api
from harness.console import Console, chromium
from harness.runbook import steps
from harness.system import environment

ENDLESS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) "
MARKUP = '<img src=x onerror="window.injected=1">'


@pytest.fixture(scope="module")
def cluster(make_module_cluster):
    """The first test kills a node during a query; `acme` kills it if that test did not run."""
    tenants = with_admin_api(make_module_cluster(3, secured=True, start=False))
    tenants.acme = tenants.create_tenant("acme")
    return tenants


@pytest.fixture(scope="module")
def acme(cluster):
    return cluster.degrade().acme


def flags(account):
    _, kafka, *shared = account.connection_flags("kafka")
    nodes = account.cluster.running
    registry = ",".join(console_url(node).removeprefix("https://") for node in nodes)
    # A query of keys starts at the last node, which is the one that dies.
    etcd = ",".join(node.etcd for node in reversed(nodes))
    return ["--kafka-endpoints", kafka, "--etcd-endpoints", etcd, "--registry", registry, *shared]


def query(account, sql, *words, **options):
    return run(account.cluster.binary, "query", sql, *words, *flags(account), env=account.env, **options)


def rows(account, sql, *words):
    return [
        list(json.loads(line).values())
        for line in query(account, sql, "-o", "json", *words).stdout.splitlines()
    ]


def bytes_read(account, sql, *words):
    return int(query(account, sql, "--stats", *words).stderr.split()[-2])


@contextmanager
def started(account, sql):
    command = [account.cluster.binary, "query", sql, "-o", "json", *flags(account)]
    options = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "env": environment(account.env)}
    with subprocess.Popen([str(word) for word in command], **options) as process:
        try:
            yield process
        finally:
            process.kill()


@pytest.mark.long
def test_a_query_reads_one_snapshot_while_a_node_dies(cluster, name):
    acme, padding = cluster.acme, "x" * 2000
    create_topic(acme, name, partitions=6)
    produce(acme, name, [(f"{number}", padding) for number in range(1200)])
    etcd = acme.etcd()
    for number in range(100):
        etcd.put(b"/snapshot/%03d" % number, padding.encode() * 4)
    sqls = [f'SELECT key, value FROM "{name}"', "SELECT key, value FROM keys WHERE key LIKE '/snapshot/%'"]
    # A full pipe holds both queries up until the node has died.
    with started(acme, sqls[0]) as records, started(acme, sqls[1]) as keys:
        firsts = [records.stdout.readline(), keys.stdout.readline()]
        produce(acme, name, [("late", "late")] * 6)
        etcd.put(b"/snapshot/099", b"late")
        cluster.degrade()
        results = [[first, *process.stdout] for first, process in zip(firsts, (records, keys), strict=True)]
        assert [records.wait(), keys.wait()] == [0, 0], records.stderr.read() + keys.stderr.read()
    assert sorted(int(json.loads(line)["key"]) for line in results[0]) == list(range(1200))
    assert [json.loads(line)["value"] for line in results[1]] == [padding * 4] * 100


@pytest.mark.long
def test_the_ten_largest_sections_of_debian_match_an_independent_count(acme):
    index = run("apt-cache", "dumpavail").stdout
    packages = []
    for stanza in index.split("\n\n"):
        fields = dict(line.split(": ", 1) for line in stanza.splitlines() if ": " in line and line[0] != " ")
        if "Section" in fields:
            packages.append({name: fields[name] for name in ("Package", "Version", "Section")})
    create_topic(acme, "packages", partitions=3)
    records = [(package["Package"], json.dumps(package)) for package in packages]
    produce(acme, "packages", records, {"compression.type": "zstd"})
    count = "sed -n 's/^Section: //p' | sort | uniq -c | sort -k1,1nr -k2,2 | awk 'NR <= 10 {print $2, $1}'"
    expected = run("sh", "-c", count, input=index, env={"LC_ALL": "C"}).stdout.splitlines()
    found = rows(
        acme, "SELECT value ->> 'Section', count(*) FROM packages GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 10"
    )
    assert len(expected) == 10 and [f"{section} {count}" for section, count in found] == expected


@pytest.mark.long
def test_conditions_limit_the_bytes_read(acme, name):
    create_topic(acme, name, partitions=2, config={"retention.ms": "-1"})
    producer = Producer(acme.kafka_config({"batch.num.messages": 10, "enable.idempotence": True}))
    for number in range(4000):
        # The last record of each partition is much older than those before it.
        timestamp = 1000 * (number // 2 + 1) if number < 3998 else 1
        producer.produce(name, b"x" * 1000, partition=number % 2, timestamp=timestamp)
    assert producer.flush(120) == 0
    count = f'SELECT count(*) FROM "{name}" WHERE '
    whole = bytes_read(acme, count + "1")
    assert whole > 4_000_000
    assert bytes_read(acme, count + "partition = 1") < whole * 0.55
    for condition in ("offset BETWEEN 1000 AND 1019", "time >= '1970-01-01 00:33:00'"):
        assert rows(acme, count + condition) == [[40]]
        assert bytes_read(acme, count + condition) < whole / 20
    assert bytes_read(acme, f'SELECT * FROM "{name}" LIMIT 1') < whole / 20
    assert rows(acme, count + "timestamp <= 10000") == [[22]]
    assert bytes_read(acme, count + "timestamp <= 10000", "--max-lateness", "5s") < whole / 20


@pytest.mark.long
def test_only_committed_records_are_rows(acme, name):
    create_topic(acme, name)
    producer = Producer(acme.kafka_config({"transactional.id": name}))
    producer.init_transactions(60)
    for value, end in (
        ("aborted", producer.abort_transaction),
        ("committed", producer.commit_transaction),
        ("open", None),
    ):
        producer.begin_transaction()
        producer.produce(name, value)
        producer.flush(60)
        if end:
            end(60)
    assert wait_until(lambda: rows(acme, f'SELECT value FROM "{name}"')) == [["committed"]]
    producer.abort_transaction(60)


def test_duckdb_reads_the_output_and_text_stays_text(acme, name, tmp_path):
    texts = ["plain", 'a,"b"', "", None, "naïve 🐦", "=1+1", "two\nlines", "\x1b[2J"]
    create_topic(acme, name)
    produce(acme, name, texts)
    sql = f'SELECT offset AS n, offset / 2.0 AS half, time, value FROM "{name}"'
    database = duckdb.connect(config={"autoinstall_known_extensions": False, "threads": 1})
    in_csv = [*texts[:5], "'=1+1", r"two\nlines", r"\x1b[2J"]
    for format, reader, expected in (
        ("json", "read_json(?)", texts),
        ("csv", "read_csv(?, allow_quoted_nulls = false)", in_csv),
    ):
        path = tmp_path / f"result.{format}"
        path.write_text(query(acme, sql, "-o", format).stdout)
        read = database.execute(f"SELECT n, half, typeof(time), value FROM {reader}", [str(path)]).fetchall()
        assert read == [(n, n / 2, "TIMESTAMP", text) for n, text in enumerate(expected)]
    table = query(acme, sql).stdout
    assert len(table.splitlines()) == 1 + len(texts) and "\x1b" not in table


@pytest.mark.long
def test_avro_values_are_json_in_the_cli_and_the_api(cluster, acme, name):
    schema = {"type": "record", "name": "Reading", "fields": [{"name": "celsius", "type": "int"}]}
    api = AdminAPI.of(acme)
    body = json.dumps({"schema": json.dumps(schema)})
    _, _, reply = api.send(
        "POST", f"/subjects/{name}-value/versions", body, {"Content-Type": "application/json"}
    )
    values = []
    for celsius in (-5, 20, 30):
        payload = io.BytesIO()
        fastavro.schemaless_writer(payload, schema, {"celsius": celsius})
        values.append(struct.pack(">bi", 0, json.loads(reply)["id"]) + payload.getvalue())
    create_topic(acme, name)
    produce(acme, name, values)
    sql = f"SELECT sum(value ->> 'celsius') FROM \"{name}\""
    assert rows(acme, sql) == api.post("query", {"sql": sql})["rows"] == [[45]]
    carol = cluster.create_user("acme/carol")
    cluster.allow("acme/carol", "--operation", "read", "--topic", name)
    denied = query(carol, sql + " WHERE json_valid(value)", check=False)
    assert denied.returncode == 77 and "raw_value" in denied.stderr


@pytest.mark.long
def test_a_query_has_its_callers_permissions(cluster, acme, name):
    create_topic(acme, name)
    produce(acme, name, [b"secret"])
    bob, other = cluster.create_user("acme/bob"), cluster.root
    sql = f'SELECT value FROM "{name}"'
    for denied in (sql, "SELECT * FROM keys"):
        assert query(bob, denied, check=False).returncode == 77
        assert AdminAPI.of(bob).status("POST", "query", {"sql": denied}) == 403
    assert "there is no topic" in query(other, sql, check=False).stderr
    assert AdminAPI.of(other).status("POST", "query", {"sql": sql}) == 404
    cluster.allow("acme/bob", "--operation", "read", "--topic", name)
    assert rows(bob, sql) == AdminAPI.of(bob).post("query", {"sql": sql})["rows"] == [["secret"]]


@pytest.mark.long
def test_a_query_cannot_write_a_file(acme, tmp_path):
    for sql in (f"ATTACH '{tmp_path}/a.db' AS a", f"VACUUM INTO '{tmp_path}/b.db'"):
        done = query(acme, sql, check=False)
        assert done.returncode == 64 and "only SELECT" in done.stderr
        assert AdminAPI.of(acme).status("POST", "query", {"sql": sql}) == 400
    assert not list(tmp_path.iterdir())


def test_a_query_stops_on_ctrl_c_and_on_a_closed_pipe(acme):
    with started(acme, ENDLESS + "SELECT i FROM n") as process:
        process.stdout.readline()
        process.send_signal(signal.SIGINT)
        assert process.stdout.read().endswith(b"}\n")
        assert (process.wait(), process.stderr.read()) == (130, b"")
    with started(acme, ENDLESS + "SELECT i FROM n") as process:
        process.stdout.readline()
        process.stdout.close()
        assert (process.wait(), process.stderr.read()) == (0, b"")


def test_the_route_limits_rows_and_memory(acme):
    api = AdminAPI.of(acme)
    result = api.post("query", {"sql": ENDLESS + "SELECT i, i << 60, x'ff', NULL FROM n"})
    assert result["truncated"] and len(result["rows"]) == 1000
    assert result["rows"][0] == [1, str(1 << 60), {"base64": "/w=="}, None]
    with pytest.raises(APIError, match=r"413 .*MiB of memory"):
        api.post("query", {"sql": ENDLESS + "SELECT hex(zeroblob(100000)) || i FROM n ORDER BY 1"})


def test_the_manual_and_the_console(acme):
    for step in steps((ROOT / "docs/services/queries.md").read_text()):
        connection = {role: acme.connection_flags(role) for role in ("kafka", "etcd")} | {
            "query": flags(acme)
        }
        kind = step.command.split()[1]
        words = connection["query" if kind == "query" else "etcd" if kind == "kv" else "kafka"]
        command = step.command.replace("martlet", '"$0"', 1).replace(" > ", ' "$@" > ')
        command += "" if '"$@"' in command else ' "$@"'
        done = run("bash", "-c", command, acme.cluster.binary, *words, env=acme.env, cwd=acme.folder)
        assert not step.output or step.matches(done.stdout), f"{step.command}:\n{done.stdout}"
    with chromium() as browser, Console(browser, console_url(acme.cluster.running[0])) as console:
        console.page.goto(f"{console.url}/#/query")
        console.log_in(acme)
        editor = console.page.get_by_label("SQL")
        editor.fill(f"SELECT count(*), '{MARKUP}' FROM orders")
        console.click("Run")
        expect(console.rows("Result").locator("td")).to_have_text(["3", MARKUP])
        assert not console.accessibility_violations()
        editor.fill("SELECT nothing_here FROM orders")
        editor.press("Control+Enter")
        expect(console.main.get_by_role("alert")).to_contain_text("No such column")
