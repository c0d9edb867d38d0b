"""The first guide's commands as printed, on three hosts that run systemd."""

import re

import pytest

from harness import wait_until
from harness.hosts import FILES, LAN, make_tarball
from harness.machines import guide

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]

USERS = {
    "etc/passwd": FILES["etc/passwd"] + "ann:x:1000:1000::/home/ann:/bin/bash\n",
    "home/ann/.profile": "",
}
AS_ANN = "setpriv --reuid 1000 --regid 1000 --clear-groups env HOME=/home/ann"


def sudo(host, command, **options):
    """With the variables that sudo sets, and a strict umask."""
    script = "umask 077; SUDO_UID=1000 " + command.partition("#")[0].removeprefix("sudo ")
    return host.shell(script, timeout=300, **options)


def fails(done, text):
    assert done.returncode != 0 and text in done.stderr and "\nfix:" in done.stderr, done.stderr


def test_three_commands_start_a_secured_cluster(tmp_path):
    (release := tmp_path / "release").mkdir()
    tarball = make_tarball(release, "martlet")
    (init,), (join, last_join) = (
        guide("bootstrap", "Start the first node"),
        guide("bootstrap", "Join the others"),
    )
    with LAN(tmp_path) as lan:
        n1, n2, n3 = hosts = [lan.add(f"n{n}", f"10.0.0.{n}", [release], USERS) for n in (1, 2, 3)]
        for host in hosts:
            host.shell(
                f"chmod 755 /; chown -R 1000 /home/ann; tar -xf {tarball} -C /opt; sh /opt/martlet/install"
            )
            fails(sudo(host, init.command, check=False), "systemd-sysusers")
            host.shell("systemd-sysusers martlet.conf; systemctl daemon-reload")
        fails(n1.shell(f"{AS_ANN} martlet init", check=False), "needs root")
        fails(n1.shell("unshare -m sh -c 'mount -t tmpfs none /run; martlet init'", check=False), "systemd")

        # Each command is cut short once: before its node has started, or after.
        n1.shell("systemctl mask martlet")
        fails(sudo(n1, init.command, check=False), "run this command again")
        n1.shell("systemctl unmask martlet")
        printed = sudo(n1, init.command).stdout
        token = re.search(r"--token (\S+)", printed)[1]
        assert join.command.partition("#")[0].strip().replace("TOKEN", token) in printed
        n2.shell(
            f"martlet join 10.0.0.1 --token {token} & "
            "until [ -e /var/lib/martlet/node.json ]; do sleep 0.01; done; "
            "kill -9 $!"
        )
        sudo(n2, join.command.replace("TOKEN", token))
        sudo(n3, last_join.command.replace("TOKEN", token))

        for host in hosts:
            assert host.shell("systemctl is-enabled martlet").stdout == "enabled\n"
            assert host.shell("stat -c '%U %a' /etc/martlet/ca/peer-ca.key").stdout == "martlet 600\n"
        assert n1.shell("find /home/ann/.config ! -user 1000 -o -perm /077").stdout == ""
        assert n1.shell("martlet context list").stdout.count("10.0.0.1:2379") == 1
        n1.shell(f"{AS_ANN} martlet topic create orders --timeout 30")
        n1.shell(f"{AS_ANN} martlet cluster rebalance --timeout 30")
        wait_until(lambda: n1.shell("martlet cluster health"), "the cluster", ignore=AssertionError)
        assert "voters: 3 of 3" in n1.shell("martlet cluster health --timeout 30").stdout
        fails(sudo(n1, init.command, check=False), "is a node already")
        fails(sudo(n2, join.command.replace("TOKEN", token), check=False), "is a node already")

        n1.shell("systemctl stop martlet")
        n1.shell("martlet context set n1 --endpoints 10.0.0.2:2379")
        write = "martlet kv put a b"
        wait_until(lambda: n1.shell(write), "a write without the founder", ignore=AssertionError)
