"""Generated queries give the same answers as DuckDB, and the JSON functions the same as SQLite's own."""

import json
import random
import re
import sqlite3
import struct

import duckdb
import pytest
from confluent_kafka import Producer

from harness import create_topic, produce
from harness.admin import AdminAPI, APIError, with_admin_api

NOON = 1_767_268_800_000
NUMBERS = ["n", "größe", "km/h", "a.b", "🐦", "two words"]
TEXTS = ["s", "città"]
WORDS = ["", "a", "A", "é", "a/b", 'say "x"', "back\\slash", "🐦", "10", "9"]
TIMES = ["2026-01-01", "2026-01-01 12:01", "2026-01-01 12:00:30", "2026-01-01 12:00:10.5"]


@pytest.fixture(scope="module")
def account(make_module_cluster):
    return with_admin_api(make_module_cluster(1, secured=True, start=False)).root


@pytest.fixture(scope="module")
def query(account):
    api = AdminAPI.of(account)
    return lambda sql: api.post("query", {"sql": sql})


def document(rng):
    fields = {name: rng.choice([None, rng.randint(-9, 9), 1 << 40]) for name in rng.sample(NUMBERS, 4)}
    fields |= {name: rng.choice(WORDS) for name in TEXTS if rng.random() < 0.8}
    fields["lïst"] = [{"n": rng.randint(0, 5)} for _ in range(rng.randint(0, 3))]
    text = json.dumps(fields, ensure_ascii=rng.random() < 0.5, indent=rng.choice([None, 1]))
    return text.replace("/", "\\/") if rng.random() < 0.5 else text


def number(rng):
    fields = [f"CAST(value ->> '{name}' AS BIGINT)" for name in [*NUMBERS, "$.lïst[0].n", "$.lïst[#-1].n"]]
    return rng.choice([*fields, '"offset"', "json_array_length(value, '$.lïst')"])


def text(rng):
    return rng.choice(["key", *(f"(value ->> '{name}')" for name in TEXTS)])


def condition(rng, depth=2):
    if depth and rng.random() < 0.6:
        joiner = rng.choice([" AND ", " OR ", " AND NOT "])
        return f"({condition(rng, depth - 1)}{joiner}{condition(rng, depth - 1)})"
    comparison = rng.choice(["=", "<>", "<", "<=", ">", ">="])
    return rng.choice(
        [
            f"{number(rng)} {comparison} {rng.randint(0, 9)}",
            f"{text(rng)} {comparison} '{rng.choice(WORDS)}'",
            f"time {comparison} '{rng.choice(TIMES)}'",
            f"time BETWEEN '{rng.choice(TIMES)}' AND '{rng.choice(TIMES)}'",
            f"{number(rng)} IS NULL",
            f"{text(rng)} LIKE 'a%'",
        ]
    )


def statement(rng):
    total = f"{rng.choice(['sum', 'min', 'max', 'count'])}({number(rng)})"
    rows = f"FROM t WHERE {condition(rng)}"
    return rng.choice(
        [
            f"SELECT {text(rng)}, {number(rng)} {rows}",
            f"SELECT {text(rng)}, {total} {rows} GROUP BY 1",
            f"SELECT count(DISTINCT {text(rng)}), {total} FILTER (WHERE {condition(rng)}) {rows}",
            f"SELECT sum(CAST(e.value ->> 'n' AS INT)) FROM (SELECT value v {rows}), "
            "json_each(v, '$.lïst') e",
        ]
    )


