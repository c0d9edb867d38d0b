"""Wherever values of different types meet, a query gives the right rows or an error."""

import json
import random
import re
import sqlite3

import pytest

from harness import create_topic, produce, run
from harness.admin import AdminAPI, APIError

FIELDS = {
    "number": [9, 25, 100, 1500.5],
    "digits": ["9", "25", "100", "1500.5"],
    "mixed": [9, "25", 100, "1500.5"],
    "gaps": ["9", "", "100", "n/a"],
    "sparse": [9, "n/a", 100, None],
    "times": ["2026-03-30", 1774915200000, "2026-04-01", None],
    "flag": [True, False, True, False],
    "word": ["ab", "cd", "ab", None],
}
ROWS = [{name: values[index] for name, values in FIELDS.items()} for index in range(4)]

# Each depends on the order of the numbers X, or compares them with other numbers.
COMPARISONS = [
    f"SELECT {expression} FROM t ORDER BY offset"
    for expression in (
        *("X > 100", "100 >= X", "X = 25", "X IS NOT 25", "X BETWEEN 10 AND 200", "X > N", "X < offset * 50"),
        *("X IN (25, 100)", "X NOT IN (1, 25, 100)", "X IN (SELECT N FROM t)", "N IN (SELECT X FROM t)"),
        *("(X, 1) > (25, 0)", "(X, 1) IN (VALUES (25, 1), (9, 1))", "CASE X WHEN 25 THEN 1 END"),
        *("nullif(X, 25)", "max(X, 50)", "min(2000, 3000, X)", "coalesce(X, 0) > 50", "iif(1, X, 0) > 50"),
        *("rank() OVER (ORDER BY X)", "max(X) OVER (ORDER BY offset ROWS 1 PRECEDING)", "(SELECT X) > 50"),
        *("lag(X) OVER (ORDER BY offset) > 20", "first_value(X) OVER (ORDER BY offset) > 20"),
        "sum(offset) OVER (PARTITION BY topic ORDER BY X DESC NULLS LAST ROWS 1 PRECEDING)",
    )
]
COMPARISONS += [
    "SELECT offset FROM t WHERE X > 100",
    "SELECT offset FROM t ORDER BY X",
    "SELECT offset, X FROM t ORDER BY 2 DESC LIMIT 1",
    "SELECT X v, count(*) FROM t GROUP BY v ORDER BY v",
    "SELECT DISTINCT X FROM t ORDER BY 1",
    "SELECT min(X), max(X) FROM t",
    "SELECT offset FROM t GROUP BY 1 HAVING max(X) > 100",
    "SELECT count(*) FROM (SELECT X FROM t UNION SELECT N FROM t)",
    "SELECT count(*) FROM (SELECT X FROM t INTERSECT SELECT N FROM t)",
    "SELECT count(*) FROM (SELECT X FROM t EXCEPT SELECT N FROM t)",
    "SELECT X FROM t UNION ALL SELECT N FROM t ORDER BY 1",
    "SELECT count(DISTINCT iif(offset < 3, X, 25)) FROM t",
    "SELECT count(*) FROM t GROUP BY iif(offset < 3, X, 25)",
    "SELECT count(*) FROM (SELECT X x FROM t) JOIN (SELECT N x FROM t) USING (x)",
    "WITH a AS MATERIALIZED (SELECT X x FROM t), b AS MATERIALIZED (SELECT N x FROM t) "
    "SELECT count(*) FROM a JOIN b USING (x)",
    "WITH RECURSIVE r(x, n) AS (SELECT X, 0 FROM t UNION ALL SELECT x, n + 1 FROM r WHERE n < 1) "
    "SELECT count(*) FROM r WHERE x > 50",
    "SELECT count(*) FROM t, json_each(json_array(t.X)) e WHERE e.value > 50",
]
CALCULATIONS = [
    f"SELECT {expression} FROM t"
    for expression in (
        *("sum(X)", "avg(X)", "total(ALL X)", "sum(X) OVER ()", "X * 2", "-X", "X % 7", "abs(X)"),
        *("round(X)", "CAST(X AS REAL)", "CAST(X AS INTEGER)", "NOT X", "iif(X, 1, 2)", "X & 1"),
    )
]


