"""Each irreversible command under each mistake does what was asked, or fails with everything intact.

One command per mistake runs by default, chosen by $MISTAKES_SEED. The others are marked `long`.
"""

import json
import os
import random
import uuid
from contextlib import ExitStack

import pytest

import irreversible
from harness import MARTLET, PASSWORD, SUITE, USER, cache, rpc, run, wait_until
from harness.mistakes import MISTAKES, OUTAGES, WRONG_SETTINGS, Mistakes, Operation
from harness.tenants import Account
from irreversible import CASES, LOCAL, Case
from released import LAST, stored_cluster

SEED = os.environ.get("MISTAKES_SEED", "0")
WITHOUT_EFFECT = (*WRONG_SETTINGS, "piped", "dry-run")


class Sweep(ExitStack):
    def __init__(self, mistakes):
        super().__init__()
        self.mistakes, self._current = mistakes, None
        self._prepared = {}
        self.output("martlet topic create kept")
        self.output("martlet kv put kept key && martlet produce kept record")

    def output(self, script):
        patient = 'martlet() { command martlet "$@" --timeout 30; }'
        return self.mistakes.shell.run(f"{patient}; {script}").stdout

    def _begin(self, mistake):
        """Consecutive tests of one mistake share its outage."""
        if mistake != self._current:
            self.close()
            self.enter_context(self.mistakes.outage(mistake))
            self._current = mistake

    def check(self, mistake, command):
        """What one mistake has left intact is used for the next."""
        self._begin(mistake)
        operation = self._prepared.pop(command, None)
        if not operation or not operation.state():
            operation = self._prepare(command)
        self.mistakes.check(mistake, operation)
        if mistake in WITHOUT_EFFECT:
            self._prepared[command] = operation

    def _prepare(self, command):
        name, lease, cluster = f"x{uuid.uuid4().hex[:8]}", 0, self.mistakes.cluster
        root = Account(cluster, USER, PASSWORD)
        if command == "lease revoke":
            lease = root.etcd(cluster.nodes[1]).lease.LeaseGrant(rpc.LeaseGrantRequest(TTL=3600)).ID
        case = Case(*(text.replace("NAME", name).replace("LEASE", f"{lease:x}") for text in CASES[command]))
        self.output(case.setup)
        if command == "alarm clear":
            alarm = rpc.AlarmRequest(action="ACTIVATE", memberID=1, alarm="NOSPACE")
            root.etcd(cluster.nodes[1], name).maintenance.Alarm(alarm)

        def is_intact():
            (output,) = wait_until(lambda: [self.output(case.probe)], case.probe, 20, AssertionError, 0.5)
            return case.marker in output.replace('": ', '":')

        wait_until(is_intact, f"{case.marker} from {case.probe}", 10, interval=0.5)
        timeout = "" if command in LOCAL else "--timeout 30"
        return Operation(f"martlet {command} {case.command} {timeout}", is_intact, done=False)


@pytest.fixture(scope="module")
def sweep(make_module_cluster):
    cluster = make_module_cluster(3, secured=True, start=False)
    with Mistakes(cluster, cache.with_cache, SEED) as mistakes, Sweep(mistakes) as sweep:
        yield sweep
        bystanders = sweep.output("martlet kv get kept --values-only && martlet consume kept")
        assert bystanders.split() == ["key", "record"]


def pairs():
    sample = random.Random(SEED).sample(sorted(CASES.keys() - LOCAL), len(MISTAKES))
    for mistake, sampled in zip(dict.fromkeys(WITHOUT_EFFECT + MISTAKES), sample, strict=True):
        for command in CASES:
            if command in LOCAL and mistake in WRONG_SETTINGS + OUTAGES:
                continue
            marks = [] if command == sampled else [pytest.mark.long]
            yield pytest.param(mistake, command, marks=marks, id=f"{mistake}-{command.replace(' ', '-')}")


@pytest.mark.parametrize(("mistake", "command"), list(pairs()))
def test_a_mistake_loses_nothing(sweep, mistake, command):
    sweep.check(mistake, command)


@pytest.mark.long
@pytest.mark.parametrize("last", ["killed", "node-down"])
def test_finalizing_an_upgrade(make_cluster, last):
    """The stored members' addresses bypass the proxies, so no node can be cut off."""
    cluster = stored_cluster(make_cluster, LAST, flags=["--hold-feature-level"])
    membership = cluster.nodes[0].membership

    def start(cluster):
        for node in cluster.nodes:
            node.membership = membership
        cluster.start()

    with Mistakes(cluster, start) as mistakes:

        def is_final():
            status = json.loads(mistakes.shell.run("martlet cluster upgrade status -o json").stdout)
            return status["level"] == status["newest_level"]

        command = "martlet cluster upgrade finalize --timeout 30"
        for mistake in (*WITHOUT_EFFECT, last):
            with mistakes.outage(mistake):
                mistakes.check(mistake, Operation(command, is_final, True, may_refuse=mistake in OUTAGES))


def leaves(command, path=()):
    """Yield each command's name, and whether it asks for confirmation."""
    for child in command.get("subcommands", []):
        yield from leaves(child, (*path, child["commandName"]))
    if not command.get("subcommands"):
        yield " ".join(path), any(each["valueName"] == "yes" for each in command.get("arguments", []))


def test_every_command_is_classified():
    asks = dict(leaves(json.loads(run(MARTLET, "--experimental-dump-help").stdout)["command"]))
    harmless = irreversible.READ_ONLY + irreversible.WITHOUT_LOSS
    elsewhere = [(file, command) for file, names in irreversible.ELSEWHERE.items() for command in names]
    assert sorted([*CASES, *harmless, *(command for _, command in elsewhere)]) == sorted(asks)
    assert [command for command in harmless if asks[command]] == []
    for file, command in elsewhere:
        assert command.split()[-1] in (SUITE / file).read_text(), f"{file} does not run {command}"
