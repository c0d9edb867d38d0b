"""One run of a container: a process tree with its own root, user, host name and PID namespace."""

import os
import re
import shlex
import signal
import subprocess
from contextlib import suppress
from pathlib import Path

from ..system import wait_until
from .images import PATH

DEVICES = ("/dev/null", "/dev/urandom", "/dev/zero")


def expand(text, variables):
    """Kubernetes's `$(NAME)` references."""
    return re.sub(r"\$\$|\$\((\w+)\)", lambda m: variables.get(m[1], m[0]) if m[1] else "$", text)


class Container:
    """`mounts` maps paths in the container to pairs of a local path and whether it is read-only.

    `security` is the Pod's security context, overridden by the container's.
    """

    def __init__(self, folder, image, command, variables, mounts, security, network, hostname, log):
        root = folder / "root"
        mounts = {target: (source, True) for target, source in image.unpack(root).items()} | mounts
        mounts |= {device: (device, False) for device in DEVICES}
        table = [f"{root} {root} none bind{',ro' if security.get('readOnlyRootFilesystem') else ''}"]
        for target, (source, is_read_only) in sorted(mounts.items()):
            point = root / target.replace("/var/run/", "/run/").lstrip("/")
            point.parent.mkdir(parents=True, exist_ok=True)
            point.mkdir(exist_ok=True) if Path(source).is_dir() else point.touch()
            table.append(f"{Path(source).resolve()} {point} none bind,{'ro' if is_read_only else 'rw'}")
        (folder / "fstab").write_text("\n".join([*table, f"proc {root}/proc proc defaults\n"]))

        user = security.get("runAsUser", image.user)
        assert user or not security.get("runAsNonRoot"), "the image would run as root"
        groups = f"--groups={security['fsGroup']}" if "fsGroup" in security else "--clear-groups"
        self._become_user = [
            "setpriv",
            f"--reuid={user}",
            f"--regid={security.get('runAsGroup', image.user)}",
        ]
        self._become_user += [groups, "--no-new-privs", "--bounding-set=-all", "--pdeathsig=KILL", "--"]
        self._variables = {"PATH": PATH, "HOSTNAME": hostname} | variables
        setup = (
            f'hostname {hostname} && mount --all --fstab {shlex.quote(str(folder / "fstab"))} && exec "$@"'
        )
        words = ["setpriv", "--pdeathsig=KILL", "nsenter", f"--target={network.pid}", "--net"]
        words += ["unshare", "--mount", "--uts", "--pid", "--kill-child", "sh", "-c", setup, "sh"]
        words += ["chroot", root, *self._become_user, *(expand(word, variables) for word in command)]
        with log.open("ab") as output:
            streams = {"stdin": subprocess.DEVNULL, "stdout": output, "stderr": output}
            self._process = subprocess.Popen(words, env=self._variables, **streams)
        self._root = root
        self._was_killed = False

    @property
    def exit_code(self):
        code = self._process.poll()
        if code and self._was_killed:
            # unshare cannot pass this signal on, and exits with 1.
            return 128 + signal.SIGKILL
        return code if code is None or code >= 0 else 128 - code

    def _init(self):
        """The ID of the container's first process once it runs in its root, or None if that has exited."""

        def find():
            pid = self._process.pid
            children = Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
            return (
                children if children and os.path.samefile(f"/proc/{children[0]}/root", self._root) else None
            )

        found = wait_until(
            lambda: [None] if self.exit_code is not None else find(), ignore=OSError, interval=0.02
        )
        return found[0] and int(found[0])

    def signal(self, number):
        if pid := self._init():
            self._was_killed |= number == signal.SIGKILL
            with suppress(ProcessLookupError):
                os.kill(pid, number)

    def kill(self):
        self.signal(signal.SIGKILL)
        self._process.wait()

    def start_exec(self, command, **streams):
        """Start another process in the container. It fails if the container has exited."""
        enter = [
            "nsenter",
            f"--target={self._init() or 0}",
            "--net",
            "--mount",
            "--uts",
            "--pid",
            "--root",
            "--wd",
        ]
        return subprocess.Popen(
            [*enter, *self._become_user, *map(str, command)], env=self._variables, **streams
        )
