"""Hosts that boot systemd, each with its own root and namespaces, on a bridge without a route out.

A host sees this machine's /usr read-only, and cannot change kernel settings. Only journald and the units
that a test adds are known to its systemd.
"""

import os
import shlex
import shutil
import signal
import uuid
from contextlib import ExitStack
from pathlib import Path

import pytest

from .cluster import MARTLET
from .network import Network
from .system import ROOT, Process, run, wait_until

CONTROLLER = "10.0.0.100"
VENV = (ROOT / ".build-venv").resolve()
PATH = "PATH=/usr/local/bin:/usr/sbin:/usr/bin"
UNIT_PATH = "/etc/systemd/system:/run/systemd/generator:/usr/local/lib/systemd/system"
DROPPED = "-sys_time,-sys_module,-sys_boot,-sys_rawio,-syslog,-audit_control,-audit_read,-wake_alarm"
TARGETS = ("sysinit", "basic", "network-online", "local-fs", "shutdown")
FILES = {
    "etc/passwd": "root:x:0:0::/root:/bin/bash\nsshd:x:100:65534::/run/sshd:/bin/false\n",
    "etc/shadow": "root:*:20000::::::\n",
    "etc/group": "root:x:0:\n",
    "etc/nsswitch.conf": "passwd: files\ngroup: files\nhosts: files\n",
    "etc/hosts": "127.0.0.1 localhost\n",
    "etc/fstab": "",
    "etc/systemd/system/multi-user.target": "[Unit]\nWants=systemd-journald.service\n",
    **{f"etc/systemd/system/{target}.target": "[Unit]\nDescription=Empty\n" for target in TARGETS},
}
BOOT = """
mount --bind . . && cd "$PWD"
share() { mkdir -p ".$1" && mount --bind -o ro "$1" ".$1"; }
for path in /usr "$@"; do share "$path"; done
mount --bind local usr/local
mount -t proc proc proc && mount --bind -o ro proc/sys proc/sys
mount -t sysfs -o ro sysfs sys && mount -t cgroup2 cgroup2 sys/fs/cgroup
mount -t tmpfs -o mode=755 run run && mount -t tmpfs -o mode=755 dev dev
for device in null zero full random urandom tty; do cp -a /dev/$device dev/; done
mkdir dev/pts dev/shm && mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
ln -s pts/ptmx dev/ptmx && ln -s /proc/self/fd dev/fd
pivot_root . mnt && cd / && umount --lazy --no-mtab /mnt && mount --make-rshared /
"""


def tool(folder, name):
    """A program with its own folder in the virtual environment. Skips the test without it."""
    if not (path := VENV / folder / "bin" / name).exists():
        pytest.skip(f"{name} is not installed: run make setup")
    return path


def make_tarball(folder, name, binary=MARTLET, script=None):
    """A release's tarball without its documentation. A `script` takes the place of `binary`."""
    tree = folder / name
    files = {
        "install": "install",
        "lib/systemd/system/martlet.service": "martlet.service",
        "lib/sysusers.d/martlet.conf": "martlet.sysusers",
        "etc/martlet/martlet.yaml": "martlet.yaml",
    }
    empty = (
        "bin/martlet share/doc/martlet/README.md share/man/man1/martlet.1 share/zsh/site-functions/_martlet "
        "share/bash-completion/completions/martlet share/fish/vendor_completions.d/martlet.fish"
    )
    for path in (*files, *empty.split()):
        (tree / path).parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(ROOT / "Packaging" / files[path] if path in files else os.devnull, tree / path)
    if script:
        (tree / "bin/martlet").write_text(script)
    else:
        run("strip", "-o", tree / "bin/martlet", binary)
    (tree / "bin/martlet").chmod(0o755)
    run("tar", "--create", "--use-compress-program=gzip -1", "-f", f"{tree}.tar.gz", "-C", folder, name)
    shutil.rmtree(tree)
    return Path(f"{tree}.tar.gz")


