public import MartletModel

/// Rebuilds a `CoordinatorState` from snapshot chunks.
public struct CoordinatorAssembler: Sendable {
    private var assembled = CoordinatorState()
    private var hasHeader = false
    private var last: ByteSlice?

    public init() {}

    /// The state assembled so far; nil before the header.
    public var state: CoordinatorState? { hasHeader ? assembled : nil }

    /// Adds the next chunk, or throws if it is malformed or out of order.
    public mutating func receive(_ chunk: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(chunk)
        let number = try reader.byte()
        guard let kind = CoordinatorChunkKind(rawValue: number) else {
            throw .malformed("unknown coordinator chunk kind \(number)")
        }
        guard hasHeader == (kind != .header) else {
            throw .malformed("missing or duplicate header")
        }
        switch kind {
        case .header: try readHeader(from: &reader)
        case .group: try readGroup(from: &reader)
        case .offsets:
            guard let last else { throw .malformed("offsets without a group") }
            try readOffsets(of: last, from: &reader)
        case .pendingOffsets:
            guard let last else { throw .malformed("offsets without a group") }
            try readPending(of: last, from: &reader)
        case .consumers:
            guard let last else { throw .malformed("members without a group") }
            try readConsumers(of: last, from: &reader)
        case .transactions: try readTransactions(from: &reader)
        case .endedProducers: try readProducers(from: &reader)
        case .shareGroup:
            let (id, record) = try reader.shareGroup()
            assembled.shareGroups[id] = record
        }
    }

    private mutating func readHeader(from reader: inout ByteReader) throws(DecodeError) {
        assembled.time = try reader.time()
        assembled.applied = try reader.integer()
        assembled.producersTaken = try reader.milliseconds()
        guard reader.isAtEnd, assembled.applied < 1 << 62 else {
            throw .malformed("invalid coordinator header")
        }
        hasHeader = true
    }

    private mutating func readGroup(from reader: inout ByteReader) throws(DecodeError) {
        let id = try reader.name().compacted
        guard last.map({ $0 < id }) ?? true else { throw .malformed("groups out of order") }
        assembled.groups[id] = try reader.groupState()
        last = id
        try readOffsets(of: id, from: &reader)
    }

    private mutating func readOffsets(
        of group: ByteSlice,
        from reader: inout ByteReader
    ) throws(DecodeError) {
        while !reader.isAtEnd {
            let (topicPartition, offset) = try reader.offset()
            assembled.groups[group]?.offsets.set(topicPartition, to: offset)
        }
    }

    private mutating func readPending(
        of group: ByteSlice,
        from reader: inout ByteReader
    ) throws(DecodeError) {
        let producer = ProducerID(try reader.integer())
        let none = PendingOffsets(
            epoch: ProducerEpoch(try reader.integer()),
            stamp: TransactionStamp(try reader.integer())
        )
        while !reader.isAtEnd {
            let (topicPartition, offset) = try reader.offset()
            assembled.groups[group]?.pending[producer, default: none].offsets.set(
                topicPartition,
                to: offset
            )
        }
    }

    private mutating func readConsumers(
        of group: ByteSlice,
        from reader: inout ByteReader
    ) throws(DecodeError) {
        let change = try reader.consumers()
        guard reader.isAtEnd else { throw .malformed("trailing bytes after the members") }
        var record = assembled.groups[group]?.consumers ?? ConsumerGroupRecord()
        record.apply(change)
        assembled.groups[group]?.consumers = record
    }

    private mutating func readTransactions(from reader: inout ByteReader) throws(DecodeError) {
        while !reader.isAtEnd {
            var one = ByteReader(try reader.lengthPrefixed().compacted)
            let id = try one.name()
            assembled.transactions[id] = try one.transaction()
            guard one.isAtEnd else { throw .malformed("trailing bytes after a transaction") }
        }
    }

    private mutating func readProducers(from reader: inout ByteReader) throws(DecodeError) {
        while !reader.isAtEnd {
            let producer = ProducerID(try reader.integer())
            assembled.endedProducers[producer] = EndedProducer(
                epoch: ProducerEpoch(try reader.integer()),
                stamp: TransactionStamp(try reader.integer()),
                time: try reader.time()
            )
        }
    }
}

extension ByteReader {
    /// Reads a group, copying its record so that the chunk is not retained.
    fileprivate mutating func groupState() throws(DecodeError) -> GroupState {
        var state = GroupState()
        let bytes = try lengthPrefixed().compacted
        if !bytes.isEmpty {
            var reader = ByteReader(bytes)
            state.record = try reader.group()
            guard reader.isAtEnd else { throw .malformed("trailing bytes after a group record") }
        }
        if try flag() { state.emptySince = try time() }
        return state
    }
}