@pytest.fixture(scope="module")
def cluster(make_module_cluster):
    cluster = make_module_cluster(1, flags=["--admin-api", "anonymous"])
    create_topic(cluster, "t", partitions=1)
    produce(cluster, "t", [(str(row["number"]).encode(), json.dumps(row).encode()) for row in ROWS])
    for row in ROWS:
        cluster.etcd().put(row["digits"].encode(), row["digits"].encode())
    return cluster


@pytest.fixture(scope="module")
def query(cluster):
    api = AdminAPI(f"http://{cluster.nodes[0].http}")
    return lambda sql: api.post("query", {"sql": sql})["rows"]


@pytest.fixture(scope="module")
def peer():
    peer = sqlite3.connect(":memory:")
    peer.execute("CREATE TABLE t(offset INTEGER, topic TEXT, key TEXT, value TEXT)")
    rows = [(offset, str(row["number"]), json.dumps(row)) for offset, row in enumerate(ROWS)]
    peer.executemany("INSERT INTO t VALUES (?, 't', ?, ?)", rows)
    return lambda sql: [list(row) for row in peer.execute(sql)]


def spell(template, x):
    template = re.sub(r"\bN\b", "value ->> '$.number'", template).replace(
        "t.X", x.replace("value", "t.value")
    )
    return re.sub(r"\bX\b", f"({x})", template)


def field(name):
    return f"value ->> '$.{name}'"


def outcome(query, sql):
    try:
        return query(sql)
    except APIError as error:
        return str(error)


def test_numbers_as_text_are_rejected_until_they_are_cast(query, peer):
    for template in COMPARISONS:
        expected = peer(spell(template, field("number")))
        for x in field("number"), f"CAST({field('digits')} AS REAL)", f"{field('mixed')} + 0":
            assert outcome(query, spell(template, x)) == expected, (template, x)
        for x in (
            *map(field, ["digits", "mixed", "gaps", "times"]),
            *("value ->> ('dig' || 'its')", f"trim({field('digits')})"),
        ):
            assert "; write " in outcome(query, spell(template, x)), (template, x)


def test_numerals_in_keys_and_in_computed_text_are_not_sorted_as_text(query):
    calls = ["key", "lower(key)", "upper(value ->> 'digits')", "rtrim(ltrim(key))"]
    for x in *calls, "replace('$' || key, '$', '')", "substr('id-' || key, 4)":
        for sql in f"SELECT max({x}) FROM t", f"SELECT offset FROM t ORDER BY {x}":
            assert "numbers are stored as text" in outcome(query, sql), sql
        assert query(f"SELECT max(CAST({x} AS REAL)), max(CAST({x} AS TEXT)) FROM t") == [[1500.5, "9"]]
    for sql in "SELECT max(key) FROM keys", "SELECT key FROM keys ORDER BY key":
        assert "numbers are stored as text" in outcome(query, sql), sql
    assert query("SELECT max(trim('#' || key)), max(substr(key, 1, 1)) FROM t") == [["#9", "9"]]


def test_formatted_numbers_are_not_sorted_as_text(cluster, query):
    amounts = [["$9.00", "$100.00"], ["9", "1,500"], ["9,50 €", "1.500,00 €"], ["9%", "n/a", "-10%"]]
    texts = [["1.9.0", "1.10.0"], ["10.0.0.9", "10.0.0.10"], ["9,1,2", "10,1,2"], ["$a", "$b"]]
    create_topic(cluster, "prices", partitions=1)
    rows = [{f"c{index}": cell} for index, column in enumerate(amounts + texts) for cell in column]
    produce(cluster, "prices", [json.dumps(row).encode() for row in rows])
    for index, column in enumerate(amounts + texts):
        x = field(f"c{index}")
        assert query(f"SELECT max(CAST({x} AS TEXT)), count(DISTINCT {x}) FROM prices") == [
            [max(column), len(column)]
        ]
        for sql in f"SELECT max({x}) FROM prices", f"SELECT offset FROM prices ORDER BY {x}":
            assert ("numbers are stored as text" in outcome(query, sql)) == (column in amounts), sql
    assert "stored as text" in outcome(query, f"SELECT offset FROM prices WHERE {field('c0')} > '$50'")
    assert query(f"SELECT max(CAST(replace({field('c0')}, '$', '') AS REAL)) FROM prices") == [[100]]


