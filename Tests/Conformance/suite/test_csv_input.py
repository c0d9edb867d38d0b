"""Files on standard input: `produce --input csv` and `kv put`."""

import json
import subprocess

from harness import consume, create_topic, run
from harness.system import environment

SHEET = 'id,name,price\n007,Zoë €,1234.5\n2,"a ""b""\nc",\n'
ROWS = [{"id": "007", "name": "Zoë €", "price": 1234.5}, {"id": "2", "name": 'a "b"\nc', "price": None}]

# Each input, and if it is ambiguous the option that the error names and that settles it.
FORMS = [
    (SHEET, ""),
    ('\ufeffid ; name ; price;\r\n;;;\r\n007; Zoë € ;1.234,5;\r2; "a ""b""\nc";;', ""),
    (SHEET.replace(",", "\t").replace("1234", "1,234").encode("utf-16"), ""),
    ("sep=:\n" + SHEET.replace(",", ":").replace("1234.5", "1.2345E+03"), ""),
    (SHEET.encode("cp1252"), "--encoding windows-1252"),
    ("Orders,,\n,,\n" + SHEET, "--header-line 3"),
    ("# Exported today\n" + SHEET.replace(",", ";"), "--header-line 2"),
    ("Orders\nMarch\nDraft\n" + SHEET.replace(",", ";"), "--header-line 4"),
    (SHEET + "Total,,1234.5\n", "--footer-rows 1"),
]


def martlet(cluster, data, *words, code=0):
    data = data.encode() if isinstance(data, str) else data
    command = [str(word) for word in cluster.cli_command(*words)]
    done = subprocess.run(command, input=data, capture_output=True, env=environment({}), timeout=120)
    assert done.returncode == code, (data, done.stderr)
    return done.stderr.decode() if code else done.stdout


def test_every_form_of_a_sheet_gives_the_same_records(single, name):
    create_topic(single, name, 1)
    command = ["produce", name, "--input", "csv", "--key-column", "ID", "--number-column", "price"]
    for data, option in FORMS:
        if option:
            assert option in martlet(single, data, *command, code=64)
        martlet(single, data, *command, *option.split())
    records = [(record.key().decode(), json.loads(record.value())) for record in consume(single, name)]
    assert records == [(row["id"], row) for row in ROWS] * len(FORMS)


def test_a_doubtful_file_writes_nothing(single, name):
    create_topic(single, name, 1)
    command = ["produce", name, "--input", "csv", "--number-column", "n"]
    for data, line, message in [
        ("a;n\nx;1\ny;1.234\n", 3, "may be 1.234 or 1234"),
        ("a;n\nx;1.5\ny;1,5\n", 3, "with a decimal point"),
        ("a,n\nx,#N/A\n", 2, "not a number"),
        ("a,b;n\nx,y;1\n", 1, "--delimiter ';'"),
        ('a,n\n"x\ny",1\nz,1,5\n', 4, "3 cells"),
        ('a,n\nx,1\n"y,2\n', 3, "never closed"),
        ("a,n\nx,1\na,n\n", 3, "repeats the header"),
        ("n\n1\n\ufeffn\n2\n", 3, "repeats the header"),
        ("a;n\nx;1\nGesamtergebnis;1\n", 3, "may be totals"),
        ("n,n\n1,2\n", 1, "two columns"),
        ("x,1\ny,2\n", 1, "--columns"),
        (b"PK\3\4", 1, "workbook"),
        ("", 1, "empty"),
    ]:
        error = martlet(single, data, *command, code=64)
        assert f"line {line} " in error and message in error, error
    martlet(single, "x;1.234\n", *command, "--columns", "a,n", "--decimal-mark", "comma")
    martlet(single, "a;n\nx;1.234\nx;-0.5\nx;12345678901234567890\n", *command)
    numbers = [json.loads(record.value())["n"] for record in consume(single, name)]
    assert numbers == [1234, 1.234, -0.5, 12345678901234567890]


def test_one_column_with_decimal_commas_is_not_split(single, name):
    create_topic(single, name, 1)
    command = ["produce", name, "--input", "csv"]
    for rows in "1,50\n", "2\n-1.234,50 €\n":
        assert "--delimiter ';' for one" in martlet(single, "Price, EUR\n" + rows, *command, code=64)
    martlet(single, "Price, EUR\n1,50\n", *command, "--delimiter", ";")
    for data in "\nid,n\n1,50\n", "\nid, n\n1, 50\n":
        note = run(*single.cli_command(*command), input=data).stderr
        assert "line 2 as the header, with 2 columns: 'id', 'n'" in note
    records = [json.loads(record.value()) for record in consume(single, name)]
    assert records == [{"Price, EUR": "1,50"}] + [{"id": "1", "n": "50"}] * 2


def test_kv_put_stores_standard_input_unchanged(single):
    value = b"\xef\xbb\xbf" + bytes(range(256)) * 1200 + b"\r\n"
    martlet(single, value, "kv", "put", "k")
    assert "value is missing" in martlet(single, "", "kv", "put", "k", code=64)
    assert "--max-request-bytes" in martlet(single, value * 8, "kv", "put", "k", code=1)
    assert martlet(single, "", "kv", "get", "k", "--values-only") == value + b"\n"
    martlet(single, value, "kv", "put", "k", "-")
    assert martlet(single, "", "kv", "get", "k", "--values-only") == b"-\n"
