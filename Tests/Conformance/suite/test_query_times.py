"""Questions about times get DuckDB's rows, or an error that shows the right form."""

import io
import itertools
import json
import random
import re
import sqlite3
import struct
from datetime import UTC, datetime, timedelta, timezone

import duckdb
import fastavro
import pytest
from confluent_kafka import Producer

from harness import create_topic, produce, run
from harness.admin import AdminAPI, APIError

START = datetime(2026, 3, 30, tzinfo=UTC)
ZONES = [UTC, timezone(timedelta(hours=5, minutes=30)), timezone(timedelta(hours=-8))]
TYPES = {
    "placed": {"type": "long", "logicalType": "timestamp-millis"},
    "paid": {"type": "long", "logicalType": "timestamp-micros"},
    "due": {"type": "int", "logicalType": "date"},
    "sent": "string",
}
SCHEMA = {"type": "record", "name": "Order", "fields": [{"name": n, "type": t} for n, t in TYPES.items()]}

# A pair is Martlet's and DuckDB's way to write the same thing.
SUBJECTS = ["time", *((f"value ->> '{name}'", f"{name}::TIMESTAMP") for name in TYPES)]
SUBJECTS += [("json_extract(value, '$.sent')", "sent"), ("coalesce(value ->> 'paid', time)", "paid")]
SUBJECTS += [("datetime(timestamp / 1000, 'unixepoch')", "time")]
BOUNDS = ["'2026-03-31'", "'2026-03-31 09:00'", "'2026-03-31T09:00:00'", "'2026-03-31T09:00:00.000Z'"]
BOUNDS += [
    (text, "'2026-03-31 22:00'")
    for text in ("'2026-04-01T03:30+05:30'", "'20260331T220000Z'", "datetime('2026-04-01', '-2 hours')")
]
BOUNDS += ["time", ("value ->> 'sent'", "sent"), "(SELECT max(time) FROM orders WHERE key || '' < '3')"]
FILTERS = [
    "SELECT key FROM orders WHERE {x} {op} {y}",
    "SELECT key FROM orders WHERE NOT {y} {op} {x} OR key = '1'",
    "SELECT key FROM orders WHERE {x} BETWEEN {y} AND '2026-04-01T12:00:00Z'",
    "SELECT key FROM orders WHERE {x} IN ({y}, '2026-04-01T00:00:00Z')",
    "SELECT count(*) FILTER (WHERE {x} {op} {y}) FROM orders",
    "SELECT key, CASE {x} WHEN {y} THEN 1 ELSE 0 END FROM orders",
    "WITH o AS MATERIALIZED (SELECT *, {x} AS t FROM orders) SELECT key FROM o WHERE t {op} {y}",
    "SELECT key FROM orders GROUP BY key, time, {fields} HAVING max({x}) {op} {y}",
    "SELECT key FROM orders GROUP BY key, time, {fields} HAVING max({x}) NOT IN ({y}, '2026-04-01', time)",
]
PAIRINGS = [
    "SELECT key FROM orders WHERE {x} IN (SELECT {y} FROM orders)",
    "SELECT (SELECT min({x}) FROM orders WHERE key = '8') {op} (SELECT max({y}) FROM orders WHERE key = '7')",
    "WITH a AS MATERIALIZED (SELECT key, max({x}) t FROM orders GROUP BY 1), "
    "b AS MATERIALIZED (SELECT key, CASE WHEN true THEN {y} END t FROM orders) "
    "SELECT key FROM a JOIN b USING (key) WHERE a.t {op} b.t",
    "WITH a AS MATERIALIZED (SELECT key, lag({x}) OVER (ORDER BY time) t, {y} u FROM orders) "
    "SELECT key FROM a WHERE t {op} u",
    "SELECT key FROM orders WHERE (key, {x}) IN (SELECT key, {y} FROM orders)",
    "SELECT count(*) FROM (SELECT {x} FROM orders UNION SELECT {y} FROM orders)",
    "WITH a AS MATERIALIZED (SELECT {x} t FROM orders), b AS MATERIALIZED (SELECT {y} t FROM orders) "
    "SELECT count(*) FROM a JOIN b ON a.t = b.t",
]
MEASURES = [
    "rank() OVER (ORDER BY {x})",
    "strftime('%Y-%m-%d %H:00', {x})",
    "strftime('%H', {x}) = '09'",
    "strftime('%Y-%m', {x}) = '2026-03'",
    ("date({x})", "{x}::DATE::TEXT"),
    ("date({x}) = '2026-03-31T00:00Z'", "{x}::DATE = '2026-03-31'"),
    ("date({x}, '-1 month')", "({x} - INTERVAL 1 MONTH)::DATE::TEXT"),
    ("date({x}, 'start of month')", "date_trunc('month', {x})::DATE::TEXT"),
    ("CAST(strftime('%H', {x}) AS INTEGER) BETWEEN 9 AND 17", "hour({x}) BETWEEN 9 AND 17"),
    ("strftime('%w', {x}) IN ('1', '3')", "dayofweek({x}) IN (1, 3)"),
    ("timestamp / 1000 > strftime('%s', {x})", "time > {x}"),
    ("time({x}) <= '09:00'", "date_trunc('second', {x})::TIME <= '09:00'"),
    ("unixepoch({x}) - unixepoch(time)", "date_diff('second', time, {x})"),
    ("unixepoch(min({x}) OVER ())", "floor(epoch(min({x}) OVER ()))"),
    ("CAST(time({x}) AS INT)", "hour({x})"),
    "strftime('%M:%S', {x}) < '45:00'",
    ("({x}, key || '') > ('2026-03-31T09:00Z', '4')", "({x}, key) > (TIMESTAMP '2026-03-31 09:00', '4')"),
    "count(*) OVER (ORDER BY {x} RANGE UNBOUNDED PRECEDING)",
    ("{x} > datetime('now', '-500 years')", "true"),
]
MISTAKES = [f"CAST({{x}} AS {kind})" for kind in ("DATE", "TIMESTAMP", "TIME", "BIGINT", "STRING")]
MISTAKES += [f"date({{x}}, '{text}')" for text in ("-1 week", "start of week", "1 day ago", "unixepoch")]
MISTAKES += [
    f"{{x}} {op} {bound}"
    for op in ("=", ">=")
    for bound in (
        *("'2026-02-30'", "'2026-3-31'", "'03/31/2026'", "'March 31, 2026'", "'yesterday'", "'09:00'"),
        *("20260331", "1774915200000", "timestamp", "unixepoch('now')", "current_date - 7"),
        *("date('2026-02-30')", "date(timestamp)", "datetime(timestamp, 'unixepoch')", "date('2026')"),
        *("now() - INTERVAL 1 DAY", "DATE '2026-03-31'"),
    )
]
MISTAKES += ["{x} - time > 60", "date({x}) + 1", "(SELECT avg({x}) FROM orders)", "time({x}) > '9:00'"]
MISTAKES += ["date_trunc('day', {x})", "year({x})", "extract(hour FROM {x})", "({x})::date", "time({x}) > 9"]
MISTAKES += ["strftime({x}, '%H')", "strftime('YYYY', {x})", "strftime('%B', {x})"]
MISTAKES += ["(SELECT h >= 22 FROM (SELECT strftime('%H', {x}) h))", "strftime('%Y%m', {x}) = 202603"]
MISTAKES += ["date({x}) IN ('2026-03-31', '2026-04-31')", "{x} = '2026-03'", "{x} > '2026-3'"]
MISTAKES += ["{x} < '2026-13'", "{x} > '2026-04-1'", "iif(offset, {x}, NULL) > '2026-4-1'"]
MISTAKES += ["json_array({x}) -> 0 > '2026-04-01'", "unixepoch({x}) > 'yesterday'", "time({x}) >= '9'"]
MISTAKES += ["strftime('%H', {x}) >= 22", "strftime('%w', {x}) IN (1, 3, 5)", "strftime('%m', {x}) = '3'"]
MISTAKES += ["CASE strftime('%m', {x}) WHEN 3 THEN 1 END", "timestamp > unixepoch({x})", "{x} > 2026-03-31"]
MISTAKES += ["(SELECT max({x}) - min({x}) FROM orders GROUP BY date({x}))", "substr(time, 12, 2) > 9"]
MISTAKES += ["(SELECT count(*) OVER (ORDER BY {x} DESC RANGE 3600 PRECEDING) FROM orders)"]
MISTAKES += ["iif(offset % 2, {x}, offset) = 4", "coalesce({x}, 0) != 0", "max({x}, 'n/a')"]
MISTAKES += ["(SELECT max(v) FROM (SELECT {x} v FROM orders UNION ALL SELECT offset FROM orders))"]
MISTAKES += ["(SELECT {x} FROM orders UNION SELECT 'none' ORDER BY 1)"]

