public import MartletKafkaWire
public import MartletModel
public import MartletStreams

/// A message about a transaction between the fronts of two nodes.
///
/// A transaction's coordinator, its partitions and the coordinators of its consumer groups can be led by
/// different nodes. Messages may be lost, duplicated or late, so every request is idempotent.
typealias TransactionMessage = PeerCall<TransactionPeerRequest>

/// An operation on some partitions and consumer groups of one transaction.
public struct TransactionPeerRequest: Sendable, Equatable {
    /// The raw values are on the wire.
    public enum Kind: UInt8, Sendable, CaseIterable {
        /// Asks the coordinator to add the targets to the transaction.
        case add = 1

        /// Asks the coordinator whether the targets are in the transaction.
        case verify = 2

        /// Asks the leader of the targets to write a marker.
        case commit = 3
        case abort = 4
    }

    var kind: Kind
    var identity: ProducerIdentity

    /// Whether the producer's epoch increases with each transaction (KIP-890).
    var raisesEpoch: Bool

    /// For a marker, the coordinator's term and the transaction that ends.
    var coordinatorEpoch: Int32
    var stamp: TransactionStamp
    var partitions: [TopicPartition]
    var groups: [ByteSlice]

    /// The timestamp for a commit's markers; nodes below feature level 16 cannot decode one.
    var decidedAt: Int64?

    public init(
        kind: Kind,
        identity: ProducerIdentity,
        raisesEpoch: Bool,
        coordinatorEpoch: Int32 = -1,
        stamp: TransactionStamp = .none,
        partitions: [TopicPartition] = [],
        groups: [ByteSlice] = []
    ) {
        self.kind = kind
        self.identity = identity
        self.raisesEpoch = raisesEpoch
        self.coordinatorEpoch = coordinatorEpoch
        self.stamp = stamp
        self.partitions = partitions
        self.groups = groups
    }

    var targetCount: Int { partitions.count + groups.count }
}

/// The result of a ``TransactionPeerRequest``.
public struct TransactionPeerResponse: Sendable, Equatable {
    /// One code for each partition, followed by one for each group.
    public var codes: [KafkaErrorCode]

    /// The coordinator's current transaction for the ID.
    public var stamp = TransactionStamp.none

    init(_ codes: [KafkaErrorCode], stamp: TransactionStamp = .none) {
        self.codes = codes
        self.stamp = stamp
    }

    /// Gives all targets of a request the same code.
    init(_ code: KafkaErrorCode, to request: TransactionPeerRequest) {
        codes = Array(repeating: code, count: request.targetCount)
    }
}

// On the wire: the kind, the request ID, then the fields; integers are little-endian.
extension TransactionPeerRequest: PeerMethod {
    public typealias Response = TransactionPeerResponse
    public static let kind = PeerMessageKind.transactions

    /// The first byte of a response; that of a request is its `Kind`.
    private static let responseKind: UInt8 = 0

    /// The first bytes of its requests and responses.
    public static let noteKinds = [responseKind] + Kind.allCases.map(\.rawValue)

    public func accepts(_ response: Response) -> Bool { response.codes.count == targetCount }

    public static func encode(_ call: PeerCall<Self>, into writer: inout ByteWriter) {
        switch call {
        case .request(let id, let request):
            writer.byte(request.kind.rawValue)
            writer.integer(id)
            request.encode(into: &writer)
        case .response(let id, let response):
            writer.byte(Self.responseKind)
            writer.integer(id)
            writer.integer(response.stamp.number)
            writer.varint(UInt64(response.codes.count))
            for code in response.codes { writer.integer(code.rawValue) }
        }
    }

    public static func decode(_ reader: inout ByteReader) throws(DecodeError) -> PeerCall<Self> {
        let kind = try reader.byte()
        let id: UInt64 = try reader.integer()
        if kind == Self.responseKind {
            let stamp = TransactionStamp(try reader.integer())
            let codes = try reader.list { (reader) throws(DecodeError) in
                KafkaErrorCode(rawValue: try reader.integer())
            }
            return .response(id: id, TransactionPeerResponse(codes, stamp: stamp))
        }
        guard let operation = Kind(rawValue: kind) else {
            throw .malformed("unknown peer message kind \(kind)")
        }
        return .request(id: id, try Self(operation, &reader))
    }

    fileprivate func encode(into writer: inout ByteWriter) {
        writer.lengthPrefixed(identity.transactionalID)
        writer.integer(identity.producer.number)
        writer.integer(identity.epoch.number)
        writer.byte(raisesEpoch ? 1 : 0)
        writer.integer(coordinatorEpoch)
        writer.integer(stamp.number)
        writer.varint(UInt64(partitions.count))
        for target in partitions {
            writer.lengthPrefixed(target.topic)
            writer.integer(target.partition)
        }
        writer.varint(UInt64(groups.count))
        for group in groups { writer.lengthPrefixed(group) }
        if let decidedAt { writer.integer(decidedAt) }
    }

    fileprivate init(_ kind: Kind, _ reader: inout ByteReader) throws(DecodeError) {
        self.kind = kind
        identity = ProducerIdentity(
            transactionalID: try reader.lengthPrefixed(),
            producer: ProducerID(try reader.integer()),
            epoch: ProducerEpoch(try reader.integer())
        )
        raisesEpoch = try reader.byte() != 0
        coordinatorEpoch = try reader.integer()
        stamp = TransactionStamp(try reader.integer())
        partitions = try reader.list { (reader) throws(DecodeError) in
            TopicPartition(topic: try reader.lengthPrefixed(), partition: try reader.integer())
        }
        groups = try reader.list { (reader) throws(DecodeError) in try reader.lengthPrefixed() }
        decidedAt = reader.isAtEnd ? nil : try reader.integer(Int64.self)
    }
}

extension ByteReader {
    /// Reads a counted list; each element takes at least one byte, which bounds the count.
    fileprivate mutating func list<Element>(
        _ read: (inout ByteReader) throws(DecodeError) -> Element
    ) throws(DecodeError) -> [Element] {
        let count = try varint()
        guard count <= UInt64(remaining) else { throw .truncated }
        var elements: [Element] = []
        for _ in 0..<count { elements.append(try read(&self)) }
        return elements
    }
}
