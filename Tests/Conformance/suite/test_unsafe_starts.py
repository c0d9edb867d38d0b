"""A node refuses a start that would weaken a guarantee or ignore a setting, unless it is asked by name."""

import pytest

from harness import run, wait_until


def refusal(node, **options):
    done = run(*node.command, check=False, **options)
    assert done.returncode == 1, done.stderr
    return done.stderr


def test_a_node_without_a_key_joins_an_encrypted_cluster_only_by_name(make_cluster):
    cluster = make_cluster(1, start=False)
    key = cluster.folder / "wrapping.key"
    key.write_text(bytes(range(32)).hex())
    cluster.nodes[0].flags += ["--encryption-key-file", key]
    cluster.start().etcd().put(b"card", b"4111")
    node = cluster.new_node()
    wait_until(lambda: cluster.cli("cluster", "add", "--learner", node.peer), "add", ignore=AssertionError)

    assert "--join-unencrypted" in refusal(node)
    assert not (node.data / "node.json").exists()
    node.flags += ["--join-unencrypted"]
    node.start(wait=False)
    wait_until(lambda: cluster.cli("cluster", "promote", node.name), "promote", ignore=AssertionError)
    node.wait_ready()
    assert cluster.etcd(node).get(b"card") == b"4111"


def test_a_file_system_with_unreliable_syncs_is_used_only_by_name(make_cluster):
    cluster = make_cluster(1, start=False)
    [node] = cluster.nodes
    backing, mount = cluster.folder / "backing", cluster.folder / "fuse"
    backing.mkdir()
    mount.mkdir()
    if run("sh", "-c", 'bindfs "$0" "$1"', backing, mount, check=False).returncode:
        pytest.skip("cannot mount a FUSE file system with bindfs")
    try:
        node.data = mount / "data"
        assert "on FUSE, a sync can succeed" in refusal(node)
        node.flags += ["--allow-unreliable-sync"]
        cluster.start().etcd().put(b"key", b"value")
        assert cluster.etcd().get(b"key") == b"value"
        node.stop()
    finally:
        run("fusermount", "-uz", mount)


@pytest.mark.parametrize(
    ("name", "value", "cause"),
    [("PROTOCOL", "grpc", "http/protobuf"), ("CERTIFICATE", "missing.pem", "missing.pem")],
)
def test_an_unusable_tracing_variable_stops_the_node(make_cluster, name, value, cause):
    [node] = make_cluster(1, start=False).nodes
    variable = f"OTEL_EXPORTER_OTLP_{name}"
    error = refusal(node, env={"OTEL_EXPORTER_OTLP_ENDPOINT": "http://127.0.0.1:1", variable: value})
    assert variable in error and cause in error
