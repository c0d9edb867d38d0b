"""The Ansible role, over SSH against hosts that boot systemd. The tests share one cluster, and run in order.

RELEASED_MARTLET names an earlier binary to upgrade from, which must have the setting `ca-dir`.
"""

import hashlib
import json
import os
import re
import shutil
import signal

import pytest

from harness import MARTLET, ROOT, Process, run, wait_until
from harness.hosts import LAN, make_tarball, tool

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]
ANSIBLE = ROOT / "Deploy/ansible"
FOUNDERS = ("n1", "n2", "n3")
SSHD = (
    "[Service]\nRuntimeDirectory=sshd\n"
    "ExecStart={} -D -e -f /dev/null -h /root/host-key -o StrictModes=no -o 'Subsystem=sftp internal-sftp'\n"
)
OWN_FILES = ("opt/martlet/keys/wrapping", "opt/martlet/first.tar.gz")
CRASH_WHEN_READY = "{ until curl -fs 10.0.0.1:8080/readyz; do sleep 1; done; sleep 4; kill -9 $$; } &"


class Operator:
    def __init__(self, lan):
        self.lan, self.folder, self.hosts = lan, lan.folder, {}
        self.sshd, self.playbook = tool("openssh", "sshd"), tool("machines", "ansible-playbook")
        self.certs = self.folder / "certs"
        run(self.sshd.with_name("ssh-keygen"), "-q", "-t", "ed25519", "-N", "", "-f", self.folder / "key")
        (self.folder / "bin").mkdir()
        run("strip", "-o", self.folder / "bin/martlet", MARTLET)
        self.tarball = make_tarball(self.folder, "first", os.environ.get("RELEASED_MARTLET", MARTLET))

    def add(self, name):
        files = {
            "root/.ssh/authorized_keys": (self.folder / "key.pub").read_text(),
            "etc/systemd/system/sshd.service": SSHD.format(self.sshd),
            "etc/systemd/system/multi-user.target.d/ssh.conf": "[Unit]\nWants=sshd.service\n",
        } | dict.fromkeys(OWN_FILES, "mine")
        host = self.hosts[name] = self.lan.add(name, f"10.0.0.{name[1]}", [self.sshd.parents[1]], files)
        os.link(self.folder / "bin/martlet", host.root / "opt/real")
        host.shell(f"{self.sshd.parent}/ssh-keygen -q -t ed25519 -N '' -f /root/host-key")
        host.shell("systemctl reset-failed; systemctl restart sshd")

    def variant(self, name, script):
        """A release whose program is a script, and so is quick to pack."""
        return make_tarball(self.folder, name, script=f'#!/bin/bash\n{script}\nexec /opt/real "$@"\n')

    def start(self, *flags, tarball=None, play=None, **variables):
        tarball = tarball or self.tarball
        variables = {
            "martlet_tarball": str(tarball),
            "martlet_sha256": hashlib.sha256(tarball.read_bytes()).hexdigest(),
            "martlet_canary_seconds": 1,
            "martlet_wait_seconds": 120,
            "ansible_user": "root",
            "ansible_python_interpreter": "/usr/bin/python3",
            "ansible_ssh_private_key_file": str(self.folder / "key"),
            "ansible_ssh_common_args": "-F /dev/null -o UserKnownHostsFile=/dev/null -o LogLevel=error",
        } | variables
        hosts = {name: {"ansible_host": host.address} for name, host in self.hosts.items()}
        inventory = self.folder / "inventory.yml"
        inventory.write_text(json.dumps({"martlet": {"hosts": hosts, "vars": variables}}))
        env = {
            "PATH": f"{self.folder}/bin:{self.sshd.parent}:{os.environ['PATH']}",
            "LC_ALL": "C.UTF-8",
            "ANSIBLE_HOME": str(self.folder / "ansible"),
            "ANSIBLE_REMOTE_TEMP": "/tmp",
            "ANSIBLE_SSH_CONTROL_PATH_DIR": str(self.folder / "ssh"),
            "ANSIBLE_HOST_KEY_CHECKING": "false",
            "ANSIBLE_PIPELINING": "true",
        }
        # The PID namespace ends the SSH connections with the run.
        words = [
            "unshare",
            "--pid",
            "--fork",
            "--kill-child",
            "--mount-proc",
            self.playbook,
            "--diff",
            *flags,
        ]
        command = self.lan.network.command(*words, "-i", inventory, play or ANSIBLE / "site.yml")
        return Process(command, self.folder / f"run-{len(list(self.folder.glob('run-*')))}.log", env)

    def run(self, *flags, fails=None, **options):
        """Returns the number of changes."""
        with self.start(*flags, **options) as process:
            code, log = process.wait(900), process.log
        assert (code != 0 and fails in log) if fails else code == 0, log[-6000:]
        assert "PRIVATE KEY" not in log
        return sum(map(int, re.findall(r"changed=(\d+)", log)))

    def interrupt(self, condition, **options):
        with self.start(**options) as process:
            wait_until(lambda: process.poll() is not None or condition(process.log), timeout=600)
            assert process.stop(signal.SIGKILL) == -signal.SIGKILL, process.log[-6000:]

    def admin(self, *words, **options):
        return self.lan.admin(self.certs, self.hosts.values(), *words, **options).stdout

    def starts(self, *names):
        """Values that change with every start of a node."""
        return [self.hosts[name].shell("systemctl show -P InvocationID martlet").stdout for name in names]

    def runs(self, name, tarball):
        digest = hashlib.sha256(tarball.read_bytes()).hexdigest()
        program = f"/opt/martlet/.releases/{digest}/bin/martlet"
        script = f"systemctl is-active martlet; cmp {program} /usr/local/bin/martlet"
        return self.hosts[name].shell(script, check=False).returncode == 0

    def check_cluster(self):
        def report():
            return json.loads(self.admin("cluster", "health", "--replicas-only", "-o", "json"))

        nodes = wait_until(report, "a healthy cluster", ignore=AssertionError)["nodes"]
        assert [(node["name"], node["state"], node["voter"]) for node in nodes] == [
            (name, "up", True) for name in self.hosts
        ]
        assert "blue" in self.admin("kv", "get", "color")
        for host in self.hosts.values():
            assert all((host.root / file).read_text() == "mine" for file in OWN_FILES)


