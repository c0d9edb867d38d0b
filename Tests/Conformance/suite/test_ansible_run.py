"""One run of the Ansible role. test_ansible.py has upgrades, more hosts and failures."""

import json
import shutil

import pytest

from harness.hosts import LAN
from test_ansible import FOUNDERS, Operator


@pytest.mark.long
@pytest.mark.timeout(900)
def test_the_role_founds_a_secured_cluster(tmp_path):
    with LAN(tmp_path) as lan:
        operator = Operator(lan)
        for name in FOUNDERS:
            operator.add(name)
        operator.run()
        operator.admin("kv", "put", "color", "blue")
        operator.check_cluster()
        status = json.loads(operator.admin("cluster", "secure", "--status", "-o", "json"))
        assert status["authentication_required"]
    for host in operator.hosts.values():
        shutil.rmtree(host.root)
