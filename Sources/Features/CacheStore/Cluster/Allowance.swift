internal import MartletModel

/// The memory that a batch may take at its home beyond its requests, for replies and for rows that it generates.
///
/// The home starts no unit once the replies have reached it. It undoes a unit that exceeds it alone, and if that
/// is the first, answers `needsMemory`. The sender then reserves so much, and sends the batch again.
public struct Allowance: Sendable, Equatable {
    public let bytes: Int

    /// Whether it also binds a single write to a volatile key, which is otherwise not recorded for undoing.
    public var isStrict: Bool

    public init(bytes: Int, isStrict: Bool) { (self.bytes, self.isStrict) = (bytes, isStrict) }

    init(from reader: inout ByteReader) throws(DecodeError) {
        (bytes, isStrict) = try (Int(reader.integer() as UInt32), reader.byte() != 0)
    }

    func write(to writer: inout ByteWriter) {
        writer.integer(UInt32(clamping: bytes))
        writer.byte(isStrict ? 1 : 0)
    }
}

extension UnitOutcome {
    /// The outcome of work whose batches have not all been executed, and may be sent again.
    public init(rejectedWith results: [BatchResult]) {
        var (total, lacksMemory) = (0, false)
        for result in results {
            switch result {
            case .needsMemory(let bytes): (total, lacksMemory) = (total + bytes, true)
            case .replies(_, let bytes, _): total += bytes.count
            case .rejected, .unknown: break
            }
        }
        self = lacksMemory ? .needsMemory(bytes: total) : .rejected
    }
}