RIGHT = [
    f"SELECT key, {column} FROM orders"
    for column in (
        *("coalesce({x}, '') != ''", "{x} NOT IN ('', 'n/a', '0000-00-00')", "{x} < '9999-99-99'"),
        *("{x} >= '2026-04'", "{x} > '2026'", "date({x}) <= '2026-03-31~'", "substr(time, 1, 4) + 1"),
        *("substr({x}, 1, 7) = '2026-03'", "substr({x}, 12, 2) >= '22'", "strftime('%H', {x}) + 0 > 9"),
        *("strftime('%s', {x}) - strftime('%s', time)", "timestamp > strftime('%s', {x}) * 1000"),
        *("julianday({x}) - julianday('2026-03-30') > 1", "strftime('%Y-%W', {x}) < '2026-45'"),
        *("strftime('%d/%m/%Y', {x}) = '31/03/2026'", "strftime('%Y%m%d', {x}) >= '202604'"),
        *("date({x}, 'weekday 0', '-6 days')", "date({x}, 'start of month', '+1 month', '-1 day')"),
        *("time(offset * 60, 'unixepoch')", "time(offset / 100.0)", "datetime(julianday({x}))"),
        *("coalesce(date(key || '/1'), 'none')", "date(key || '-1') IS key", "length({x}) > 5"),
        *("iif(typeof(value ->> '$.paid') = 'integer', value ->> '$.paid' > 5, 0)", "{x} || 'x'"),
        "CASE WHEN offset < 0 THEN date(value ->> '$.due' / 1000, 'unixepoch') ELSE value ->> '$.due' END",
        "lag({x}, 1, '') OVER (ORDER BY offset) = ''",
        *("unixepoch({x}) - unixepoch(lag({x}) OVER (ORDER BY {x})) > 3600", "ntile(4) OVER (ORDER BY {x})"),
        "sum(offset) OVER (ORDER BY unixepoch({x}) RANGE 7200 PRECEDING) > 9",
        *("min({x}) OVER (ORDER BY offset ROWS 2 PRECEDING)", "json_array({x}, json_extract(value, '$'))"),
        *("lower(json_array('A') ->> '$[0]') = 'A' COLLATE NOCASE", "key = '2026-03-30'"),
        *("date({x} || ' ')", "strftime('%f', '2026-03-30 09:00:01.1236')", "'2026-03-30' = 'today'"),
        *("date(iif(offset, {x}, 'n/a'))", "offset IN (1, 2, 3)", "(key, offset) IN (('1', 1), ('2', 3))"),
        *("(key, offset) = (SELECT key, offset FROM orders)", "nth_value({x}, 2) OVER (ORDER BY offset)"),
    )
]
RIGHT += [
    "SELECT date({x}) d, count(*), sum(offset) FROM orders GROUP BY d HAVING count(*) > 5 ORDER BY 3 DESC",
    "SELECT key, max({x}), avg(timestamp) > 5 FROM orders",
    "WITH RECURSIVE date(d) AS (SELECT '2026-03-29' UNION SELECT date(d, '+1 day') FROM date "
    "WHERE d < '2026-04-03') SELECT d, count(key) FROM date LEFT JOIN orders ON date({x}) = d GROUP BY d",
    "SELECT count(*) '2026-03-30', sum({x} >= '2026-04-01') AS '2026-04-01' FROM orders",
    "SELECT {x} FROM orders UNION SELECT '9999-12-31' ORDER BY {x};",
    "SELECT DISTINCT date({x}), offset % 2 FROM orders ORDER BY 2, 1 LIMIT 3",
]


