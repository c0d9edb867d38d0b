// Every user of a partition also handles its batches.
@_exported public import MartletModel

// Streams implements Kafka partitions as pure state machines.
//
// Offsets are assigned when a committed Raft entry is applied, so replicas never truncate and the
// high watermark is the log end.
//
// Batches are kept as received. The base offset and leader epoch are outside the checksum, so
// `StoredBatch` replaces the first 16 bytes on output. A payload is copied once, from the socket,
// and shared by the journal, peer frames, the partition and fetches.
//
// Callers perform I/O and decompression. The semantics follow Kafka's protocol guide and the cited
// KIPs.

/// Kafka's `isolation.level`.
public enum Isolation: Sendable {
    /// Everything up to the high watermark.
    case readUncommitted

    /// Everything up to the last stable offset, with the list of what was aborted.
    case readCommitted
}