def join(rng):
    def side(table, operand):
        return re.sub(r'value|key|"offset"', rf"{table}.\g<0>", operand(rng))

    operands = rng.choices([number, text], k=rng.randint(1, 2))
    on = rng.choice([" AND ", " OR "]).join(f"{side('a', each)} = {side('b', each)}" for each in operands)
    totals = 'SELECT count(*), sum(a."offset" * b."offset"), count(b.key) FROM t a'
    return rng.choice(
        [
            f"{totals} {rng.choice(['', 'LEFT', 'RIGHT', 'FULL'])} JOIN t b ON {on}",
            f'SELECT "offset" FROM t a WHERE NOT EXISTS (SELECT 1 FROM t b WHERE {on})',
            f'SELECT (SELECT max(b."offset") FROM t b WHERE ({on}) AND b."offset" < a."offset") FROM t a',
            f"SELECT count(*) FROM (SELECT {text(rng)} x FROM t) NATURAL JOIN (SELECT key x FROM t)",
        ]
    )


def test_generated_queries_match_duckdb(account, query):
    rng = random.Random(1)
    rows = [(offset, NOON + offset * 1500, rng.choice(WORDS), document(rng)) for offset in range(60)]
    create_topic(account, "t", partitions=1, config={"retention.ms": "-1"})
    producer = Producer(account.kafka_config({"enable.idempotence": True}))
    for _, timestamp, key, value in rows:
        producer.produce("t", value, key, timestamp=timestamp)
    assert producer.flush(120) == 0
    peer = duckdb.connect(config={"autoinstall_known_extensions": False, "threads": 1})
    peer.execute('CREATE TABLE t("offset" BIGINT, time TIMESTAMP, key TEXT, value JSON)')
    peer.executemany("INSERT INTO t VALUES (?, epoch_ms(?::BIGINT), ?, ?)", rows)
    for sql in [statement(rng) for _ in range(150)] + [join(rng) for _ in range(60)]:
        expected = [list(row) for row in peer.execute(sql).fetchall()]
        assert sorted(query(sql)["rows"], key=repr) == sorted(expected, key=repr), sql


def test_json_functions_match_sqlite_where_its_versions_agree(query):
    peer = sqlite3.connect(":memory:")
    doc = """'{"a":[1,2.5,{"b":null}],"c":"x","d":true,"e f":{}}'"""
    calls = [f"{name}(D, P)" for name in ("json_extract", "json_type", "json_array_length", "json_remove")]
    calls += [f"json_{name}(D, P, json('[1]'), '$.z', '[1]')" for name in ("set", "insert", "replace")]
    calls += ["json_extract(D, P, '$.c')", "json_array(D -> P, D ->> P, json_extract(D, P))"]
    calls += ["(SELECT json_group_array(json_array(key, value, type, atom)) FROM json_each(D, P))"]
    paths = ["a", "a[1]", "a[#-1]", "a[#]", "a[9]", "a[2].b", "c", "c.x", "d", '"e f"', "q[0].r"]
    sqls = ["SELECT " + ", ".join(calls).replace("P", f"'$.{path}'").replace("D", doc) for path in paths]
    sqls += [
        f"SELECT key, value, type, atom, fullkey, path FROM json_tree({doc})",
        f"""SELECT json_patch({doc}, '{{"a":null,"c":{{"x":null,"y":1}}}}'), json(' [ 1 ] '), json(NULL)""",
    ]
    for sql in sqls:
        assert query(sql)["rows"] == [list(row) for row in peer.execute(sql)], sql


def test_json_that_sqlite_gets_wrong(query):
    answers = {
        r"""'{"a":"x\u0000y"}' ->> 'a'""": "x\0y",
        r"""'{"a\"b":1}' ->> '$."a\"b"'""": 1,
        r"""json_remove('{"\u00e9":1}', '$.é')""": "{}",
        """'{"0":1}' ->> '0'""": 1,
        """'{"a":{"b":2}}' ->> 'a.b'""": 2,
        "'[1,2]' ->> -1": 2,
        "'[1,2]' ->> round(0.9)": 2,
        "json_valid('{a:1}')": 0,
        "'[18446744073709551615]' -> 0": "18446744073709551615",
    }
    assert query("SELECT " + ", ".join(answers))["rows"] == [list(answers.values())]
    for sql in ("'[9223372036854775808]' ->> 0", "value FROM json_each('[18446744073709551615]')"):
        with pytest.raises(APIError, match="does not fit"):
            query("SELECT " + sql)