class Host(ExitStack):
    """`shared` are folders of this machine that the host can read. `files` are added to its root."""

    def __init__(self, lan, name, address, shared, files):
        super().__init__()
        self.name, self.address, self.shared = name, address, shared
        self.root = lan.folder / f"{name}-{uuid.uuid4().hex[:6]}"
        self.cgroup = lan.cgroup / self.root.name
        for folder in "dev local/bin mnt opt proc root run sys tmp var/empty var/lib var/log var/tmp".split():
            (self.root / folder).mkdir(parents=True)
        for link in ("bin", "sbin", "lib", "lib64"):
            (self.root / link).symlink_to(f"usr/{link}")
        for path, text in (FILES | {"etc/machine-id": f"{uuid.uuid4().hex}\n"} | files).items():
            (self.root / path).parent.mkdir(parents=True, exist_ok=True)
            (self.root / path).write_text(text)
        shutil.copytree("/etc/alternatives", self.root / "etc/alternatives", symlinks=True)
        for unit in ("systemd-journald.service", "systemd-journald.socket"):
            shutil.copy(f"/usr/lib/systemd/system/{unit}", self.root / "etc/systemd/system")
        self.network = self.enter_context(Network(f"{self.root}.network.log"))
        link = f"{self.root.name} up master lan type veth peer name eth0 netns {self.network.pid}"
        lan.network.run("ip", "link", "add", *link.split())
        self.callback(lan.network.run, "ip", "link", "delete", self.root.name)
        self.network.run("sh", "-ec", f"ip address add {address}/24 dev eth0; ip link set eth0 up")
        self.callback(self.power_off)

    def boot(self):
        self.cgroup.mkdir()
        init = (
            f"exec setpriv --bounding-set={DROPPED} env -i container=test SYSTEMD_UNIT_PATH={UNIT_PATH} "
            "/usr/lib/systemd/systemd --unit=multi-user.target"
        )
        unshare = "unshare --mount --pid --uts --ipc --cgroup --fork --kill-child --propagation private"
        script = f"{BOOT.replace(' && ', '; ')}hostname {self.name}; {init}"
        enter = f'echo $$ >{shlex.quote(str(self.cgroup))}/cgroup.procs && exec {unshare} "$@"'
        words = ["sh", "-c", enter, "sh", "sh", "-ec", script, "sh", *self.shared]
        self.process = Process(self.network.command(*words, cwd=self.root), f"{self.root}.log")

        def has_booted():
            assert self.process.poll() is None, self.process.log
            children = Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children").read_text()
            self.init = children.strip()
            # Until systemd runs, the process may still have this machine's root.
            is_systemd = self.init and Path(f"/proc/{self.init}/comm").read_text() == "systemd\n"
            return (
                is_systemd
                and self.shell("systemctl is-active multi-user.target", check=False).returncode == 0
            )

        wait_until(has_booted, f"{self.name} to boot")
        return self

    def power_off(self):
        if not self.cgroup.exists():
            return
        self.process.stop(signal.SIGKILL)
        wait_until(lambda: "populated 0" in (self.cgroup / "cgroup.events").read_text(), "the host to end")
        for folder, _, _ in os.walk(self.cgroup, topdown=False):
            os.rmdir(folder)

    def command(self, script):
        return [
            "nsenter",
            f"--target={self.init}",
            "--all",
            "env",
            "-i",
            PATH,
            "HOME=/root",
            "bash",
            "-ec",
            script,
        ]

    def shell(self, script, **options):
        return run(*self.command(script), **options)


class LAN(ExitStack):
    """The operator's machine at `CONTROLLER`, and the hosts that it reaches."""

    def __init__(self, folder):
        super().__init__()
        self.folder = folder
        self.network = self.enter_context(Network(folder / "network.log"))
        mounts = run("findmnt", "-n", "-t", "cgroup2", "-o", "TARGET", check=False).stdout.split()
        if not mounts or not os.access(mounts[0], os.W_OK) or not Path("/usr/lib/systemd/systemd").exists():
            self.close()
            pytest.skip("the hosts need systemd and a writable cgroup2 file system")
        own = Path("/proc/self/cgroup").read_text().partition("0::/")[2].strip()
        self.cgroup = Path(mounts[0], own, f"martlet-hosts-{uuid.uuid4().hex[:6]}")
        self.cgroup.mkdir()
        self.callback(self.cgroup.rmdir)
        self.network.run(*"ip link add lan up address 02:00:00:00:00:01 type bridge".split())
        self.network.run(*f"ip address add {CONTROLLER}/24 dev lan".split())

    def add(self, name, address, shared=(), files=None):
        return self.enter_context(Host(self, name, address, shared, files or {})).boot()

    def admin(self, certs, hosts, *words, **options):
        """Runs `martlet` with the admin's certificate, or else with its password."""
        flags = ["--endpoints", ",".join(f"{host.address}:2379" for host in hosts), "--timeout", "30"]
        if (certs / "clients/admin.pem").exists():
            flags += ["--cert", certs / "clients/admin.pem", "--key", certs / "clients/admin.key"]
        else:
            flags += ["--user", "admin", "--password-file", certs / "admin.txt"]
        return self.network.run(MARTLET, *words, *flags, "--cacert", certs / "client-ca.pem", **options)
