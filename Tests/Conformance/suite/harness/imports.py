"""Imports into partitions and keyspaces, with numbers that no mirror or snapshot would bring."""

import struct

from kafka.record.util import calc_crc32c

from .batches import Partition

SOURCE = "elsewhere"
PROMOTE = b"\3"


def begin_at(offset):
    return struct.pack("<bq", 1, offset)


def envelope(command):
    body = struct.pack(">hiqqqhii", 1 << 14 | 1 << 5, 0, 0, -1, -1, -1, -1, 1)
    body += struct.pack("<I", len(SOURCE)) + SOURCE.encode() + command
    return struct.pack(">qiibI", 0, len(body) + 9, -1, 2, calc_crc32c(body)) + body


def import_topic(cluster, name, start, writes=(), config=None):
    """Create and promote a topic. Each write is an end offset and a batch for its first offset, or None."""
    partition = Partition(cluster, name, {"import.source": SOURCE, "retention.ms": "-1"} | (config or {}))
    commands = [begin_at(start)]
    for end, batch in writes:
        placed = struct.pack(">q", start) + batch[8:] if batch else b""
        commands.append(struct.pack("<bqq", 2, start, end) + placed)
        start = end
    for command in [*commands, PROMOTE]:
        answer = partition.produce(envelope(command))
        assert answer.error_code == 0, answer
    cluster.cli("topic", "set", name, "import.source=")
    return partition


def import_highest_revision(client):
    """Make an untouched keyspace begin at revision 2^61."""
    call = client.channel.unary_unary("/martlet.v1.Imports/ImportKeyspace")
    begin, finish = "0801 120a 08808080808080808020", "0801 2200"
    for step in (begin, finish):
        call(bytes.fromhex(step), metadata=client.metadata, timeout=60)