def test_an_edit_counts_the_values_of_all_its_arguments(query):
    array = "'[' || replace(hex(zeroblob(270000)), '00', '0,') || '0]'"
    with pytest.raises(APIError, match="MiB of memory"):
        query(f"SELECT length(json_set(v, '$[0]', json(v))) FROM (SELECT {array} v)")


def test_string_keys_have_no_quotes_and_unknown_schemas_are_reported(account, query):
    body, headers = json.dumps({"schema": '"string"'}), {"Content-Type": "application/json"}
    _, _, reply = AdminAPI.of(account).send("POST", "/subjects/u-key/versions", body, headers)
    key = struct.pack(">bi", 0, json.loads(reply)["id"]) + b"\x04ab"
    create_topic(account, "u", partitions=1)
    produce(account, "u", [(key, b"\0\0\0\0\x63\x02a"), (struct.pack(">q", NOON), b"{}")])
    assert query("SELECT hex(key) FROM u")["rows"] == [["6162"], [f"{NOON:016X}"]]
    assert query("SELECT count(*) FROM u WHERE json_valid(value)")["undecoded_values"] == 1
    with pytest.raises(APIError, match="names schema 99"):
        query("SELECT value ->> 'a' FROM u")


def test_expressions_of_times_compare_correctly_or_fail(account, query):
    create_topic(account, "w", partitions=1, config={"retention.ms": "-1"})
    producer = Producer(account.kafka_config({"enable.idempotence": True}))
    producer.produce("w", '{"at":"2026-01-01T09:00:00Z","ms":1}', timestamp=NOON)
    assert producer.flush(120) == 0
    for true in (
        "max(w.time) = '2026-01-01 12:00:00' FROM w",
        "date(time) >= datetime('2026-01-01') FROM w",
        "date(time) >= '2026-01-01T00:00:00Z' FROM w",
        "datetime(time) > value ->> 'at' AND date(time) < value ->> 'at' FROM w",
        "max(time(time)) = '12:00:00' FROM w",
        "value ->> 'ms' < timestamp AND timestamp > unixepoch('2026-01-01') * 1000 FROM w",
        "timestamp > '2026-01-01' FROM (SELECT time timestamp FROM w)",
        "timestamp = '2026-01-01' FROM (SELECT date(timestamp / 1000, 'unixepoch') timestamp FROM w)",
        "t = '2026-01-01 12:00' FROM (SELECT max(time) AS t FROM w)",
        "time > 5 FROM (SELECT timestamp time FROM w)",
        "(" * 90 + "time" + ")" * 90 + " > '2' FROM w WHERE time > '' AND time >= '2026'",
        "timestamp / 1000 > strftime('%s', '2026-01-01') FROM w",
        "'2025-01-01' < time = 1 AND +time > '2025-01-01' AND coalesce(time, '') != '' FROM w",
        "time > '[\"2025-01-01\"]' ->> -1 AND time IS NOT NULL FROM w",
        "count(*) FROM w a JOIN w b ON a.timestamp > b.value->>'ms' LEFT JOIN w c USING (key);",
        "DISTINCT value->>'ms' < timestamp late FROM w ORDER BY timestamp > value->>'ms' DESC NULLS LAST",
        "max(time) OVER (PARTITION BY key) IN ('2026-01-01 12:00', '2027') FROM w",
        "(max(time), 1) = ('2026-01-01 12:00', 1) FROM w",
        "count(*) FROM w WHERE (time, offset) > ('2026-01-01 12:00', -1)",
        "(timestamp, time) BETWEEN (value->>'ms', '') AND (SELECT max(timestamp), max(time) t FROM w) FROM w",
        "(time, 1) IN (VALUES ('2025', 1), ('2026-01-01 12:00', 1)) AND time NOT IN (VALUES ('')) FROM w",
        "'2026-01-01 12:00' IN (SELECT DISTINCT max(time) AS t FROM w)",
        "'2026-01-01 12:00' IN (time, '') AND ('2026-01-01 12:00', 1) IN ((time, 1), ('', 2)) FROM w",
    ):
        assert query("SELECT " + true)["rows"] == [[1]], true
    for mixed in (
        "timestamp > datetime('now', '-1 hour')",
        "'2025-01' <= max(w.timestamp)",
        "(timestamp) NOT BETWEEN '2025-01-01' AND '2027-01-01'",
        "timestamp > value ->> 'at'",
        "max(time) > value ->> 'ms'",
        "max(time) > unixepoch() - 60",
        "time < timestamp",
        "(timestamp, offset) > ('2026-01-01', 0)",
        "((0, time)) > (0, value ->> 'ms')",
        "(timestamp, 0) BETWEEN (0, 0) AND ('2027-01-01', 0)",
        "(timestamp, 0) IN (VALUES (1, 0), ('2026-01-01', 0))",
        "(time, 0) = (SELECT timestamp, 0 FROM w)",
        "(timestamp, 0) IN (SELECT value ->> 'at', 0 FROM w)",
        "timestamp IN (SELECT value ->> 'at' FROM w)",
        "CASE (timestamp, 0) WHEN ('2026-01-01', 0) THEN 1 END",
        "(WITH c(since) AS (VALUES ('2026-01-01')) SELECT timestamp > since FROM c)",
        "[timestamp] / 1000 > '2026-01-01'",
        "timestamp > '2026-' || '01-01'",
        "timestamp BETWEEN 0 AND strftime('%Y-%m-%d')",
        "coalesce(timestamp, 0) IN (1, '2026-01-01')",
        "CASE WHEN 1 THEN CAST(timestamp AS real) END > current_date",
        "count(*) FILTER (WHERE unixepoch(time) > '2026-01-01')",
        "(SELECT max(timestamp) FROM w) > '2026-01-01'",
        "(SELECT s.ts > '2026-01-01' FROM (SELECT * FROM (SELECT timestamp AS ts FROM w)) s)",
        "(SELECT time > '2026-01-01' FROM (SELECT timestamp time FROM w))",
        "(WITH c(at) AS (SELECT timestamp FROM w) SELECT at > '2026-01-01' FROM c)",
        "(SELECT max(timestamp) last FROM w GROUP BY key HAVING last > '2026-01-01')",
    ):
        with pytest.raises(APIError, match="is compared with"):
            pytest.fail(f"{mixed}: {query(f'SELECT {mixed} FROM w')}")
    unused = "".join(f", c{n + 1} AS (SELECT *, * FROM c{n})" for n in range(60))
    assert query(f"WITH c0 AS (SELECT 1){unused} SELECT count(time) FROM w")["rows"] == [[1]]


def test_damaged_paths_and_statements_get_a_result_or_an_error(account):
    rng, api = random.Random(2), AdminAPI.of(account)
    create_topic(account, "d", partitions=1)
    produce(account, "d", [b'{"a":[1,{"b":"\xff"}],"":[]}'])
    pieces = [*'.[]"\\#-$é', ".a", "[1]", "[#]", "[#-", "9" * 20, "\\u00", "2026-01-01", "T"]
    calls = ["value -> P", "json_set(value, P, 1e999)", "json_remove(value, P)", "max(time) > substr(P, 2)"]
    calls += ["(SELECT max(path || key) FROM json_tree(d.value, P))"]
    for _ in range(300):
        path = "'$" + "".join(rng.choices(pieces, k=rng.randint(0, 4))) + "'"
        sql = f"SELECT time, {rng.choice(calls).replace('P', path)} FROM d {rng.choice(['', '/*', '--'])}"
        assert api.status("POST", "query", {"sql": sql}) in (200, 400), sql
