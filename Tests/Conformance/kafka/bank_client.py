"""Orders of transfers are read by a group of tellers, who book each in two accounts.

The two bookings and how far the group has come are one transaction. Tellers are processes and die in the
middle of their work, too. An auditor reads what is committed all the while: every order is booked once,
and the sum of all accounts is zero.
"""

import random
import sys
import threading
import time

from confluent_kafka import (
    Consumer, IsolationLevel, KafkaError, KafkaException, Producer, TopicPartition)
from confluent_kafka.admin import AdminClient, NewTopic, OffsetSpec
from saying import check, equal
from workers import PATIENCE, Worker

BROKERS = sys.argv[1]
ACCOUNTS = 6
TELLERS = 3
SECONDS_PER_DEATH = 6


class Teller:
    def __init__(self, name, say):
        self.say = say
        self.producer = Producer({"bootstrap.servers": BROKERS, "transactional.id": name,
                                  "transaction.timeout.ms": 30000})
        # Who comes again under this name has its partitions at once.
        self.consumer = Consumer({"bootstrap.servers": BROKERS, "group.id": "tellers",
                                  "group.instance.id": name, "auto.offset.reset": "earliest",
                                  "enable.auto.commit": False, "isolation.level": "read_committed",
                                  "session.timeout.ms": 6000})

    def open(self):
        self.producer.init_transactions(PATIENCE)
        self.consumer.subscribe(["orders"])

    def book(self):
        """A handful of orders in one transaction."""
        self.say("at work")
        heard = self.consumer.consume(20, 0.3)
        for each in heard:
            # A static member that comes back after a time-out may be told that another has its name; it is
            # given nothing any more.
            if each.error() is not None and each.error().code() == KafkaError._FATAL:
                raise KafkaException(each.error())
        taken = [each for each in heard if each.error() is None]
        if not taken:
            return
        self.producer.begin_transaction()
        for message in taken:
            number, source, target, amount = message.value().decode().split()
            for account, change in ((source, f"-{amount}"), (target, amount)):
                self.producer.produce(
                    "accounts", value=f"{number} {change}", partition=int(account))
        self.producer.send_offsets_to_transaction(
            self.consumer.position(self.consumer.assignment()),
            self.consumer.consumer_group_metadata(), PATIENCE)
        self.conclude("committed", self.producer.commit_transaction)

    def abort(self):
        self.conclude("aborted", self.producer.abort_transaction)

    def conclude(self, outcome, call):
        """Until it is known how the transaction ended."""
        while True:
            try:
                call(PATIENCE)
                return self.say(outcome)
            except KafkaException as error:
                if not error.args[0].retriable():
                    raise
                self.say("at work")


def work(mouth, name):
    """Whatever goes wrong, the transaction is aborted and the teller begins where the group is."""
    while True:
        teller = Teller(name, mouth.send)
        try:
            teller.open()
            while True:
                teller.book()
        except KafkaException as error:
            mouth.send("begun anew")
            if error.args[0].txn_requires_abort():
                try:
                    teller.abort()
                except KafkaException:
                    pass  # who comes next under this name ends it
        finally:
            teller.consumer.close()


def audit(mouth):
    """Reads the accounts from their beginning on, and only what is committed."""
    consumer = Consumer({"bootstrap.servers": BROKERS, "group.id": "auditor",
                         "isolation.level": "read_committed", "enable.auto.commit": False})
    consumer.assign([TopicPartition("accounts", account, 0) for account in range(ACCOUNTS)])
    while True:
        mouth.send([(message.partition(), message.offset(), message.value().decode())
                    for message in consumer.consume(1000, 0.2) if message.error() is None])


class Orders(threading.Thread):
    """Writes orders, numbered, each once."""

    def __init__(self):
        super().__init__()
        self.count = 0
        self.is_stopping = threading.Event()

    def run(self):
        producer = Producer({"bootstrap.servers": BROKERS, "enable.idempotence": True,
                             "message.timeout.ms": 120000})
        chance = random.Random(1)
        while not self.is_stopping.is_set():
            source, target = chance.sample(range(ACCOUNTS), 2)
            producer.produce(
                "orders", value=f"{self.count} {source} {target} {chance.randint(1, 100)}")
            self.count += 1
            producer.poll(0)
            time.sleep(0.004)
        equal("every order is acknowledged", producer.flush(120), 0)


