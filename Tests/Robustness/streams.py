"""One row of Kafka's clients: the programs of `make conformance`, with nodes that are cut off besides."""

import time
from contextlib import ExitStack

from matrix import AFTER_SECONDS, Row
from nemeses import networks, processes, storage
from programs import Program

PROGRAMS = {"bank": "bank_client.py", "compaction": "compaction_kills_client.py", "bulk": "bulk_client.py"}
CUTS = [processes.Freeze, networks.Isolate, networks.Partition, networks.OneWay, networks.Loss]
FAULTS = {kind: ["bank", "compaction"] for kind in CUTS} | {
    kind: ["bulk"] for kind in (processes.KillAll, storage.PowerLoss)}


class StreamsRow(Row):
    """A verdict for each program: what it found wrong, or None."""

    suffix = "-streams"

    def attack(self):
        self.found = {}
        nodes = self.cluster.nodes
        for node in nodes:
            node.flags += ["--rack", node.name]
            if "bulk" in self.workloads:
                node.flags += ["--record-memory-bytes", "8MiB"]
        self.nemesis.prepare()
        self.cluster.boot()
        racks = {name: [node.name for node in nodes] for name in ("compaction", "bulk")}
        with ExitStack() as stack:
            programs = {
                name: stack.enter_context(
                    Program(PROGRAMS[name], self.cluster, *racks.get(name, [])))
                for name in self.workloads
            }
            for name, program in programs.items():
                if not program.has_begun():
                    raise RuntimeError(f"{name} does not begin")
            self.strike()
            time.sleep(AFTER_SECONDS)
            # A workload that went on would take the CPU from the others' final checks.
            for program in programs.values():
                program.stop()
            self.found = {name: program.judge() for name, program in programs.items()}
        self.compare_nodes()
        if "bulk" in self.workloads:
            if not any(list(node.data.rglob("*.refs")) for node in nodes):
                self.complaints.append("no segment refers to the journal")
            # A repair would hide the loss of one replica's records.
            self.complaints += [f"{node.name} found damage" for node in nodes if "corrupt" in node.log]

    def judge(self):
        verdicts = {}
        for name in self.workloads:
            checked = self.found.get(name, [("the client was heard to its end", False, "")])
            wrong = [f"{claim}: {detail}" for claim, holds, detail in checked if not holds]
            verdicts[name] = "; ".join([*self.complaints, *wrong]) or None
            self.output += "".join(f"{name}: {one}\n" for one in checked)
        (self.folder / "verdicts").write_text(self.output)
        return verdicts

    def operations(self):
        return 0  # they count their own
