"""The machines of the manual's guides: nodes n1 to n3 at their printed addresses, in a private network.

Commands run in bash as printed, on the reader's machine or where a comment such as `# on n1` or
`# on every node` says. Each machine's files are in its own folder. `systemctl`, `apt`, `scp` and `sudo`
are emulated, and so is the service that `martlet init` and `martlet join` start.
"""

import re
import shlex
from contextlib import ExitStack
from pathlib import Path

from .cluster import MARTLET
from .etcd import etcd_program
from .network import Network
from .runbook import Step, section, steps
from .system import ROOT, Process, environment, run, wait_until

NODES = ("n1", "n2", "n3")
SERVICE = re.search(r"^ExecStart=\S+ (.*)", (ROOT / "Packaging/martlet.service").read_text(), re.M)[1]


class Machines(ExitStack):
    def __init__(self, folder):
        super().__init__()
        self.folder = folder
        self.hosts = {
            name: self.enter_context(Network(folder / f"{name}.log")) for name in ("reader", *NODES)
        }
        self.services = {}
        self.followed = set()
        self.backup_id = None
        self.token = None
        for name in ("reader", "bin", "backups", *(f"{node}/etc/martlet" for node in NODES)):
            (folder / name).mkdir(parents=True)
        self._connect()
        (folder / "bin/martlet").symlink_to(MARTLET)
        (folder / "bin/etcdctl").symlink_to(Path(etcd_program("etcdctl")).absolute())

    def _connect(self):
        """Join the machines' namespaces with a bridge, which has no route to the outside."""
        self.shell("ip link add lan up type bridge; ip address add 10.0.0.100/24 dev lan")
        for node in NODES:
            self.shell(
                f"ip link add {node} up master lan type veth peer name eth0 netns {self.hosts[node].pid}"
            )
            self.shell(f"ip address add 10.0.0.{node[1]}/24 dev eth0; ip link set eth0 up", node)

    def bootstrap(self):
        for heading in ("Start the first node", "Join the others", "Connect"):
            self.follow("bootstrap", heading)

    def follow(self, page, heading=None, example=None, node=None, files=True):
        """Run a page of docs/operations, or a section, on `node` instead of the page's `example`."""
        for step in guide(page, heading, files):
            self.run_step(step, example, node)

    def run_step(self, step, example=None, node=None, typed=""):
        self.followed.add((step.command, step.input))
        command, text = step.command, step.input or typed
        if example:
            pattern = rf"\b(n|10\.0\.0\.){example[1]}\b"
            command, text = (re.sub(pattern, rf"\g<1>{node[1]}", each) for each in (command, text))
        command, _, place = command.partition("# on ")
        command = command.strip().removeprefix("sudo ")
        if typed:
            # Without a terminal, a login's password comes from this variable.
            command = f"MARTLET_PASSWORD={shlex.quote(typed.strip())} {command}"
        for machine in NODES if place == "every node" else [place or "reader"]:
            done = self._run_on(machine, Step(command, step.output, text))
        return done

    def _run_on(self, machine, step):
        match step.command.split():
            case ["systemctl", "start", "martlet"] | ["systemctl", "enable", "--now", "martlet"]:
                self.start(machine)
            case ["systemctl", "stop" | "restart" as action, "martlet"]:
                assert self.services[machine].stop() == 0
                if action == "restart":
                    self.start(machine)
            case ["martlet", "init" | "join", *_]:
                self._set_up(machine, step.command)
            case ["apt", "install", _]:
                pass  # The nodes already have the version under test.
            case _:
                done = self.shell(step.command, machine, input=self._local(step.input, machine))
                assert not step.output or step.matches(done.stdout), f"{step.command}:\n{done.stdout}"
                if "backup create" in step.command:
                    self.backup_id = re.search(r"\d{8}-\d{6}-\w+", done.stdout)[0]
                if "token create" in step.command:
                    self.token = done.stdout.split()[-1]
                return done
        return None

    def _set_up(self, node, command):
        options = f"--no-service --name {node} --config /etc/martlet/martlet.yaml --data-dir /var/lib/martlet"
        self.shell(f"{command} {options}".replace("TOKEN", str(self.token)), node)
        self.start(node)
        self.eventually(f"curl -fs http://10.0.0.{node[1]}:8080/readyz")
        if "init" in command:
            self.token = self.shell("martlet cluster token create --uses 2", node).stdout.split()[-1]

    def _local(self, text, machine):
        text = re.sub(r"scp (.*) root@10\.0\.0\.(\S+):", rf"cp \1 {self.folder}/n\2", text)
        text = re.sub(r"(?<=[ >])/(etc|var/lib)/martlet", rf"{self.folder / machine}\g<0>", text)
        text = text.replace("/mnt/backups", f"{self.folder}/backups").replace("-R martlet", "-R root")
        return re.sub(r"\bID\b", str(self.backup_id), text)

    def shell(self, command, machine="reader", **options):
        """Options are those of `run`."""
        home = self.folder / machine
        env = {"PATH": f"{self.folder}/bin:{environment()['PATH']}", "MARTLET_CONTEXTS": f"{home}/contexts"}
        # A busy test machine needs more than the default timeout, which only commands that connect take.
        offline = "init|join|certs|context|backup list|backup verify|snapshot status"
        connecting = rf"\bmartlet (?!{offline})[a-z][^;|<]*"
        script = re.sub(connecting, r"\g<0> --timeout 30 ", self._local(command, machine))
        bash = ["timeout", "110", "bash", "-e", "-o", "pipefail", "-c", script]
        return run(*self.hosts[machine].command(*bash, cwd=home), env=env, **options)

    def eventually(self, command):
        return wait_until(lambda: self.shell(command), command, ignore=AssertionError)

    def start(self, node, arguments=SERVICE):
        assert node not in self.services or self.services[node].poll() is not None, f"{node} is running"
        command = self.hosts[node].command(MARTLET, *shlex.split(self._local(arguments, node)))
        service = self.services[node] = self.enter_context(Process(command, self.folder / node / "log"))

        def is_listening():
            assert service.poll() is None, f"{node} exited:\n{service.log[-3000:]}"
            return self.shell(f"curl -s http://10.0.0.{node[1]}:8080/livez", check=False).returncode == 0

        wait_until(is_listening, f"{node} to open its ports", 120)


def guide(page, heading=None, files=True):
    text = (ROOT / f"docs/operations/{page}.md").read_text()
    return steps(section(text, heading) if heading else text, files)
