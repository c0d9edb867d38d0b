"""The secured fixtures really require credentials, and serve both protocols with a node down."""

import grpc
import pytest
from kafka.protocol.metadata import MetadataRequest

from harness import USER, consume, create_topic, produce


def test_keys_need_a_login(degraded):
    degraded.etcd().put(b"key", b"value")
    assert degraded.etcdctl("get", "key").stdout == "key\nvalue\n"
    assert degraded.cli("kv", "get", "key", "--values-only").stdout == "value\n"
    with pytest.raises(grpc.RpcError, match="user name is empty"):
        degraded.etcd(login=False).get(b"key")


def test_topics_need_a_login(degraded, name):
    create_topic(degraded, name)
    produce(degraded, name, [b"one", b"two"])
    assert [message.value() for message in consume(degraded, name)] == [b"one", b"two"]
    assert degraded.cli("consume", name).stdout == "one\ntwo\n"
    with pytest.raises(ConnectionError):
        degraded.raw_kafka(login=False).call(MetadataRequest(version=4, topics=[]))
    with pytest.raises(PermissionError):
        degraded.raw_kafka(login=False).login(USER, "wrong")