def orders():
    for hour in range(72):
        time = START + timedelta(hours=hour)
        paid = time + timedelta(microseconds=hour % 3 * 250)
        sent = (START + timedelta(hours=hour * 5 % 72)).astimezone(ZONES[hour % 3])
        yield str(hour), time, time - timedelta(minutes=hour % 2 * 30), paid, time.date(), sent


@pytest.fixture(scope="module")
def query(make_module_cluster):
    cluster = make_module_cluster(1, flags=["--admin-api", "anonymous"])
    api, headers = AdminAPI(f"http://{cluster.nodes[0].http}"), {"Content-Type": "application/json"}
    body = json.dumps({"schema": json.dumps(SCHEMA)})
    _, _, reply = api.send("POST", "/subjects/orders-value/versions", body, headers)
    header = struct.pack(">bi", 0, json.loads(reply)["id"])
    create_topic(cluster, "orders", partitions=1, config={"retention.ms": "-1"})
    producer = Producer(cluster.kafka_config({"enable.idempotence": True}))
    for key, time, *fields, sent in orders():
        out = io.BytesIO()
        fastavro.schemaless_writer(out, SCHEMA, dict(zip(TYPES, [*fields, sent.isoformat()], strict=True)))
        producer.produce("orders", header + out.getvalue(), key, timestamp=int(time.timestamp()) * 1000)
    assert producer.flush(120) == 0

    def rows(sql):
        try:
            return api.post("query", {"sql": sql})["rows"]
        except APIError as error:
            error.add_note(sql)
            raise

    return rows