@pytest.fixture(scope="module")
def operator(tmp_path_factory):
    with LAN(tmp_path_factory.mktemp("lan")) as lan:
        operator = Operator(lan)
        for name in FOUNDERS:
            operator.add(name)
        yield operator
    for host in operator.hosts.values():
        shutil.rmtree(host.root)


@pytest.fixture(scope="module")
def cluster(operator):
    """In the first run, n3 exits before it has data. The second is killed once it has started all."""
    fault = operator.hosts["n3"].root / "etc/systemd/system/martlet.service.d/fault.conf"
    fault.parent.mkdir()
    fault.write_text("[Service]\nExecStartPre=/bin/false\n")
    operator.run(fails="the node has exited")
    secrets = [(operator.certs / name).read_text() for name in ("peer-ca.key", "admin.txt")]
    fault.unlink()
    operator.interrupt(lambda log: "Wait until the founder is ready" in log)
    operator.run()
    assert secrets == [(operator.certs / name).read_text() for name in ("peer-ca.key", "admin.txt")]
    operator.admin("kv", "put", "color", "blue")
    return operator


def test_the_role_passes_ansible_lint(tmp_path):
    lint = tool("machines", "ansible-lint")
    shutil.copytree(ANSIBLE, tmp_path / "ansible")
    env = {"PATH": f"{lint.parent}:{os.environ['PATH']}", "ANSIBLE_HOME": str(tmp_path), "LC_ALL": "C.UTF-8"}
    run(lint, "--offline", "--strict", "--profile=production", cwd=tmp_path / "ansible", env=env, timeout=600)


def test_mistakes_before_the_first_run_change_nothing(operator):
    operator.run(martlet_sha256="0" * 64, fails="but martlet_sha256 is")
    operator.run("--limit", "n1,n2", fails="founding one needs n3 too")
    play, role = operator.folder / "play.yml", {"role": str(ANSIBLE / "roles/martlet")}
    address = {"martlet_address": "10.0.0.1{{ inventory_hostname[1] }}"}
    for place in ({"roles": [role], "vars": address}, {"roles": [role | address]}):
        play.write_text(json.dumps([{"hosts": "martlet", "gather_facts": False} | place]))
        operator.run("--check", play=play, fails="Move martlet_address")
    operator.run(**address, fails="no interface of this host has 10.0.0.11")
    assert operator.run("--check") > 0
    assert not operator.certs.exists()
    assert not any((host.root / "opt/martlet/.releases").exists() for host in operator.hosts.values())


