"""What no client of Kafka's protocol should send: bytes that are no requests, requests that are small
and ask for much, and batches that are small and hold much; and clients that are many and say nothing.
After each the node still serves others, and its memory is bounded.
"""

import gzip
import random
import resource
import select
import socket
import struct

from harness.footprint import resident_bytes
from harness.scenarios import launch

PRODUCE, FETCH, LIST_OFFSETS, METADATA, OFFSET_FETCH, API_VERSIONS = 0, 1, 2, 3, 9, 18
CREATE_TOPICS, CONFIGS, LOG_DIRS, USERS, PRODUCERS = 19, 32, 35, 50, 61
INVALID_RECORD, MESSAGE_TOO_LARGE = 87, 10
GZIP, ZSTD = 1, 4

# Of a debug build, which the sanitized ones are larger than.
MEMORY_MAX = 1 << 30
SECONDS = 60
MANY = 200_000

# Of Linux; Python names it from 3.12 on.
IP_BIND_ADDRESS_NO_PORT = 24

IDLE, POLLS = 10_000, 3_000
# What all of these may cost the node.
IDLE_MEMORY_MAX = 128 << 20

# Clients that ask for 50 MB each and do not read them, and what they may cost together.
SLOW, ASKED = 60, 50_000_000
SLOW_MEMORY_MAX = 128 << 20


def compare(checks, _system):
    # The node begins with the soft limit that most systems set, and has to take the rest by itself.
    _, descriptors = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (1024, descriptors))
    with launch("martlet") as cluster:
        resource.setrlimit(resource.RLIMIT_NOFILE, (descriptors, descriptors))
        subject = Subject(checks, cluster.nodes[0])
        # First, as what others leave behind would be used again.
        idlers(subject, descriptors)
        slow_readers(subject)
        no_requests(subject)
        noise(subject)
        excess(subject)
        bombs(subject)
        wide_fetch(subject)
        twins(subject)
        promises(subject)
        crowds(subject)


def text(value):
    return struct.pack(">h", len(value)) + value


def compact(value):
    """A text of the newer versions; ours are short."""
    return bytes([len(value) + 1]) + value


def varint(number):
    out = b""
    while number > 0x7F:
        out += bytes([number & 0x7F | 0x80])
        number >>= 7
    return out + bytes([number])


def listed(elements):
    return struct.pack(">i", len(elements)) + b"".join(elements)


def request(api, version, body, flexible=False):
    head = struct.pack(">hhi", api, version, 7) + text(b"bad") + (b"\0" if flexible else b"")
    return struct.pack(">i", len(head) + len(body)) + head + body


class Subject:
    def __init__(self, checks, node):
        self.checks = checks
        self.node = node

    def connect(self, source=None):
        """From another address than 127.0.0.1, if one is named."""
        host, port = self.node.kafka.rsplit(":", 1)
        connection = socket.socket()
        connection.settimeout(SECONDS)
        if source:
            # A port is found at once if it need not be free for all destinations.
            connection.setsockopt(socket.IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, 1)
            connection.bind((source, 0))
        connection.connect((host, int(port)))
        return connection

    def connections(self, count, source):
        """No faster than the node takes them: who finds its queue full is kept waiting for a second."""
        found = []
        while len(found) < count:
            found += [self.connect(source) for _ in range(min(100, count - len(found)))]
            self.versions()
        return found

    def ask(self, data):
        """The answer without its head; nothing if the connection ends instead."""
        with self.connect() as connection:
            try:
                connection.sendall(data)
                stream = connection.makefile("rb")
                head = stream.read(4)
                return stream.read(struct.unpack(">i", head)[0])[4:] if len(head) == 4 else b""
            except ConnectionError:
                return b""

    def versions(self):
        """By API: the first and the last version."""
        answer = self.ask(request(API_VERSIONS, 0, b""))
        count = struct.unpack_from(">i", answer, 2)[0]
        return {api: (first, last) for api, first, last in
                (struct.unpack_from(">hhh", answer, 6 + 6 * place) for place in range(count))}

    def still_serves(self, after):
        serves = self.node.is_running and len(self.versions()) > 40
        memory = resident_bytes(self.node) if self.node.is_running else 0
        self.checks.check(f"after {after}: serves, memory bounded", serves and memory < MEMORY_MAX,
                          f"{memory >> 20} MiB\n{self.node.log[-1500:]}")


