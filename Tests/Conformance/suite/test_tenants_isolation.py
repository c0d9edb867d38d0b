"""Two tenants use the same names with unmodified clients, on three secured nodes with one down."""

from contextlib import ExitStack, closing

import pytest
from confluent_kafka import Consumer, KafkaError, KafkaException, Producer
from confluent_kafka.admin import AdminClient

from harness import consume, create_topic, produce, wait_until
from harness.kubernetes import HTTP_ERRORS, KUBE_APISERVER, APIServer

NAMES = ("acme", "globex")


@pytest.fixture(scope="module")
def admins(tenants):
    return {name: tenants.create_tenant(name, "--admin", "kube-apiserver") for name in NAMES}


def error_of(action):
    with pytest.raises(KafkaException) as raised:
        action()
    return raised.value.args[0].code()


def test_librdkafka(admins):
    for name, admin in admins.items():
        create_topic(admin, "orders")
        produce(admin, "orders", [name.encode()])
    for name, admin in admins.items():
        assert "acme/orders" not in AdminClient(admin.kafka_config()).list_topics(timeout=30).topics
        config = {"group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False}
        with closing(Consumer(admin.kafka_config(config))) as consumer:
            consumer.subscribe(["orders"])
            message = wait_until(lambda consumer=consumer: consumer.poll(1), f"{name}'s record")
            assert message.value() == name.encode()
            consumer.commit(message, asynchronous=False)
        assert [message.value() for message in consume(admin, "orders")] == [name.encode()]


def test_librdkafka_is_denied_until_it_has_an_acl(tenants, admins, name):
    create_topic(admins["acme"], name)
    writer = tenants.create_user("acme/writer")
    plain = {"enable.idempotence": False}
    assert error_of(lambda: produce(writer, name, [b"no"], plain)) == KafkaError.TOPIC_AUTHORIZATION_FAILED
    tenants.allow("acme/writer", "--operation", "describe", "--topic", name)
    assert "write to any topic" in writer.cli("produce", name, "no", check=False).stderr
    tenants.allow("acme/writer", "--producer", "--topic", name)
    produce(writer, name, [b"yes"])
    assert "describe-configs" in writer.cli("topic", "describe", name).stderr
    assert error_of(lambda: consume(writer, name)) in (
        KafkaError.TOPIC_AUTHORIZATION_FAILED,
        KafkaError.GROUP_AUTHORIZATION_FAILED,
    )


@pytest.mark.long
def test_java_client(tenants, admins, java):
    for name, admin in admins.items():
        reader = tenants.create_user(f"{name}/reader")
        java.run("TenantCalls", admin.java_properties(), "java", name, reader.java_properties())


@pytest.mark.long
@pytest.mark.skipif(not KUBE_APISERVER, reason="kube-apiserver is not installed")
def test_kube_apiserver_needs_only_its_certificate(tenants, admins):
    path = "/api/v1/namespaces/default/configmaps"
    with ExitStack() as stack:
        servers = {}
        for name in admins:
            servers[name] = stack.enter_context(APIServer(tenants.certificate(f"{name}/kube-apiserver")))
            servers[name].wait_ready()
        for name, server in servers.items():
            body = {"metadata": {"name": "settings"}, "data": {"owner": name}}

            def is_stored(server=server, body=body):
                return server.call("POST", path, body)[0] in (201, 409)

            wait_until(is_stored, "a config map", ignore=HTTP_ERRORS)
        for name, server in servers.items():
            assert server.get(f"{path}/settings")["data"] == {"owner": name}
    assert not tenants.admin.etcdctl("get", "--prefix", "/registry", "--keys-only").stdout.strip()


def test_librdkafka_is_told_of_a_quota(tenants, admins, name):
    admin = admins["globex"]
    create_topic(admin, name)
    admin.cli("quota", "set", "--for-user", "admin", "write-rate=100000")
    tenants.sync()
    throttles = []
    producer = Producer(admin.kafka_config({"throttle_cb": throttles.append}))
    producer.produce(name, bytes(150_000))
    assert producer.flush(60) == 0

    def is_throttled():
        producer.poll(0.1)
        return any(event.throttle_time > 0 for event in throttles)

    wait_until(is_throttled, "a throttle time")
