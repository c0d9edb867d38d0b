"""The hooks of `martlet-pod` with a stand-in for `martlet`, in a network that has only loopback."""

import os

import pytest

from harness import run
from harness.system import ROOT

NO_SUCH_NAME, DNS_DOWN = "files", "dns"
DOWN = "exit 69"
UNSAFE_ONCE = "[ -e asked ] || { touch asked; exit 2; }"
HANDING_OVER = """
[ $2 = status ] || exec printf 'nodes:\\n  - name: m-0\\n    id: a\\n'
[ -e asked ] || { touch asked; echo 'note: removed member b: 4 replicas are being rebuilt, 0 are offline'; }
"""


@pytest.mark.parametrize(
    ("hook", "resolver", "replicas", "martlet", "code", "calls"),
    [
        ("shrink 3", NO_SUCH_NAME, 3, DOWN, 0, 1),
        ("shrink 3", NO_SUCH_NAME, 5, DOWN, 1, 1),
        ("shrink 3", DNS_DOWN, 0, DOWN, 1, 1),
        ("shrink 3", NO_SUCH_NAME, 5, HANDING_OVER, 0, 3),
        ("drain", NO_SUCH_NAME, 0, UNSAFE_ONCE, 0, 0),
        ("drain", DNS_DOWN, 0, UNSAFE_ONCE, 0, 2),
    ],
    ids=["no-surplus", "unscheduled-pod", "shrink-without-dns", "handover", "last-pod", "drain-without-dns"],
)
def test_a_hook_that_cannot_tell_does_not_pass(tmp_path, hook, resolver, replicas, martlet, code, calls):
    files = {"nsswitch.conf": f"hosts: {resolver}\n", "resolv.conf": "nameserver 127.0.0.1\n"}
    mounts = "".join(f"mount --bind {name} /etc/{name}; " for name in files)
    for name, text in (files | {"calls": "", "martlet": f"#!/bin/sh\necho >>calls\n{martlet}\n"}).items():
        (tmp_path / name).write_text(text)
    (tmp_path / "martlet").chmod(0o755)
    env = {"POD_NAME": "m-0", "POD_DOMAIN": "m.test", "POD_REPLICAS": str(replicas)}
    env |= {"POD_TLS": "false", "POD_AUTH": "false", "PATH": f"{tmp_path}:{os.environ['PATH']}"}
    script = f"{mounts}bash {ROOT}/Packaging/martlet-pod {hook}"
    done = run("unshare", "-rnm", "sh", "-ec", script, env=env, cwd=tmp_path, check=False)
    assert (done.returncode, len((tmp_path / "calls").read_text())) == (code, calls), done.stderr
