public import MartletModel

/// A partition's log command other than a plain append.
public enum PartitionCommand: Sendable, Equatable {
    /// Appends a transaction's first batch, verified when the producer's last marker was
    /// `lastMarker`.
    ///
    /// An intervening marker rejects it, which prevents a hanging transaction (KIP-890).
    case appendGuarded(batch: ByteSlice, lastMarker: Offset?)

    case writeMarker(TransactionMarker)

    /// Raises the log start for DeleteRecords or retention; −1 means the high watermark.
    case deleteRecords(before: Offset)

    case configure(PartitionConfiguration)

    /// Advances the compaction target and expires old tombstones.
    case compact(before: Offset, tombstoneMilliseconds: Int64)

    /// Skips the offsets that lost replicas may have assigned; only a forced recovery writes it, from level 16.
    case skip(to: Offset)
}

/// A transaction's end, as its coordinator has decided it.
public struct TransactionMarker: Sendable, Equatable {
    public var producerID: ProducerID
    public var producerEpoch: ProducerEpoch
    public var verdict: TransactionVerdict
    public var coordinatorEpoch: Int32

    /// The proposing leader's time in Unix milliseconds.
    public var timestamp: Int64

    /// Whether each transaction has its own epoch (`transaction.version` 2).
    ///
    /// A second marker for an epoch is then always a duplicate (KAFKA-17754).
    public var isEpochOwn: Bool

    /// The coordinator's record version, which keeps a late marker from ending a later transaction;
    /// 0 for an administrator's marker.
    public var stamp: UInt64

    public init(
        producerID: ProducerID,
        producerEpoch: ProducerEpoch,
        verdict: TransactionVerdict,
        coordinatorEpoch: Int32,
        timestamp: Int64,
        isEpochOwn: Bool,
        stamp: UInt64 = 0
    ) {
        self.producerID = producerID
        self.producerEpoch = producerEpoch
        self.verdict = verdict
        self.coordinatorEpoch = coordinatorEpoch
        self.timestamp = timestamp
        self.isEpochOwn = isEpochOwn
        self.stamp = stamp
    }
}

extension PartitionCommand {
    /// The first byte; the numbers are on disk.
    private enum Kind: UInt8 {
        case appendGuarded = 1
        case writeMarker = 2
        case deleteRecords = 3
        case configure = 4
        case compact = 5
        case skip = 6
    }

    public var encoded: ByteSlice {
        var writer = ByteWriter()
        switch self {
        case .appendGuarded(let batch, let lastMarker):
            writer.reserve(9 + batch.count)
            writer.byte(Kind.appendGuarded.rawValue)
            writer.integer(lastMarker?.number ?? -1)
            writer.slice(batch)
        case .writeMarker(let marker):
            writer.byte(Kind.writeMarker.rawValue)
            marker.encode(into: &writer)
        case .deleteRecords(let offset):
            writer.byte(Kind.deleteRecords.rawValue)
            writer.integer(offset.number)
        case .configure(let configuration):
            writer.byte(Kind.configure.rawValue)
            configuration.encode(into: &writer)
        case .compact(let end, let milliseconds):
            writer.byte(Kind.compact.rawValue)
            writer.integer(end.number)
            writer.integer(milliseconds)
        case .skip(let end):
            writer.byte(Kind.skip.rawValue)
            writer.integer(end.number)
        }
        return writer.slice
    }

    public init(decoding bytes: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(bytes)
        let number = try reader.byte()
        guard let kind = Kind(rawValue: number) else {
            throw .malformed("unknown partition command \(number)")
        }
        switch kind {
        case .appendGuarded:
            let marker = Offset(try reader.integer())
            let batch = try reader.slice(reader.remaining)
            self = .appendGuarded(batch: batch, lastMarker: marker < .zero ? nil : marker)
        case .writeMarker: self = .writeMarker(try TransactionMarker(&reader))
        case .deleteRecords: self = .deleteRecords(before: Offset(try reader.integer()))
        case .configure: self = .configure(try PartitionConfiguration(&reader))
        case .compact:
            let end = Offset(try reader.integer())
            let milliseconds = try reader.integer(Int64.self)
            guard end >= .zero, milliseconds >= 0 else {
                throw .malformed("invalid compaction offset \(end)")
            }
            self = .compact(before: end, tombstoneMilliseconds: milliseconds)
        case .skip:
            let end = Offset(try reader.integer())
            guard (0...RecordLimits.producedOffsetMax).contains(end.number) else {
                throw .malformed("invalid skip to offset \(end)")
            }
            self = .skip(to: end)
        }
        guard reader.isAtEnd else { throw .malformed("trailing bytes after a partition command") }
    }
}

extension TransactionMarker {
    fileprivate func encode(into writer: inout ByteWriter) {
        writer.integer(producerID.number)
        writer.integer(producerEpoch.number)
        writer.integer(verdict.rawValue)
        writer.integer(coordinatorEpoch)
        writer.integer(timestamp)
        writer.byte(isEpochOwn ? 1 : 0)
        writer.integer(stamp)
    }

    fileprivate init(_ reader: inout ByteReader) throws(DecodeError) {
        producerID = ProducerID(try reader.integer())
        producerEpoch = ProducerEpoch(try reader.integer())
        guard producerID.number >= 0, producerEpoch.number >= 0 else {
            throw .malformed("transaction marker without a producer")
        }
        let number = try reader.integer(Int16.self)
        guard let verdict = TransactionVerdict(rawValue: number) else {
            throw .malformed("invalid transaction result \(number)")
        }
        self.verdict = verdict
        coordinatorEpoch = try reader.integer()
        timestamp = try reader.integer()
        let flag = try reader.byte()
        guard flag <= 1 else { throw .malformed("invalid flag \(flag)") }
        isEpochOwn = flag == 1
        stamp = try reader.integer()
    }
}

extension PartitionConfiguration {
    /// No valid expiration; it introduces a `renameCount`, which needs feature level 14.
    private static let renameMarker: Int64 = -14

    /// Introduces a `renamedAt`, before the `renameMarker`.
    private static let renamedAtMarker: Int64 = -16

    func encode(into writer: inout ByteWriter) {
        if let renamedAt {
            writer.integer(Self.renamedAtMarker)
            writer.integer(renamedAt.number)
        }
        if renameCount > 0 {
            writer.integer(Self.renameMarker)
            writer.integer(renameCount)
        }
        writer.integer(producerExpirationMilliseconds)
    }

    init(_ reader: inout ByteReader) throws(DecodeError) {
        var expiration = try reader.integer(Int64.self)
        if expiration == Self.renamedAtMarker {
            renamedAt = Offset(try reader.integer())
            expiration = try reader.integer()
        }
        if expiration == Self.renameMarker {
            renameCount = try reader.integer()
            guard renameCount > 0 else { throw .malformed("a rename count of zero") }
            expiration = try reader.integer()
        }
        guard (1...StreamLimits.groupTimeMax).contains(expiration) else {
            throw .malformed("invalid producer expiration of \(expiration) ms")
        }
        producerExpirationMilliseconds = expiration
    }
}
