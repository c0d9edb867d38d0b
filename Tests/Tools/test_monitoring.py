"""The rules and dashboards in Deploy/monitoring, as far as they can be checked without a cluster."""

import re
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
MONITORING = ROOT / "Deploy" / "monitoring"
RULE_FILES = sorted(path.name for path in MONITORING.glob("*.yml") if path.name != "prometheus.yml")


def run(*command):
    done = subprocess.run(command, capture_output=True, text=True, timeout=100)
    assert done.returncode == 0, done.stdout + done.stderr


def alerts(file):
    """The text of each alert, by name."""
    found = dict(re.findall(r"- alert: (\w+)\n((?: {8}.*\n)+)", (MONITORING / file).read_text()))
    assert len(found) == (MONITORING / file).read_text().count("alert:") > 0
    return found


@pytest.mark.parametrize("file", RULE_FILES)
def test_promtool_accepts_the_rules_and_passes_their_tests(file):
    run("promtool", "check", "rules", MONITORING / file)
    run("promtool", "test", "rules", MONITORING / "tests" / file)


@pytest.mark.parametrize("file", RULE_FILES)
def test_every_alert_is_shown_firing_and_not_firing(file):
    tests = (MONITORING / "tests" / file).read_text()
    silent = re.findall(r"\{alertname: (\w+), eval_time: \w+, exp_alerts: \[\]\}", tests)
    firing = re.findall(r'ALERTS\{alertname="(\w+)",alertstate="firing"\}.*\n.*\n *exp_samples:\n *- ', tests)
    assert set(silent) == set(firing) == set(alerts(file))


@pytest.mark.parametrize("file", RULE_FILES)
def test_every_alert_links_to_its_runbook(file):
    for name, text in alerts(file).items():
        (page, anchor), *_ = re.findall(r"runbook_url: (docs/reference/\S+\.md)#(\S+)", text)
        assert anchor == name.lower()
        assert re.search(rf"^#+ {name}\n\n\w", (ROOT / page).read_text(), re.MULTILINE), name


def test_the_dashboards_are_up_to_date():
    run(ROOT / "Tools" / "dashboards", "--check")