def test_printf_reads_only_numbers_as_numbers(cluster):
    sql = "SELECT printf('%s 100%% %*.2f', value ->> 'word', 5, value ->> '{}') AS x FROM t LIMIT 1"
    assert json.loads(cluster.cli("query", sql.format("digits"), "-o", "json").stdout)["x"] == "ab 100%  9.00"
    failed = run(*cluster.cli_command("query", sql.format("word")), check=False)
    assert failed.returncode and "text is used as a number" in failed.stderr


def test_only_numbers_and_their_texts_are_calculated_with(query, peer):
    for template in CALCULATIONS:
        expected = peer(spell(template, field("number")))
        for name in "number", "digits", "mixed":
            assert outcome(query, spell(template, field(name))) == expected, (template, name)
        for name in "gaps", "sparse", "times", "word":
            assert "is used as a number" in outcome(query, spell(template, field(name))), (template, name)


def test_other_mixtures_are_rejected(query):
    for sql in (
        *(f"SELECT key FROM keys WHERE {text}" for text in ("value > 100", "key > 100", "raw_key = '9'")),
        *(f"SELECT {text} FROM keys" for text in ("max(value)", "key = x'39'", "lower(key) = 9")),
        *(f"SELECT {text} FROM t" for text in ("value -> 'number' > 100", "value -> 'word' = 'ab'")),
        *(f"SELECT {text} FROM t" for text in ("max(value -> 'number')", "value ->> 'flag' = 'true'")),
        *(f"SELECT {text} FROM t" for text in ("value ->> 'digits' > '100'", "value ->> 'number' = '25'")),
        *(f"SELECT {text} FROM t" for text in ("max(value ->> 'sparse')", "value ->> 'sparse' > 50")),
    ):
        assert "; write " in outcome(query, sql), sql
    times = "SELECT value ->> 'times' FROM t WHERE offset IN (0, 2) ORDER BY 1, key COLLATE NOCASE"
    assert "has COLLATE" in outcome(query, times)
    assert "does not fit" in outcome(query, "SELECT CAST('18446744073709551615' AS INTEGER)")
    assert "with AS" in outcome(query, 'SELECT "sum(offset)" FROM (SELECT sum(offset) FROM t)')


def test_a_condition_or_a_cast_chooses_a_type(query):
    for sql, expected in {
        "count(*) FROM t WHERE json_type(value, '$.sparse') = 'integer' AND value ->> 'sparse' > 50": 1,
        "sum(iif(typeof(value ->> 'mixed') = 'text', 0, value ->> 'mixed' >= 9)) FROM t": 2,
        "sum(value ->> 'gaps' * 2) FROM t WHERE value ->> 'gaps' NOT IN ('', 'n/a')": 218,
        "avg(nullif(value ->> 'sparse', 'n/a')) FROM t": 54.5,
        "max(CAST(value ->> 'digits' AS TEXT)) FROM t": "9",
        "count(*) FROM t WHERE value ->> 'number' <> '' AND value ->> 'flag'": 2,
        "count(*) FROM t GROUP BY value ->> 'digits' ORDER BY 1 DESC LIMIT 1": 1,
        "max(n) FROM (SELECT count(*) OVER (PARTITION BY value ->> 'gaps' ORDER BY offset) n FROM t)": 1,
        "count(DISTINCT coalesce(value ->> 'sparse', 'none')) FROM t": 4,
        "sum(k.value) FROM t JOIN keys k ON k.key = t.value ->> 'number'": 1634.5,
        "max(CAST(key AS TEXT)) FROM keys": "9",
        "CAST('1e3' AS INTEGER)": 1000,
    }.items():
        assert outcome(query, "SELECT " + sql) == [[expected]], sql


