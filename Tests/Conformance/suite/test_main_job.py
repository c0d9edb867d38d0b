"""Real clients on three secured nodes, while one node is killed and then all three are replaced.

The scenario runs once; each test then reads one client's writes back from the three new nodes.
With FULL_TESTS=1 it uses all of Debian's package index, unless $PACKAGE_COUNT limits it.
"""

import os
from contextlib import ExitStack
from types import SimpleNamespace

import pytest

from harness import consume, create_topic, produce, rpc
from harness.kubernetes import KUBE_APISERVER
from harness.workloads import (
    ConfigMaps,
    JavaPipeline,
    Keys,
    Sarama,
    assert_exactly_once,
    package_index,
    wait_for_progress,
)

IS_FULL = os.environ.get("FULL_TESTS") == "1"
pytestmark = [pytest.mark.timeout(1000), *([pytest.mark.long] if IS_FULL else [])]

UNREPLICATED = {b"key-%d" % number: b"value-%d" % number for number in range(300)}


@pytest.fixture(scope="module")
def job(make_module_cluster, java):
    packages = package_index(int(os.environ.get("PACKAGE_COUNT", 0 if IS_FULL else 3000)) or None)
    cluster = make_module_cluster(3, secured=True, dns_only=True, client_certs=True)
    replacements = {old: cluster.new_node() for old in list(cluster.nodes)}
    create_topic(cluster, "unreplicated", partitions=3, replicas=1)
    produce(cluster, "unreplicated", UNREPLICATED.items())
    with ExitStack() as stack:
        loads = {"sarama": stack.enter_context(Sarama(cluster)).start()}
        if KUBE_APISERVER:
            loads["kubernetes"] = stack.enter_context(ConfigMaps(cluster)).start(packages)
        loads["pipeline"] = stack.enter_context(JavaPipeline(cluster)).start(java, packages)
        loads["keys"] = stack.enter_context(Keys(cluster)).start(packages)
        wait_for_progress(loads.values(), "at the start")

        victim = cluster.leader()
        victim.kill()
        wait_for_progress(loads.values(), f"with {victim} killed")
        cluster.wait_for_brokers()
        admin = java.run("AdminCalls", cluster.java_properties(), "degraded", check=False)
        wait_for_progress(loads.values(), f"with {victim} still down")
        victim.start()

        for old, new in replacements.items():
            cluster.replace(old, new=new)
            wait_for_progress(loads.values(), f"after {new} replaced {old}")
        for load in loads.values():
            load.stop()
        print("acknowledged:", {name: load.progress() for name, load in loads.items()})
        yield SimpleNamespace(cluster=cluster, admin=admin, **loads)


def test_only_the_new_nodes_are_members(job):
    members = job.cluster.etcd().cluster.MemberList(rpc.MemberListRequest()).members
    assert sorted(member.name for member in members) == ["n4", "n5", "n6"]


def test_the_java_pipeline_copied_every_package_once(job):
    job.pipeline.verify()


@pytest.mark.parametrize("codec", Sarama.ACCEPTED_CODECS)
def test_sarama_records_are_at_their_acknowledged_offsets(job, codec):
    job.sarama.verify(codec)


def test_sarama_zstd_in_an_old_request_version_is_rejected(job):
    job.sarama.verify_rejected("zstd")


def test_every_key_is_at_its_acknowledged_revision(job):
    job.keys.verify()


@pytest.mark.skipif(not KUBE_APISERVER, reason="kube-apiserver is not installed")
def test_kubernetes_lists_and_watches_every_object_once(job):
    job.kubernetes.verify()


def test_single_replica_partitions_were_handed_over(job):
    messages = consume(job.cluster, "unreplicated")
    assert_exactly_once([(message.key(), message.value()) for message in messages], UNREPLICATED)


def test_admin_calls_worked_with_a_node_down(job):
    assert job.admin.returncode == 0, job.admin.stdout[-3000:] + job.admin.stderr[-3000:]


def test_admin_calls_work_on_the_new_nodes(job, java):
    java.run("AdminCalls", job.cluster.java_properties(), "replaced")