def spell(dialect, template, **parts):
    def own(text):
        return text if isinstance(text, str) else text[dialect]

    return own(template).format(**{name: own(part) for name, part in parts.items()})


def test_times_of_any_format_compare_as_instants_and_keep_their_text(query):
    for condition, count in {
        "value ->> 'placed' >= datetime('2026-04-02', '-2 hours')": 2,
        "value ->> 'placed' BETWEEN '2026-03-30 10:00:00' AND '2026-03-30 18:00:00'": 9,
        "value ->> 'placed' NOT IN ('', 'n/a') AND date(key || 'x') IS NULL": 72,
        "time < '2026-03-30T05:00+02:00'": 3,
        "time LIKE '2026-03-3%'": 48,
        "date(iif(offset, time, 'n/a')) = '2026-03-30'": 23,
        "time = '2026-03-30' COLLATE BINARY": 0,
        "strftime('%H', time) >= '22'": 6,
    }.items():
        assert query(f"SELECT count(*) FROM orders WHERE {condition}") == [[count]], condition
    assert query(
        "SELECT time, value ->> 'placed', datetime(time), strftime('%H', time) FROM orders LIMIT 1"
    ) == [["2026-03-30 00:00:00.000", "2026-03-30T00:00:00.000Z", "2026-03-30 00:00:00", "00"]]
    pivot = "SELECT sum(value ->> 'placed' >= datetime('2026-04-01 22:00')) AS '2026-04-01' FROM orders"
    assert query(pivot) == [[2]]
    for mistake, form in ("CAST(time AS DATE)", r"date\(time\)"), ("date(time, '-1 week')", "-7 days"):
        with pytest.raises(APIError, match=form):
            query(f"SELECT count(DISTINCT {mistake}) FROM orders")


def test_queries_that_are_right_in_plain_sqlite_keep_their_rows(query):
    table = (
        "(SELECT '2026-03-30' start, '2026-03-31' end, '' blank, '1001-01' sku, '05:30' lap, '5' timestamp)"
    )
    for columns in (
        "CASE WHEN end > start THEN o.end END > start, CASE end WHEN start THEN NULL END",
        "date(blank), date('0000-00-00'), start NOT IN ('0000-00-00', '0'), start > blank",
        "sku = '1001-A1', sku < 'A', lap = '45:30', CAST(lap AS INT), timestamp = '5'",
        "json_array(nullif('[[1]]' -> 0, 'null'))",
        "start, " + "round(1 + " * 14 + "1" + ")" * 14,
    ):
        sql = f"SELECT {columns} FROM {table} o"
        assert query(sql) == [list(row) for row in sqlite3.connect(":memory:").execute(sql)], sql


@pytest.mark.long
def test_queries_that_were_right_match_plain_sqlite(query):
    """Each is right in plain SQLite, although it looks like a mistake."""
    peer = sqlite3.connect(":memory:")
    peer.execute("PRAGMA case_sensitive_like = ON")
    peer.execute("CREATE TABLE orders(offset INTEGER, time TEXT, timestamp INTEGER, key TEXT, value TEXT)")
    rows = query("SELECT offset, time, timestamp, key, value FROM orders")
    peer.executemany("INSERT INTO orders VALUES (?, ?, ?, ?, ?)", rows)
    for template, x in itertools.product(RIGHT, ["time", "value ->> '$.placed'"]):
        sql = template.format(x=x)
        assert sorted(query(sql), key=repr) == sorted(map(list, peer.execute(sql)), key=repr), sql


@pytest.mark.parametrize("flags", [[], pytest.param(["--admin-api", "off"], marks=pytest.mark.long)])
def test_binary_keys_need_no_registry(make_cluster, flags):
    cluster = make_cluster(1, flags=flags)
    create_topic(cluster, "t", partitions=1)
    numbers = [7, 20_000_000, 1 << 40]
    produce(cluster, "t", [(struct.pack(">q", number), b"{}") for number in numbers])
    result = run(cluster.binary, "query", "SELECT hex(key) FROM t", "--endpoints", cluster.bootstrap)
    assert result.stdout.split()[1:] == [f"{number:016X}" for number in numbers]
    assert "stayed as bytes" in result.stderr