def test_a_cluster_is_secured_and_a_second_run_changes_nothing(cluster):
    cluster.check_cluster()
    assert json.loads(cluster.admin("cluster", "secure", "--status", "-o", "json"))["authentication_required"]
    for host in cluster.hosts.values():
        assert host.shell("find /etc/martlet /var/lib/martlet -type f -perm /o=r").stdout == ""
    before = cluster.starts(*FOUNDERS)
    assert cluster.run() == 0
    assert cluster.starts(*FOUNDERS) == before


def test_a_preview_or_an_invalid_setting_restarts_nothing(cluster):
    before = cluster.starts(*FOUNDERS)
    assert cluster.run("--check", tarball=cluster.variant("preview", "")) > 0
    cluster.run("--limit", "n1", martlet_settings={"log-levle": "debug"}, fails="failed to validate")
    assert cluster.starts(*FOUNDERS) == before


@pytest.mark.parametrize("fault", ["exit 1", CRASH_WHEN_READY], ids=["start", "later"])
def test_an_unhealthy_canary_is_rolled_back(cluster, fault):
    before = cluster.starts("n2", "n3")
    broken = cluster.variant(f"broken-{len(fault)}", f"if [[ $1 == start ]]; then\n{fault}\nfi")
    cluster.run(tarball=broken, martlet_canary_seconds=60, fails="n1 was unhealthy")
    assert cluster.runs("n1", cluster.tarball) and cluster.starts("n2", "n3") == before
    cluster.check_cluster()


def test_a_store_that_the_service_cannot_write_stops_at_the_canary(cluster):
    before, settings = cluster.starts("n2", "n3"), {"backup-store": "/mnt/backups"}
    for host in cluster.hosts.values():
        host.shell("install -d -o martlet /mnt/backups")
    cluster.run(martlet_settings=settings, fails="cannot use this store")
    assert cluster.starts("n2", "n3") == before
    unit = cluster.hosts["n1"].root / "etc/systemd/system/martlet.service.d"
    unit.mkdir()
    (unit / "store.conf").write_text("[Service]\nReadWritePaths=/mnt/backups\n")
    cluster.run("--limit", "n1", martlet_settings=settings)


def test_no_node_is_restarted_while_another_is_down(cluster):
    cluster.hosts["n3"].power_off()
    before = cluster.starts("n1", "n2")
    cluster.run(martlet_settings={"log-level": "debug"}, martlet_wait_seconds=2, fails="not safe to stop")
    assert cluster.starts("n1", "n2") == before
    cluster.hosts["n3"].boot()
    cluster.check_cluster()


def test_an_interrupted_upgrade_is_finished(cluster):
    cluster.tarball = cluster.variant("second", "")
    cluster.interrupt(lambda log: log.count("watch the canary") == 2)
    before = cluster.starts("n1")
    cluster.run()
    assert all(cluster.runs(name, cluster.tarball) for name in FOUNDERS) and cluster.starts("n1") == before
    cluster.check_cluster()
    cluster.admin("cluster", "upgrade", "finalize", "--yes")


def test_a_host_joins_even_if_it_was_already_announced(cluster):
    cluster.add("n4")
    before = cluster.starts(*FOUNDERS)
    cluster.admin("cluster", "add", "--learner", "10.0.0.4:2380")
    cluster.run("--limit", "n4")
    assert cluster.starts(*FOUNDERS) == before
    cluster.check_cluster()


def test_a_founder_with_a_new_disk_joins_only_after_its_removal(cluster):
    cluster.hosts["n2"].shell("systemctl stop martlet; find /var/lib/martlet -mindepth 1 -delete")
    cluster.run("--limit", "n2", fails="martlet cluster remove n2")
    assert cluster.hosts["n2"].shell("ls -A /var/lib/martlet").stdout == ""
    cluster.admin("cluster", "remove", "n2", "--yes", "--accept", "tiered-records,backups")
    cluster.run("--limit", "n2")
    cluster.check_cluster()


def test_a_wrong_ca_is_rolled_back_at_the_canary(cluster, tmp_path):
    certs, before = shutil.copytree(cluster.certs, tmp_path / "certs"), cluster.starts("n2", "n3")
    shutil.copy(certs / "client-ca.key", certs / "peer-ca.key")
    cluster.run(martlet_certs=str(certs), fails="n1 was unhealthy")
    assert cluster.starts("n2", "n3") == before
    cluster.check_cluster()


def test_stopped_nodes_are_started(cluster):
    for host in cluster.hosts.values():
        host.shell("systemctl stop martlet")
    cluster.run()
    cluster.check_cluster()