def test_a_csv_import_prints_no_wrong_row(cluster):
    create_topic(cluster, "payments", partitions=1)
    run(*cluster.cli_command("produce", "payments", "--input", "csv"), input="id,amount\na,9\nd,1500\n")
    sql = "SELECT value ->> 'id' AS id FROM payments WHERE {} > 100"
    failed = run(*cluster.cli_command("query", sql.format("value ->> 'amount'")), check=False)
    assert failed.returncode and not failed.stdout and "the field 'amount'" in failed.stderr
    assert cluster.cli("query", sql.format("CAST(value ->> 'amount' AS REAL)")).stdout.split()[1:] == ["d"]


# In a form, # stands for a number and $ for a text.
FORMS = {
    "#": [
        *("(# + #)", "(# < #)", "($ = $)", "($ >= $)", "length($)", "coalesce(#, #)", "max(#, #, #)"),
        *("CASE $ WHEN $ THEN # ELSE # END", "iif(#, #, #)", "($ IN ($, $, $))", "(# NOT IN (#, #))"),
        *("($ IN (SELECT $ FROM o))", "((#, $) IN (SELECT #, $ FROM o))", "((#, $) < (#, $))"),
        *("(SELECT sum(n) FROM o WHERE $ > $)", "(# BETWEEN # AND #)", "(# AND NOT #)", "nullif(#, #)"),
    ],
    "$": [
        *("($ || #)", "lower($)", "coalesce($, $)", "min($, $)", "CASE # WHEN # THEN $ ELSE $ END"),
        *("(SELECT max(s) FROM o WHERE # < #)", "(SELECT s FROM o WHERE # ORDER BY n DESC LIMIT 1)"),
    ],
}
LEAVES = {"#": ["n", "i", "2", "(v ->> '~.number')"], "$": ["s", "'cd'", "(v ->> '~.word')"]}
STATEMENTS = [
    "SELECT #, $ FROM o WHERE # OR $ > $ ORDER BY 2, 1",
    "SELECT $ k, sum(#), max($), count(DISTINCT $) FROM o GROUP BY k HAVING min(#) < 99 ORDER BY 3, 2",
    "SELECT DISTINCT $, # FROM o UNION SELECT $, # FROM o ORDER BY 1 DESC, 2",
    "SELECT $, # FROM o EXCEPT SELECT $, # FROM o UNION ALL SELECT $, # FROM o",
    "SELECT max($) OVER w, sum(#) OVER w, lag($, 1, $) OVER w FROM o WINDOW w AS (PARTITION BY $ ORDER BY i)",
    "SELECT min(#) OVER (ORDER BY # RANGE 5 PRECEDING), rank() OVER (ORDER BY $ DESC), $ FROM o",
    "SELECT * FROM (SELECT $ a, # b FROM o LIMIT 9) LEFT JOIN (SELECT $ a, max(#) c FROM o GROUP BY 1) "
    "USING (a) WHERE b < c OR a > 'b'",
    "SELECT a > 'b', b + 1 FROM (SELECT $ a, # b FROM o UNION ALL SELECT $, # FROM o ORDER BY 1, 2 LIMIT 5)",
]


@pytest.mark.long
def test_generated_queries_with_matching_types_are_not_rejected(query, peer):
    rng = random.Random(1)

    def fill(form, depth):
        def part(match):
            isleaf = depth == 0 or rng.random() < 0.3
            return rng.choice(LEAVES[match[0]]) if isleaf else fill(rng.choice(FORMS[match[0]]), depth - 1)

        return re.sub("[#$]", part, form)

    table = f"(SELECT offset i, value v, {field('number')} n, {field('word')} s FROM t) "
    for _ in range(1000):
        sql = f"WITH o AS {rng.choice(['', 'NOT '])}MATERIALIZED {table}"
        sql += fill(rng.choice(STATEMENTS), 2).replace("~", "$")
        assert outcome(query, sql) == peer(sql), sql
