internal import MartletModel

/// The first byte of a row's key; the rows are a stored format, which docs/design/durable.md describes.
///
/// Numbers in keys are big-endian, so that the rows are in their order.
enum RowTag: UInt8 {
    /// `e` · collection · section · the element's name or place
    case element = 0x65

    /// The state of a `PartitionMove`, and its log of changed rows
    case move = 0x76, moveLog = 0x64

    /// `g` · collection, for one that belongs to no key, and whose rows have yet to be deleted
    case garbage = 0x67

    /// `h` · first revision · random ID, for an epoch in `HistoryRows`
    case epoch = 0x68

    /// `q`; the value is the revision after which, up to the row's own, no client could see a change
    case quiet = 0x71

    /// `k` · position · key; the value is the string, or empty for a collection
    case key = 0x6b

    /// `m` · position · key, for a `KeyMetadata`
    case metadata = 0x6d

    /// `r` · sender · slot, for the receipt of a `Delivery`
    case receipt = 0x72

    /// `t` · transaction, for a `StagedTransaction`
    case transaction = 0x74

    /// `w` · transaction, for the writes that it has prepared
    case stagedWrites = 0x77

    /// `x` · position · key, for its registration in `WatchRows`
    case watch = 0x78

    func key(_ rest: ByteSlice) -> ByteSlice {
        var writer = ByteWriter(capacity: 1 + rest.count)
        writer.byte(rawValue)
        writer.slice(rest)
        return writer.slice
    }

    func key(at position: UInt64, name: ByteSlice = .empty) -> ByteSlice {
        var writer = ByteWriter(capacity: KeyPosition.byteCount + name.count)
        writer.bigEndian(UInt64(rawValue) << 56 | position)
        writer.slice(name)
        return writer.slice
    }

    /// The `key` and `metadata` rows of a key, in one allocation.
    static func rows(of key: CacheKey) -> (key: ByteSlice, metadata: ByteSlice) {
        let (position, size) = (KeyPosition.of(key), KeyPosition.byteCount + key.bytes.count)
        var writer = ByteWriter(capacity: 2 * size)
        writer.bigEndian(UInt64(Self.key.rawValue) << 56 | position)
        writer.slice(key.bytes)
        writer.bigEndian(UInt64(metadata.rawValue) << 56 | position)
        writer.slice(key.bytes)
        let both = writer.slice
        return (both[0..<size], both[size..<2 * size])
    }

    /// The keys of all rows with this tag.
    var keys: Range<ByteSlice> { ByteSlice([rawValue])..<ByteSlice([rawValue + 1]) }

    func keys(at positions: Range<UInt64>) -> Range<ByteSlice> {
        key(at: positions.lowerBound)..<key(at: positions.upperBound)
    }
}

/// The order of a prefix's keys: database (8 bits), slot (16) and the key's CRC-32C (32).
///
/// A cursor is such a position, so it stays valid through writes and on any replica.
enum KeyPosition {
    /// With the row's tag.
    static let byteCount = 8
    static let end = start(of: UInt8(CacheKey.databaseCount))

    /// Marks a cursor of `SCAN` as a position within a database; it stays exact as a Lua number.
    private static let cursorMark: UInt64 = 1 << 52
    private static let cursorMask = UInt64(HashSlot.count) << 32 - 1

    static func of(_ key: CacheKey) -> UInt64 {
        start(ofSlot: HashSlot.of(key.bytes), in: key.database) | UInt64(CRC32C.of(key.bytes))
    }

    /// Takes the key of a `key` or `metadata` row.
    static func of(row key: ByteSlice) -> UInt64 { key.bigEndian(at: 0) & (UInt64.max >> 8) }

    static func start(of database: UInt8) -> UInt64 { UInt64(database) << 48 }

    static func start(ofSlot slot: Int, in database: UInt8) -> UInt64 {
        start(of: database) | UInt64(slot) << 32
    }

    /// Nil means all databases.
    static func range(of database: UInt8?) -> Range<UInt64> {
        database.map { start(of: $0)..<start(ofSlot: HashSlot.count, in: $0) } ?? 0..<end
    }

    static func slot(at position: UInt64) -> Int { Int(position >> 32 & 0xffff) }

    /// What remains of a database at a cursor; nil for a cursor among the volatile keys.
    static func range(from cursor: UInt64, in database: UInt8) -> Range<UInt64>? {
        guard cursor == 0 || cursor & ~cursorMask == cursorMark else { return nil }
        return start(of: database) | cursor & cursorMask..<range(of: database).upperBound
    }

    /// Zero at the end of a database.
    static func cursor(at position: UInt64) -> UInt64 {
        slot(at: position) == HashSlot.count ? 0 : cursorMark | position & cursorMask
    }
}

extension CacheKey {
    /// The key of a `key` or `metadata` row.
    init(row key: ByteSlice) {
        let database = UInt8(truncatingIfNeeded: KeyPosition.of(row: key) >> 48)
        self.init(
            key.dropping(KeyPosition.byteCount),
            database: database % UInt8(Self.databaseCount)
        )
    }
}

extension ByteWriter {
    mutating func bigEndian(_ number: some FixedWidthInteger) { integer(number.byteSwapped) }
}

extension ByteSlice {
    /// Zero if the bytes end too early, as they can only in a row that another program has written.
    func bigEndian<Number: FixedWidthInteger>(at offset: Int) -> Number {
        var reader = ByteReader(dropping(offset))
        return ((try? reader.integer(Number.self)) ?? 0).byteSwapped
    }

    func dropping(_ byteCount: Int) -> ByteSlice { self[Swift.min(byteCount, count)..<count] }
}
