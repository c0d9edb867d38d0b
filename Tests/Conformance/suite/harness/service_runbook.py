"""Runs a page that uses the guides' settings file, systemd unit and context against a test cluster."""

import re

from ports import free_port

from .runbook import ADDRESS, DATA_DIRECTORY, ROLES, Runbook, Step, section, steps
from .system import ROOT


class ServiceRunbook(Runbook):
    """`/etc/martlet` is the folder of the node that a comment names. `replacing` changes the page's text."""

    def __init__(self, cluster, page, heading, replacing=None):
        super().__init__(cluster, page, heading)
        text = section((ROOT / page).read_text(), heading)
        for old, new in ({"sudo ": "", "-o martlet ": ""} | (replacing or {})).items():
            text = text.replace(old, str(new))
        self.steps = steps(text, files=True)

    def run(self, expected, on=None, wait=True, retry=False, **options):
        step = self.steps[0]
        assert expected in step.command, f"expected {expected!r}, but the page continues with {step.command}"
        command, _, place = step.command.partition("# on ")
        nodes = self.cluster.nodes if place == "every node" else [on or self._node(int(place[1:] or 1))]
        if not step.input and not command.startswith("systemctl"):
            step = self.steps[0] = Step(self._localize(command, nodes[0]), step.output)
            if command.startswith("martlet cluster"):
                step.command += f" --endpoints {self.cluster.endpoints}"
            return super().run(expected, nodes[0], wait, retry, **options)
        self.steps.pop(0)
        for node in nodes:
            settings = node.folder / "martlet.yaml"
            if step.input:
                with settings.open("a") as file:
                    file.write(self._localize(re.sub(r"(?m)^ +", "", step.input), node))
            elif "disable" in command:
                node.stop()
            elif "\nname:" in settings.read_text():
                self._start(node, ["start", "--config", settings], wait)
            else:
                # The page adds to the guides' file, for which the node's usual flags stand in.
                self._start(node, [*node.command[1:], "--config", settings], wait)
        return None

    def _localize(self, text, node):
        text = ADDRESS.sub(lambda m: getattr(self._node(int(m[1])), ROLES[m[2]]), text)
        text = re.sub(r"\b10\.0\.0\.\d+:6379", lambda _: f"127.0.0.1:{free_port()}", text)
        return text.replace("/etc/martlet", str(node.folder)).replace(DATA_DIRECTORY, str(node.data))