class Bank:
    def __init__(self):
        self.tellers = [Worker(work, f"teller-{number}") for number in range(TELLERS)]
        self.auditor = Worker(audit)
        self.tallies = {"committed": 0, "aborted": 0, "begun anew": 0, "killed": 0}
        # By partition and offset, as an auditor that begins anew reads them again.
        self.bookings = {}
        self.changed = []

    def hear(self):
        for teller in self.tellers:
            for word in teller.hear():
                if word in self.tallies:
                    self.tallies[word] += 1
        for found in self.auditor.hear():
            for *place, text in found:
                if self.bookings.setdefault(tuple(place), text) != text:
                    self.changed.append((place, text))

    def lose(self, teller):
        teller.end()
        teller.begin()
        self.tallies["killed"] += 1

    def changes(self):
        """Those of all accounts, by order."""
        found = {}
        for text in self.bookings.values():
            number, change = text.split()
            found.setdefault(int(number), []).append(int(change))
        return found

    def close(self):
        for worker in [*self.tellers, self.auditor]:
            worker.end()


def ends(isolation):
    """Of each account, as its leader tells them to a client that knows nothing of earlier ones."""
    admin = AdminClient({"bootstrap.servers": BROKERS})
    wanted = {TopicPartition("accounts", account): OffsetSpec.latest() for account in range(ACCOUNTS)}
    found = admin.list_offsets(wanted, isolation_level=isolation, request_timeout=PATIENCE)
    return [found[place].exception() or found[place].result().offset for place in wanted]


def main():
    admin = AdminClient({"bootstrap.servers": BROKERS})
    for future in admin.create_topics(
            [NewTopic("orders", 4, 3), NewTopic("accounts", ACCOUNTS, 3)]).values():
        future.result(60)
    orders, bank, chance = Orders(), Bank(), random.Random(2)
    orders.start()
    while bank.tallies["committed"] == 0:
        bank.hear()
        time.sleep(0.1)
    print("started", flush=True)  # Program.has_begun waits for this line.
    threading.Thread(target=lambda: (sys.stdin.readline(), orders.is_stopping.set()), daemon=True).start()
    death = time.monotonic() + SECONDS_PER_DEATH
    while orders.is_alive():
        bank.hear()
        if time.monotonic() > death:
            bank.lose(chance.choice(bank.tellers))
            death += SECONDS_PER_DEATH
        time.sleep(0.1)
    deadline = time.monotonic() + 150
    while len(bank.bookings) < 2 * orders.count and time.monotonic() < deadline:
        bank.hear()
        time.sleep(0.1)
    # What would come twice comes now.
    deadline = time.monotonic() + 3
    while time.monotonic() < deadline:
        bank.hear()
        time.sleep(0.1)
    bank.close()
    # Where the two ends differ, a transaction hangs; else it is the auditor that does.
    check("the auditor has read all bookings", len(bank.bookings) >= 2 * orders.count,
          f"accounts are stable up to {ends(IsolationLevel.READ_COMMITTED)}, "
          f"and end at {ends(IsolationLevel.READ_UNCOMMITTED)}")
    changes = bank.changes()
    equal("every order is booked", sorted(set(range(orders.count)) - set(changes))[:10], [])
    odd = {number: each for number, each in changes.items() if len(each) != 2 or sum(each) != 0}
    equal("each once, in two accounts", dict(list(odd.items())[:10]), {})
    equal("the sum of all accounts is zero", sum(map(sum, changes.values())), 0)
    equal("what was read once is the same when it is read again", bank.changed[:10], [])
    check(f"{orders.count} orders; tellers: {bank.tallies}", bank.tallies["killed"] > 0)


if __name__ == "__main__":
    main()
