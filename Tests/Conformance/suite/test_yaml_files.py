"""The rules of docs/reference/yaml.md, through commands that need no cluster."""

import json

import pytest

from harness import MARTLET, run


@pytest.fixture
def martlet(tmp_path):
    def with_file(text, *words):
        (tmp_path / "f.yaml").write_text(text)
        return run(MARTLET, *words, "f.yaml", cwd=tmp_path, check=False)

    return with_file


def evaluate(martlet, variants, default="v"):
    text = f"flags:\n  f: {{state: ENABLED, defaultVariant: {default}, variants: {variants}}}\n"
    done = martlet(text, "flag", "evaluate", "-o", "json", "-f")
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)[0]["value"], done.stderr


def test_scalars_follow_the_core_schema(martlet):
    cases = {".5": 0.5, "-.5": -0.5, "+1": 1, "2.": 2, "1.e2": 100, "1E-2": 0.01, "010": 10, "0": 0}
    cases |= {"0x1F": 31, "0o17": 15, "TRUE": True, "'5'": "5", "!!str 5": "5", "!!int '5'": 5}
    texts = ["on", "1_000", "1.2.3", ".", "1e", "e5", "0x", "0x-1", "-0x1", "0o8", "1-2", ".inf", "1e999"]
    value, warnings = evaluate(martlet, f"{{v: {{all: [{', '.join([*cases, *texts])}]}}}}")
    assert value["all"] == [*cases.values(), *texts]
    assert "f.yaml:2: 010 is the number 10" in warnings and ".5" not in warnings


def test_a_number_where_a_flag_needs_text_is_rejected_with_a_hint(martlet):
    text = "flags:\n  f: {state: ENABLED, defaultVariant: 007, variants: {007: a}}\n"
    done = martlet(text, "flag", "evaluate", "-f")
    assert done.returncode == 1 and "f.yaml:2: 007 is the number 7; quote it" in done.stderr
    assert evaluate(martlet, "{007: a}", default="'007'")[0] == "a"


def test_aliases_and_merge_keys(martlet):
    variants = "{a: &a {x: &n 1, y: 1}, b: &b {y: 2, z: &n 2}, v: {<<: [*a, *b], x: [*n, *a]}}"
    assert evaluate(martlet, variants)[0] == {"x": [2, {"x": 1, "y": 1}], "y": 1, "z": 2}


def test_a_setting_is_a_number_only_where_one_is_expected(martlet):
    done = martlet("name: &n 0x100\nrack: *n\nmax-txn-ops: *n\n", "config", "show", "--config")
    assert done.returncode == 0, done.stderr
    assert ["rack", "0x100"] in [line.split()[:2] for line in done.stdout.splitlines()]


def chain(first, width, length):
    lines = [f"a{n}: &a{n} [{', '.join([f'*a{n - 1}'] * width)}]" for n in range(1, length)]
    return "\n".join([f"a0: &a0 {first}", *lines])


@pytest.mark.parametrize(
    ("command", "code"), [("flag validate -f", 1), ("config show --config", 64), ("bench run", 64)]
)
def test_aliases_are_bounded_in_every_kind_of_file(martlet, command, code):
    for text, reason in [
        (chain("[]", 10, 10), "aliases add more than"),
        (chain("x" * 100_000, 10, 3), "aliases add more than"),
        (chain("x", 1, 100), "nested deeper"),
        ("a: &a [*a]", "inside its own anchor"),
    ]:
        done = martlet(text, *command.split())
        assert done.returncode == code and reason in done.stderr, done.stderr
