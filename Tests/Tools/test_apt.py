"""System packages are named before sudo runs, and a missing apt or sudo is explained."""

import shutil
import subprocess
from pathlib import Path

TOOLS = Path(__file__).resolve().parents[2] / "Tools"
SUDO = 'echo sudo ran; exec "$@"'
APT = 'echo "apt-get ran: $*"'


def install(folder, uid, programs):
    """Run `apt_install` with a PATH that holds only `env` and the given mock programs."""
    (folder / "env").symlink_to(shutil.which("env"))
    for name, script in ({"id": f"echo {uid}"} | programs).items():
        (folder / name).write_text(f"#!/bin/sh\n{script}\n")
        (folder / name).chmod(0o755)
    script = f"set -eu; source '{TOOLS}/apt.sh'; apt_install 'to build' liba-dev libb-dev"
    command = [shutil.which("bash"), "-c", script]
    return subprocess.run(command, env={"PATH": str(folder)}, cwd=folder, capture_output=True, text=True)


def test_packages_are_named_before_sudo_runs(tmp_path):
    done = install(tmp_path, 1000, {"sudo": SUDO, "apt-get": APT})
    before, after = done.stdout.split("sudo ran")
    assert done.returncode == 0
    assert "sudo apt-get install liba-dev libb-dev" in before
    assert after.endswith("liba-dev libb-dev\n")


def test_root_needs_no_sudo(tmp_path):
    done = install(tmp_path, 0, {"apt-get": APT})
    assert done.returncode == 0
    assert "apt-get ran" in done.stdout


def test_stale_package_lists_are_updated(tmp_path):
    done = install(tmp_path, 0, {"apt-get": '[ "$1" = update ] && : >updated; [ -e updated ]'})
    assert done.returncode == 0
    assert "Running: apt-get update" in done.stdout


def test_a_failed_installation_fails(tmp_path):
    done = install(tmp_path, 0, {"apt-get": '[ "$1" = update ]'})
    assert done.returncode != 0
    assert done.stderr.endswith("apt-get install liba-dev libb-dev\n")


def test_without_sudo_the_command_for_root_is_shown(tmp_path):
    done = install(tmp_path, 1000, {"apt-get": APT})
    assert done.returncode == 1
    assert "sudo is not installed" in done.stderr
    assert "apt-get install liba-dev libb-dev" in done.stderr
    assert "apt-get ran" not in done.stdout


def test_without_apt_the_packages_are_listed(tmp_path):
    done = install(tmp_path, 1000, {"sudo": SUDO})
    assert done.returncode == 1
    assert "no apt-get" in done.stderr
    assert "liba-dev libb-dev" in done.stderr
    assert "sudo ran" not in done.stdout
