"""Produces with librdkafka and puts with etcdctl until its input closes, and prints what is acknowledged.

Fails if a record is not delivered. Usage: writer.py TOPIC KAFKA_SETTINGS_AS_JSON ETCDCTL_COMMAND...
"""

import itertools
import json
import select
import subprocess
import sys

from confluent_kafka import Producer


def report(error, message):
    assert not error, error
    print("record", message.value().decode(), flush=True)


def main(topic, settings, *etcdctl):
    producer = Producer(json.loads(settings) | {"enable.idempotence": True, "log_level": 0})
    put = key = None
    for number in itertools.count():
        if select.select([sys.stdin], [], [], 0.02)[0]:
            break
        producer.produce(topic, str(number), key=str(number), on_delivery=report)
        producer.poll(0)
        if number % 20 == 0 and (put is None or put.poll() is not None):
            if put and put.returncode == 0:
                print("key", key, flush=True)
            key = f"{topic}/{number}"
            put = subprocess.Popen(
                [*etcdctl, "put", key, "x"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL
            )
    put.wait()
    assert producer.flush(100) == 0


if __name__ == "__main__":
    main(*sys.argv[1:])
