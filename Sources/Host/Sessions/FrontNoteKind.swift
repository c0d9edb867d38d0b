public import MartletBytes

/// The first byte of a peer note that belongs to a front other than Kafka's.
///
/// Every front sees every note. Kafka's notes begin with a byte below 0xc0, and the control plane's
/// (`ShardNoteKind`) never reach the fronts.
public enum FrontNoteKind: UInt8, Sendable {
    /// Calls and queries that the etcd front forwards to a keyspace's replicas.
    case keyspaceForwarding = 0xe7

    /// Audit and usage records on their way to their topic's leader, and its acknowledgements.
    case metering = 0xe8

    /// Requests for partitions' end offsets, from which a scrape computes consumer lag, and their answers.
    case endOffsets = 0xec

    /// Requests for a node's diagnostic report, and the parts of the report.
    case diagnostics = 0xe9

    /// Kafka connections of another node's in-process clients.
    case tunnel = 0xea

    /// A backup's requests to pause a tenant's transaction commits, and their answers.
    case commitBarrier = 0xee

    /// Cache commands on their way to the node that owns their keys, and the replies.
    case cache = 0xf1

    /// Requests between share coordinators and partition leaders, and their responses.
    case shareGroups = 0xf4

    public init?(of note: ByteSlice) {
        guard !note.isEmpty else { return nil }
        self.init(rawValue: note[0])
    }
}
