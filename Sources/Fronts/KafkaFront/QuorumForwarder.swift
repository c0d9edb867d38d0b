internal import Bytes
internal import KafkaWire
internal import Model

/// A peer message that forwards DescribeQuorum to the control leader, which alone knows each node's progress.
///
///     kind: UInt8 · request ID: UInt64 · in a response, a DescribeQuorum response
enum QuorumMessage {
    case request(id: UInt64)
    case response(id: UInt64, DescribeQuorumResponse.Partition)

    // These kinds share their first byte with `TransactionNote`.
    private static let requestKind: UInt8 = 0x40
    private static let responseKind: UInt8 = 0x41
    private static let headerBytes = 9
    private static let version: Int16 = 2

    var bytes: ByteSlice {
        var writer = ByteWriter()
        switch self {
        case .request(let id):
            writer.byte(Self.requestKind)
            writer.integer(id)
        case .response(let id, let quorum):
            writer.byte(Self.responseKind)
            writer.integer(id)
            var body = KafkaWriter()
            DescribeQuorumResponse(topics: [DescribeQuorumResponse.Topic(partitions: [quorum])])
                .encode(into: &body, version: Self.version)
            writer.slice(body.joined())
        }
        return writer.slice
    }

    /// Returns nil if the bytes are another kind of peer message.
    static func decode(_ bytes: ByteSlice) throws(DecodeError) -> QuorumMessage? {
        var reader = ByteReader(bytes)
        let kind = try reader.byte()
        guard kind == requestKind || kind == responseKind else { return nil }
        let id: UInt64 = try reader.integer()
        guard kind == responseKind else { return .request(id: id) }
        var body = KafkaReader(bytes[headerBytes..<bytes.count])
        let response = try DescribeQuorumResponse(decoding: &body, version: version)
        guard let quorum = response.topics.first?.partitions.first else {
            throw .malformed("a quorum description without a partition")
        }
        return .response(id: id, quorum)
    }
}

/// The DescribeQuorum requests that are waiting for the control leader's response.
struct QuorumForwarder {
    struct Pending {
        let request: DescribeQuorumRequest
        let call: Call
        let deadline: Instant
    }

    /// The requests in the order of their deadlines.
    private var waiting: [(id: UInt64, pending: Pending)] = []
    private var lastID: UInt64

    /// The boot count keeps request IDs unique across restarts.
    init(boots: UInt64) { lastID = boots << 40 }

    /// Returns the ID to send to the leader, or nil if too many requests are waiting.
    mutating func add(_ pending: Pending) -> UInt64? {
        guard waiting.count < Limits.forwardedQuorumRequestsMax else { return nil }
        lastID += 1
        waiting.append((lastID, pending))
        return lastID
    }

    mutating func take(_ id: UInt64) -> Pending? {
        guard let index = waiting.firstIndex(where: { $0.id == id }) else { return nil }
        return waiting.remove(at: index).pending
    }

    mutating func takeExpired(at now: Instant) -> Pending? {
        guard let first = waiting.first, first.pending.deadline <= now else { return nil }
        return waiting.removeFirst().pending
    }
}

extension Limits {
    /// DescribeQuorum requests waiting for the control leader; further ones get this node's own view.
    static let forwardedQuorumRequestsMax = 64
}