@pytest.mark.long
def test_generated_time_questions_match_duckdb(query):
    peer = duckdb.connect(config={"autoinstall_known_extensions": False, "threads": 1})
    peer.execute(
        "CREATE TABLE orders(key TEXT, time TIMESTAMP, placed TIMESTAMP, paid TIMESTAMP, "
        "due DATE, sent TIMESTAMP)"
    )
    rows = [
        [
            field.astimezone(UTC).replace(tzinfo=None) if isinstance(field, datetime) else field
            for field in row
        ]
        for row in orders()
    ]
    peer.executemany("INSERT INTO orders VALUES (?, ?, ?, ?, ?, ?)", rows)
    rng = random.Random(1)
    questions = [
        *itertools.product(FILTERS, SUBJECTS, BOUNDS),
        *itertools.product(PAIRINGS, SUBJECTS, SUBJECTS),
    ]
    for measure, x in itertools.product(MEASURES, SUBJECTS):
        questions.append(("SELECT key, {x} FROM orders", [spell(d, measure, x=x) for d in (0, 1)], ""))
    for template, x, y in questions:
        op = rng.choice(["=", "<>", "<", "<=", ">", ">="])
        own, peers = (
            spell(dialect, template, x=x, y=y, op=op, fields=("value", "sent")) for dialect in (0, 1)
        )
        assert sorted(query(own)) == sorted(map(list, peer.execute(peers).fetchall())), own


@pytest.mark.long
def test_generated_mistakes_show_the_right_form(query):
    for mistake, x in itertools.product(MISTAKES, SUBJECTS):
        sql = f"SELECT count(*) FROM orders WHERE length({spell(0, mistake, x=x)})"
        with pytest.raises(APIError) as caught:
            pytest.fail(f"{sql}: {query(sql)}")
        assert re.search(r"(write|as in).*time\(", str(caught.value)), sql


def expression(rng, depth):
    """Has few parentheses, so that precedence and affinity decide its value."""
    if depth == 0 or rng.random() < 0.2:
        return rng.choice(
            [
                "n",
                "s",
                "o.s",
                '"c"',
                "j",
                "key",
                "json_array(s) ->> 0",
                "0",
                "2",
                "1.5e+0",
                ".5",
                "'2'",
                "'a'",
                "x'32'",
                "NULL",
                "TRUE",
            ]
        )
    forms = [f"@ {op} @" for op in ("=", "<>", "<", ">=", "IS", "IS NOT", "+", "-", "*", "&", "AND", "OR")]
    forms += ["(@)", "NOT @", "- @", "+@", "@ NOT NULL", "@ ISNULL", "@ COLLATE NOCASE", "@ NOT LIKE 'b%'"]
    forms += ["@ NOT BETWEEN (@) AND @", "@ IN (@, @)", "@ IN ()", "@ NOT IN (SELECT @ FROM o)", "(SELECT @)"]
    forms += ["(@, @) < (@, @)", "(@, @) IN (SELECT s, n FROM o)", "CASE @ WHEN @ THEN @ ELSE @ END"]
    forms += ["CAST(@ AS TEXT)", "CAST(@ AS INT)", "max(@, @)", "nullif(@, @)", "abs(@)", "@ || 'b'"]
    return re.sub("@", lambda _: expression(rng, depth - 1), rng.choice(forms))


@pytest.mark.long
def test_expressions_without_times_match_plain_sqlite_or_mix_types(query):
    rng, peer, answered = random.Random(1), sqlite3.connect(":memory:"), 0
    table = (
        "WITH o AS (SELECT CAST(column1 AS INT) n, CAST(column1 AS TEXT) s, column1 COLLATE_ c, column1 key, "
        "json_array(column1) ->> 0 j FROM (VALUES (2), ('2'), ('A'), (10), (NULL))) "
    )
    for _ in range(1600):
        sql = table.replace("COLLATE_", rng.choice(["", "COLLATE NOCASE"])) + "SELECT 1"
        sql += f", quote({expression(rng, 3)}) FROM o"
        try:
            expected = [list(row) for row in peer.execute(sql)]
        except sqlite3.OperationalError as error:
            # Precedence can pair a row with a single value.
            assert re.search("row value|sub-select", str(error)), sql
            continue
        try:
            assert query(sql) == expected, sql
            answered += 1
        except APIError as error:
            assert re.search("(compared with|used as).* a number", str(error)), sql
    assert answered > 500
