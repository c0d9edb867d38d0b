internal import MartletModel

/// What a durable key has beside its string; a string that never had an expiry has none.
///
/// It is small enough to stay in memory, so a key can be replaced or deleted without a read from the disk.
///
///     expiry: 8 bytes · type: 1 byte · for a collection, its size: varint · its ID
///
/// If the type's highest bit is set, a `RowSummary` precedes the ID: two varints, and the header with its length.
struct KeyMetadata {
    private static let hasSummary: UInt8 = 0x80

    /// In milliseconds since the Unix epoch; zero if the key does not expire.
    var expiresAt: Int64 = 0
    var type = ValueType.string
    var count = 0
    var summary = RowSummary()
    var collection = ByteSlice.empty

    init() {}

    init(expiresAt: Int64, of value: StoredCollection?) {
        self.expiresAt = expiresAt
        guard let value else { return }
        (type, count, summary, collection) = (value.type, value.count, value.summary, value.id)
    }

    init?(_ bytes: ByteSlice) {
        var reader = ByteReader(bytes)
        guard let expiry: Int64 = try? reader.integer(), expiry >= 0,
            let code = try? reader.byte(), let type = ValueType(rawValue: code & ~Self.hasSummary)
        else { return nil }
        (expiresAt, self.type) = (expiry, type)
        guard type != .string else { return }
        guard let size = try? reader.varint(), (1..<1 << 48).contains(size) else { return nil }
        if code & Self.hasSummary != 0 {
            summary.dueAt = Int64(clamping: reader.number())
            summary.endsAt = Int64(clamping: reader.number())
            guard let header = try? reader.lengthPrefixed() else { return nil }
            summary.header = header
        }
        guard !reader.isAtEnd else { return nil }
        (count, collection) = (Int(size), bytes.dropping(reader.position))
    }

    var encoded: ByteSlice {
        var writer = ByteWriter(capacity: 32)
        writer.integer(expiresAt)
        let isSummarized = summary.dueAt != 0 || type == .stream
        writer.byte(type.rawValue | (isSummarized ? Self.hasSummary : 0))
        guard type != .string else { return writer.slice }
        writer.varint(UInt64(count))
        if isSummarized {
            writer.varint(UInt64(clamping: summary.dueAt))
            writer.varint(UInt64(clamping: summary.endsAt))
            writer.lengthPrefixed(summary.header)
        }
        writer.slice(collection)
        return writer.slice
    }

    /// A hash also expires with the last of its fields.
    func isExpired(at now: Int64) -> Bool {
        expiresAt != 0 && now > expiresAt || summary.hasEnded(at: now)
    }

    /// The time after which the key has expired or has something to reclaim, or zero.
    var dueAt: Int64 { summary.dueAt(withKeyExpiry: expiresAt) }

    func isDue(at now: Int64) -> Bool { dueAt != 0 && now > dueAt }
}
