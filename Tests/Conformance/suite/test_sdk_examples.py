"""The SDK's coordination examples, on three nodes with TLS and required authentication."""

import json
import signal

import grpc
import pytest

from harness import Process, wait_until
from harness.sdk import built_program, example_env
from harness.tenants import Tenants


@pytest.fixture(scope="module")
def secured_tenants(make_module_cluster):
    return Tenants(make_module_cluster(3, secured=True, start=False))


def start(example, account, log, *arguments):
    return Process([built_program(example), *arguments], log, example_env(account))


def wait_for_line(process, text):
    def is_logged():
        assert process.poll() is None, process.log
        return text in process.log

    wait_until(is_logged, f"{text!r} in {process.log_path}")


def test_live_configuration_follows_its_key_when_a_node_dies(secured_tenants, tmp_path):
    root = secured_tenants.root

    def etcdctl(*words):
        wait_until(lambda: root.etcdctl(*words), " ".join(words), ignore=AssertionError)

    with start("LiveConfiguration", root, tmp_path / "log") as service:
        wait_for_line(service, 'using Settings(greeting: "hello"')
        etcdctl("put", "config/shop", json.dumps({"greeting": "moin", "requestsPerSecond": 5}))
        wait_for_line(service, 'using Settings(greeting: "moin", requestsPerSecond: 5)')
        secured_tenants.degrade()
        etcdctl("put", "config/shop", "not JSON")
        wait_for_line(service, 'keeping Settings(greeting: "moin"')
        etcdctl("del", "config/shop")
        wait_until(lambda: service.log.count('using Settings(greeting: "hello"') == 2, "the defaults")
        assert service.stop() == 0, service.log


def test_the_job_moves_from_a_frozen_leader_with_a_node_down(secured_tenants, tmp_path):
    root = secured_tenants.degrade().root
    etcd = root.etcd()

    def last_run_by(worker):
        def read():
            run = json.loads(etcd.get(b"jobs/report/last-run") or "{}")
            return run.get("worker") == worker and run

        return wait_until(read, f"a run by {worker}", ignore=grpc.RpcError)

    with start("LeaderElectedJob", root, tmp_path / "a.log", "a") as a:
        first = last_run_by("a")
        with start("LeaderElectedJob", root, tmp_path / "b.log", "b") as b:
            a.send_signal(signal.SIGSTOP)
            second = last_run_by("b")
            assert second["fencingToken"] > first["fencingToken"]
            assert second["number"] > first["number"]
            a.send_signal(signal.SIGCONT)
            assert b.stop() == 0, b.log
        assert last_run_by("a")["fencingToken"] > second["fencingToken"]
        assert a.stop() == 0, a.log
    assert etcd.prefix(b"jobs/report/election/") == []