def idlers(subject, descriptors):
    """Connections that say nothing, and fetches that wait for a record in an empty topic."""
    room = descriptors * 3 // 4 - 500  # The node reserves descriptors for storage and peers.
    count = min(POLLS, room // 4)
    idle = min(IDLE, room - count)
    if idle < IDLE:
        print(f"fewer than {IDLE}, as a process may have {descriptors} descriptors", flush=True)
    subject.ask(request(CREATE_TOPICS, 2, listed([new_topic(b"quiet")]) + struct.pack(">ib", 5000, 0)))
    before = resident_bytes(subject.node)
    # Addresses of their own leave 127.0.0.1 its ports.
    silent = subject.connections(idle, "127.0.0.3")
    place = text(b"quiet") + listed([struct.pack(">iqi", 0, 0, 1 << 20)])
    fetch = request(FETCH, 4, struct.pack(">iiiib", -1, 600_000, 1, 1 << 20, 0) + listed([place]))
    waiting = select.poll()
    polls = {}
    for connection in subject.connections(count, "127.0.0.4"):
        connection.sendall(fetch)
        waiting.register(connection, select.POLLIN)
        polls[connection.fileno()] = connection
    subject.still_serves(f"{idle} idle connections and {count} fetches that wait")
    grown = resident_bytes(subject.node) - before
    subject.checks.check("they cost little memory", grown < IDLE_MEMORY_MAX, f"{grown >> 20} MiB")
    subject.checks.equal("and have no answer yet", waiting.poll(0), [])
    part = compressed_batch(gzip.compress(b"\x0c\0\0\0\1\1\0"), 1)
    produce(subject, b"quiet", part)
    answered = 0
    while ready := waiting.poll(SECONDS * 1000) if polls else []:
        for descriptor, _ in ready:
            waiting.unregister(descriptor)
            with polls.pop(descriptor) as connection:
                answered += part[17:] in connection.recv(1000)
    subject.checks.equal("a record answers all fetches", answered, count)
    for connection in [*silent, *polls.values()]:
        connection.close()


def slow_readers(subject):
    """What they are to get is in memory once, however many they are; others get it meanwhile."""
    # Their records are of 1970.
    topic = new_topic(b"large", [text(b"retention.ms") + text(b"-1")])
    subject.ask(request(CREATE_TOPICS, 2, listed([topic]) + struct.pack(">ib", 5000, 0)))
    header = b"\2\0" + varint(2_000_000) + random.Random(1).randbytes(1_000_000)
    batch = compressed_batch(gzip.compress(record(header), 0), 1)
    for _ in range(ASKED // 1_000_000):
        produce(subject, b"large", batch)
    partition = struct.pack(">iqi", 0, 0, ASKED)
    fetch = request(FETCH, 4, struct.pack(">iiiib", -1, 1000, 1, ASKED, 0)
                    + listed([text(b"large") + listed([partition])]))
    subject.ask(fetch)
    before = resident_bytes(subject.node)
    slow = [subject.connect() for _ in range(SLOW)]
    for connection in slow:
        connection.sendall(fetch)
    for _ in range(3):
        subject.checks.check("among slow readers: others get records", len(subject.ask(fetch)) > 1_000_000)
    grown = resident_bytes(subject.node) - before
    subject.checks.check(f"{SLOW} clients that ask for {ASKED} bytes and do not read: memory bounded",
                         grown < SLOW_MEMORY_MAX, f"{grown >> 20} MiB more")
    for connection in slow:
        connection.close()


def new_topic(name, settings=()):
    """With one partition on one node."""
    return text(name) + struct.pack(">ih", 1, 1) + listed([]) + listed(settings)


def no_requests(subject):
    """The connection ends, without an answer."""
    for name, data in {
        "no length": b"\0\0\0\0",
        "a negative length": b"\xff\xff\xff\xff",
        "a length of 2 GiB": b"\x7f\xff\xff\xff",
        "HTTP": b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n",
        "TLS where there is none": b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03" + bytes(600),
        "an API that is not there": request(999, 0, b""),
        "a version that is not there": request(METADATA, 99, b""),
        "a request that ends early": request(METADATA, 1, b"\0\0"),
        "a tag twice": request(METADATA, 9, b"\0\1\0\0" + b"\2\5\0\5\0", flexible=True),
    }.items():
        subject.checks.equal(f"{name}: the connection ends", subject.ask(data), b"")
    subject.still_serves("bytes that are no requests")


def noise(subject):
    """Every API in its first and last version, with chance for a body, and with huge counts."""
    chance = random.Random(1)
    for api, versions in subject.versions().items():
        for version in sorted(set(versions)):
            for body in (b"\x7f\xff\xff\xff" * 50, b"\xff" * 200, bytes(200), chance.randbytes(300)):
                with subject.connect() as connection:
                    connection.sendall(request(api, version, body, flexible=version > 8))
    subject.still_serves("noise for every API")


def excess(subject):
    """One thing named very often; the answer may be short, a refusal, or none."""
    subject.ask(request(METADATA, 4, listed([text(b"orders")]) + b"\1"))
    partitions = listed([struct.pack(">iq", 0, 1)] * MANY)
    offsets = struct.pack(">ib", -1, 0) + listed([text(b"orders") + partitions])
    topic = text(b"new") + struct.pack(">ihii", 1, 1, 0, 0)
    group = compact(b"g") + b"\0\0"
    config = b"\2" + text(b"orders") + struct.pack(">i", -1)
    for name, data in {
        "topics": request(METADATA, 1, listed([text(b"orders")] * MANY)),
        "offsets": request(LIST_OFFSETS, 2, offsets),
        "groups": request(OFFSET_FETCH, 8, varint(MANY + 1) + group * MANY + b"\0\0", True),
        "new topics": request(CREATE_TOPICS, 2, listed([topic] * MANY) + struct.pack(">ib", 1000, 1)),
        "settings": request(CONFIGS, 1, listed([config] * MANY) + b"\1"),
        "directories": request(LOG_DIRS, 1, listed([text(b"orders") + listed([])] * MANY)),
        "users": request(USERS, 0, varint(MANY + 1) + (compact(b"u") + b"\0") * MANY + b"\0", True),
        "producers": request(
            PRODUCERS, 0, b"\2" + compact(b"orders") + varint(MANY + 1) + bytes(4 * MANY) + b"\0\0", True),
    }.items():
        subject.ask(data)
        subject.still_serves(f"{MANY} {name} of one name")


def bombs(subject):
    """Compressed records of a compacted topic, which must be looked into."""
    policy = text(b"cleanup.policy") + text(b"compact")
    topic = new_topic(b"latest", [policy])
    subject.ask(request(CREATE_TOPICS, 2, listed([topic]) + struct.pack(">ib", 5000, 0)))
    # A hundred million zeros; and records without keys, as many as fit into the limit.
    keyless = b"\x0c\0\0\0\1\1\0"
    sound = record(b"\0")
    # A frame of zstd with one raw block, behind what its head says of window and dictionary.
    magic, block = b"\x28\xb5\x2f\xfd", struct.pack("<I", len(sound) << 3 | 1)[:3] + sound
    for name, batch, code in (
        ("a batch of 100 MB", compressed_batch(gzip.compress(bytes(100_000_000)), 1), MESSAGE_TOO_LARGE),
        ("a batch without keys", compressed_batch(gzip.compress(keyless * 1_000_000), 1_000_000), INVALID_RECORD),
        ("a batch compressed twice", compressed_batch(gzip.compress(gzip.compress(sound)), 1), INVALID_RECORD),
        ("a million headers that are not there",
         compressed_batch(gzip.compress(record(varint(2_000_000))), 1), INVALID_RECORD),
        ("a dictionary", compressed_batch(magic + b"\1\0\7" + block, 1, ZSTD), INVALID_RECORD),
    ):
        answer = produce(subject, b"latest", batch)
        subject.checks.equal(f"{name} is refused", answer[20:22], struct.pack(">h", code))
        # Who wants no answer hears of it by the end of the connection, as from Kafka.
        answer = produce(subject, b"latest", batch, acks=0)
        subject.checks.equal(f"{name} with acks=0: the connection ends", answer, b"")
        subject.still_serves(name)
    for name, batch in (
        ("a million headers", compressed_batch(gzip.compress(record(varint(2_000_000) + b"\0\1" * 1_000_000)), 1)),
        ("a window of 2 GiB", compressed_batch(magic + b"\0\xa8" + block, 1, ZSTD)),
    ):
        subject.checks.equal(f"a record with {name} is taken", produce(subject, b"latest", batch)[20:22], b"\0\0")
        subject.still_serves(name)


def wide_fetch(subject):
    """All that a number can ask for, of each of 10,000 partitions: the same 50 MB each time."""
    most = 2**31 - 1
    partitions = listed([struct.pack(">iqi", 0, 0, most)] * 10_000)
    fetch = struct.pack(">iiiib", -1, 1000, most, most, 0) + listed([text(b"large") + partitions])
    answer = subject.ask(request(FETCH, 4, fetch))
    subject.checks.check("a fetch of 10,000 times 2 GiB gets some", 1_000_000 < len(answer) < 100 << 20, len(answer))
    subject.still_serves("that fetch")


def twins(subject):
    """Requests that all have one number are answered in their order."""
    with subject.connect() as connection:
        connection.sendall((request(API_VERSIONS, 0, b"") + request(METADATA, 1, listed([]))) * 50)
        stream = connection.makefile("rb")
        answers = [stream.read(struct.unpack(">i", stream.read(4))[0]) for _ in range(100)]
    subject.checks.check("one correlation number for 100 requests",
                         answers[0] != answers[1] and answers == answers[:2] * 50)


def produce(subject, topic, batch, acks=-1):
    """To the first partition; the error's code is at bytes 20 and 21 of the answer for a name of six."""
    batches = listed([text(topic) + listed([struct.pack(">ii", 0, len(batch)) + batch])])
    return subject.ask(request(PRODUCE, 7, struct.pack(">hhi", -1, acks, 5000) + batches))


def record(headers):
    """The first of its batch, with a key and without a value."""
    body = b"\0\0\0\2k\1" + headers
    return varint(2 * len(body)) + body


def compressed_batch(payload, count, codec=GZIP):
    """A record batch of version 2."""
    body = struct.pack(">hiqqqhii", codec, count - 1, 0, 0, -1, -1, -1, count) + payload
    head = struct.pack(">ibI", -1, 2, crc32c(body))
    return struct.pack(">qi", 0, len(head) + len(body)) + head + body


def crc32c(data):
    table = []
    for byte in range(256):
        for _ in range(8):
            byte = byte >> 1 ^ (0x82F63B78 if byte & 1 else 0)
        table.append(byte)
    checksum = 0xFFFFFFFF
    for byte in data:
        checksum = checksum >> 8 ^ table[(checksum ^ byte) & 0xFF]
    return checksum ^ 0xFFFFFFFF


def promises(subject):
    """Connections that announce a large request and send a byte of it."""
    connections = [subject.connect() for _ in range(300)]
    for connection in connections:
        connection.sendall(struct.pack(">i", 100 << 20) + b"\0")
    subject.still_serves("300 requests of 100 MiB that do not come")
    for connection in connections:
        connection.close()


def crowds(subject):
    """One machine fills the memory that requests share; another one's large request is served still."""
    part = bytes(90 << 20)
    crowd = []
    slow = subject.connect()
    padded = request(API_VERSIONS, 0, bytes(8 << 20))
    slow.sendall(padded[:4 << 20])
    for _ in range(16):
        connection = subject.connect("127.0.0.2")
        crowd.append(connection)
        try:
            connection.sendall(struct.pack(">i", 100 << 20) + part)
        except ConnectionError:
            pass  # It was sent away, as it should be.
    slow.sendall(padded[4 << 20:])
    head = slow.makefile("rb").read(8)
    subject.checks.equal("a large request among a crowd's is answered", head[4:], padded[8:12])
    for connection in [slow, *crowd]:
        connection.close()
    subject.checks.check("after a crowd: serves", len(subject.versions()) > 40)
