public import MartletKafkaWire
public import MartletModel
internal import MartletStreams

/// A request of a share group to a partition's leader or to the group's coordinator.
public struct SharePeerRequest: Sendable, Equatable {
    public enum Operation: Sendable, Equatable {
        /// Asks the coordinator whether the group may start to consume the partition.
        case admit

        /// A subscribed group that has no progress is described at the log start; that needs level 16.
        case describe(isSubscribed: Bool)

        /// Gives a group without progress the log start or its `share.auto.offset.reset`; needs level 16.
        case start(appliesOffsetReset: Bool, stamp: UInt64)
        case reset(Offset, stamp: UInt64)
        case delete(stamp: UInt64)

        /// Appends a record batch to a partition of the dead-letter topic.
        case append(ByteSlice)
    }

    /// The partition's Raft group.
    public let partition: GroupID
    public let operation: Operation

    public init(_ partition: GroupID, _ operation: Operation) {
        self.partition = partition
        self.operation = operation
    }
}

/// The response to a `SharePeerRequest`.
public struct SharePeerResult: Sendable, Equatable {
    public var code: KafkaErrorCode

    /// For `describe`; -1 if the group has no progress in the partition.
    public var startOffset: Int64 = -1
    public var lag: Int64 = -1
    public var leaderEpoch: Int32 = -1

    /// For `admit`, the group's stamp.
    public var stamp: UInt64 = 0

    public init(_ code: KafkaErrorCode) { self.code = code }
}

/// One share group's requests to a node, which returns their results in the same order.
public struct SharePeerBatch: PeerMethod, Sendable, Equatable {
    public typealias Response = [SharePeerResult]
    public static let kind = PeerMessageKind.shareGroups

    public let group: ByteSlice
    public let requests: [SharePeerRequest]

    public init(_ requests: [SharePeerRequest], of group: ByteSlice) {
        (self.requests, self.group) = (requests, group)
    }

    public func accepts(_ response: Response) -> Bool { response.count == requests.count }

    private enum Kind: UInt8 {
        case request = 1
        case response = 2
    }

    private enum OperationKind: UInt8 {
        case admit = 1
        case describe = 2
        case reset = 3
        case delete = 4
        case append = 5
        case describeSubscribed = 6
        case start = 7
    }

    public static func encode(_ call: PeerCall<Self>, into writer: inout ByteWriter) {
        writer.byte(kind.rawValue)
        switch call {
        case .request(let id, let batch):
            writer.byte(Kind.request.rawValue)
            writer.integer(id)
            writer.lengthPrefixed(batch.group)
            for request in batch.requests { Self.write(request, into: &writer) }
        case .response(let id, let results):
            writer.byte(Kind.response.rawValue)
            writer.integer(id)
            for result in results {
                writer.integer(result.code.rawValue)
                writer.integer(result.startOffset)
                writer.integer(result.lag)
                writer.integer(result.leaderEpoch)
                writer.integer(result.stamp)
            }
        }
    }

    public static func decode(_ reader: inout ByteReader) throws(DecodeError) -> PeerCall<Self> {
        try reader.skip(1)
        guard let kind = Kind(rawValue: try reader.byte())
        else { throw .malformed("unknown share group message") }
        let id = try reader.integer(UInt64.self)
        switch kind {
        case .request:
            let group = try reader.lengthPrefixed(
                limit: CoordinatorServiceLimits.shareGroupIDBytesMax
            )
            var requests: [SharePeerRequest] = []
            while !reader.isAtEnd { requests.append(try Self.request(from: &reader)) }
            return .request(id: id, Self(requests, of: group))
        case .response:
            var results: [SharePeerResult] = []
            while !reader.isAtEnd {
                var result = SharePeerResult(KafkaErrorCode(rawValue: try reader.integer()))
                result.startOffset = try reader.integer()
                result.lag = try reader.integer()
                result.leaderEpoch = try reader.integer()
                result.stamp = try reader.integer()
                results.append(result)
            }
            return .response(id: id, results)
        }
    }

    private static func write(_ request: SharePeerRequest, into writer: inout ByteWriter) {
        writer.integer(request.partition.number)
        switch request.operation {
        case .admit: writer.byte(OperationKind.admit.rawValue)
        case .describe(let isSubscribed):
            writer.byte((isSubscribed ? OperationKind.describeSubscribed : .describe).rawValue)
        case .start(let appliesOffsetReset, let stamp):
            writer.byte(OperationKind.start.rawValue)
            writer.byte(appliesOffsetReset ? 1 : 0)
            writer.integer(stamp)
        case .reset(let offset, let stamp):
            writer.byte(OperationKind.reset.rawValue)
            writer.integer(offset.number)
            writer.integer(stamp)
        case .delete(let stamp):
            writer.byte(OperationKind.delete.rawValue)
            writer.integer(stamp)
        case .append(let batch):
            writer.byte(OperationKind.append.rawValue)
            writer.lengthPrefixed(batch)
        }
    }

    private static func request(
        from reader: inout ByteReader
    ) throws(DecodeError)
        -> SharePeerRequest
    {
        let partition = GroupID(try reader.integer())
        guard let kind = OperationKind(rawValue: try reader.byte()) else {
            throw .malformed("unknown share group request")
        }
        switch kind {
        case .admit: return SharePeerRequest(partition, .admit)
        case .describe, .describeSubscribed:
            return SharePeerRequest(partition, .describe(isSubscribed: kind == .describeSubscribed))
        case .start:
            return SharePeerRequest(
                partition,
                .start(appliesOffsetReset: try reader.byte() != 0, stamp: try reader.integer())
            )
        case .reset:
            let offset = try reader.integer(Int64.self)
            guard (0...RecordLimits.offsetMax).contains(offset) else {
                throw .malformed("invalid offset \(offset)")
            }
            return SharePeerRequest(partition, .reset(Offset(offset), stamp: try reader.integer()))
        case .delete: return SharePeerRequest(partition, .delete(stamp: try reader.integer()))
        case .append:
            let batch = try reader.lengthPrefixed(limit: RecordLimits.batchBytesMax)
            return SharePeerRequest(partition, .append(batch))
        }
    }
}
