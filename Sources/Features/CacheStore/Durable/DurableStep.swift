public import MartletController
internal import MartletFormats
public import MartletModel

/// What a batch asks of a durable prefix's partition; its form is part of the peer protocol.
public struct DurableStep: Sendable, Equatable {
    /// A walk over the partition's keys in the order of their `KeyPosition`.
    public struct Listing: Sendable, Equatable {
        enum Kind: UInt8 {
            case scan, count, clear
        }

        let kind: Kind
        var positions: Range<UInt64>

        /// For a scan: about the keys to examine, and those to return.
        var count = 0
        var pattern: ByteSlice = "*"
        var type: ByteSlice = "any"
    }

    /// Except for `execute`, `list` and `move`, the first reply is a `TransactionStatus` or an error.
    public enum Action: Sendable, Equatable {
        case execute

        /// The reply is an array of the next position, the number of examined keys, and the matching ones.
        case list(Listing)

        /// Execute the only unit, lock its keys and store its writes, without applying them.
        ///
        /// Unless it `waits`, a lock is a conflict.
        case prepare(StagedTransaction, waits: Bool)
        case commit(LockID)

        /// Discard the transaction, unless it is committed.
        case abort(LockID)

        /// Drop the record of a transaction that all participants have committed.
        case forget(LockID)

        /// An encoded `MoveStep`; the reply is a string with its `MoveReply`.
        case move(ByteSlice)

        var hasOperations: Bool {
            switch self {
            case .execute, .prepare: true
            case .list, .commit, .abort, .forget, .move: false
            }
        }

        /// Whether its sender has chosen the partition by the layout of the keys, which a move can outdate.
        var usesKeys: Bool {
            switch self {
            case .execute, .prepare, .list: true
            case .commit, .abort, .forget, .move: false
            }
        }
    }

    public var partition: DurablePartition
    public var action: Action

    /// Whether the tenant's storage quota is used up.
    public var isOverQuota = false

    /// Present if another node has forwarded the batch, and may send it again.
    public var delivery: Delivery?

    public init(_ action: Action, in partition: DurablePartition) {
        self.action = action
        self.partition = partition
    }

    /// Whether the step is repeated, or its transaction already holds locks in another partition.
    ///
    /// Only a round can tell what has become of the former. Batches that wait for those locks keep their memory.
    public var mustNotWaitForMemory: Bool {
        if delivery?.isRepeated == true { return true }
        guard case .prepare(let record, _) = action else { return false }
        return record.participants.first != partition.index
    }

    /// 0.2.0 sends the reach of a batch here.
    init(from reader: inout ByteReader, reach: inout Reach) throws(DecodeError) {
        partition = try DurablePartition(prefixID: reader.integer(), index: Int(reader.byte()))
        let flags = try reader.byte()
        isOverQuota = flags & 1 != 0
        var prefixes: [ByteSlice] = []
        for _ in 0..<(try reader.varint()) { prefixes.append(try reader.lengthPrefixed()) }
        reach = Reach(under: prefixes, spansSlots: flags & 2 != 0)
        switch try reader.byte() {
        case 0: action = .execute
        case 1: action = .list(try Listing(from: &reader))
        case 2:
            let record = try StagedTransaction(
                LockID(from: &reader),
                decoding: reader.lengthPrefixed()
            )
            action = .prepare(record, waits: try reader.byte() != 0)
        case 3: action = .commit(try LockID(from: &reader))
        case 4: action = .abort(try LockID(from: &reader))
        case 5: action = .forget(try LockID(from: &reader))
        case 6: action = .move(try reader.lengthPrefixed())
        default: throw .malformed("unknown action on a partition")
        }
        if flags & 4 != 0 { delivery = try Delivery(from: &reader) }
    }

    func write(to writer: inout ByteWriter) {
        func write(_ tag: UInt8, _ id: LockID) {
            writer.byte(tag)
            id.write(to: &writer)
        }
        writer.integer(partition.prefixID)
        writer.byte(UInt8(partition.index))
        writer.byte((isOverQuota ? 1 : 0) | (delivery == nil ? 0 : 4))
        writer.varint(0)
        switch action {
        case .execute: writer.byte(0)
        case .list(let listing):
            writer.byte(1)
            listing.write(to: &writer)
        case .prepare(let record, let waits):
            write(2, record.id)
            writer.lengthPrefixed(record.encoded)
            writer.byte(waits ? 1 : 0)
        case .commit(let id): write(3, id)
        case .abort(let id): write(4, id)
        case .forget(let id): write(5, id)
        case .move(let step):
            writer.byte(6)
            writer.lengthPrefixed(step)
        }
        delivery?.write(to: &writer)
    }
}

/// What a partition knows of a transaction after a step.
enum TransactionStatus: Int64 {
    /// It has no record: the transaction was aborted or is over, or a watched key has changed.
    case absent
    case prepared
    case committed

    /// Another transaction has locked one of the keys.
    case conflict

    /// Nil unless the step was executed without an error.
    init?(_ result: BatchResult) {
        guard let number = result.separateReplies.first?.decoded.integer else { return nil }
        self.init(rawValue: number)
    }
}

extension DurableStep.Listing {
    fileprivate init(from reader: inout ByteReader) throws(DecodeError) {
        let (kind, lower, upper) = try (
            Kind(rawValue: reader.byte()), reader.varint(), reader.varint()
        )
        guard let kind, lower <= upper, upper <= KeyPosition.end else {
            throw .malformed("a listing")
        }
        try self.init(
            kind: kind,
            positions: lower..<upper,
            count: Int(reader.integer() as UInt32),
            pattern: reader.lengthPrefixed(),
            type: reader.lengthPrefixed()
        )
    }

    fileprivate func write(to writer: inout ByteWriter) {
        writer.byte(kind.rawValue)
        writer.varint(positions.lowerBound)
        writer.varint(positions.upperBound)
        writer.integer(UInt32(clamping: count))
        writer.lengthPrefixed(pattern)
        writer.lengthPrefixed(type)
    }
}

extension Batch {
    /// A step without operations.
    public init(
        _ action: DurableStep.Action,
        in partition: DurablePartition,
        of tenant: TenantID,
        layout: UInt64 = 0
    ) {
        self.init(tenant: tenant, version: .two, epoch: 0, rules: layout)
        durable = DurableStep(action, in: partition)
    }

    /// Whether a batch for a partition can have an effect, beyond deleting keys that have expired.
    public var mayWriteRows: Bool {
        switch durable?.action {
        case .execute, nil: operations.contains(where: \.isWrite)
        case .list(let listing): listing.kind == .clear
        case .prepare, .commit, .abort, .forget, .move: true
        }
    }
}
