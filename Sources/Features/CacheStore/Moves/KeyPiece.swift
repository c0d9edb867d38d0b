public import MartletModel

/// The keys whose longest matching prefix is `prefix`, which differs by database because only the first is backed.
public struct KeyFilter: Sendable, Equatable {
    public let prefix: ByteSlice

    /// The longer prefixes with rules of their own, in database 0 and in the others; nil leaves those out.
    let exceptions: [[ByteSlice]?]

    public init(
        _ prefix: ByteSlice,
        exceptInFirst first: [ByteSlice]?,
        inOthers others: [ByteSlice]?
    ) {
        (self.prefix, exceptions) = (prefix, [first, others])
    }

    public func contains(_ name: ByteSlice, in database: UInt8) -> Bool {
        name.hasPrefix(prefix)
            && exceptions[database == 0 ? 0 : 1]?.contains(where: name.hasPrefix) == false
    }

    /// Takes the key of a `key` or `metadata` row.
    func contains(row: ByteSlice) -> Bool {
        row.count > 1 && contains(row.dropping(KeyPosition.byteCount), in: row[1])
    }
}

/// A key's current rows, or some of them, on their way to another home.
public struct KeyPiece: Sendable {
    /// An element's row without its tag and collection ID; a nil value deletes it.
    typealias Element = (name: ByteSlice, value: ByteSlice?)

    /// About what one step of a move carries; a row counts as `rowBytes` more than its contents.
    public static let stepBytes = 1 << 20
    static let rowBytes = 256

    public let key: CacheKey

    /// That of the `key` row; nil if the key is absent.
    var value: ByteSlice?
    var metadata: KeyMetadata?
    var elements: [Element] = []

    /// Present if the key is being watched, which an absent one can be too.
    var registration: WatchTable.Registration?

    /// Whether it replaces all that the target has of the key, and whether no more of that copy follows.
    public internal(set) var isFirst = true
    var isLast = true

    /// A whole string, or an absent key.
    public init(_ key: CacheKey, _ string: Store.Value? = nil) {
        (self.key, value) = (key, string?.bytes)
        guard let expiry = string?.expiresAt, expiry != 0 else { return }
        metadata = KeyMetadata(expiresAt: expiry, of: nil)
    }

    public var isCollection: Bool { metadata.map { $0.type != .string } == true }

    /// Nil if the key is absent; empty for a collection.
    public var string: Store.Value? {
        value.map { Store.Value($0, expiresAt: metadata?.expiresAt ?? 0) }
    }

    public var byteCount: Int {
        elements.reduce(Self.rowBytes + key.bytes.count + (value?.count ?? 0)) {
            $0 + Self.rowBytes + $1.name.count + ($1.value?.count ?? 0)
        }
    }
}

/// What a move still has to read of a key in a durable partition.
struct KeyRequest: Sendable {
    let key: CacheKey

    /// The names of the changed elements; nil for the whole key.
    var elements: [ByteSlice]?

    /// Where the copy of a whole collection continues, and the revision at which it began.
    var cursor: ByteSlice?
    var revision: UInt64 = 0

    var byteCount: Int {
        (elements ?? []).reduce(KeyPiece.rowBytes + key.bytes.count) { $0 + $1.count }
    }
}

extension ArraySlice {
    /// Removes the first element, and more while they have less than `limit` bytes together.
    public mutating func removeFirst(bytes limit: Int, _ size: (Element) -> Int) -> [Element] {
        var total = 0
        let taken = prefix { element in
            defer { total += size(element) }
            return total < limit
        }
        removeFirst(taken.count)
        return Array(taken)
    }
}

// These forms are part of the peer protocol, and those of filters and requests are also stored in rows.
extension ByteWriter {
    mutating func list<Item>(_ items: [Item], _ write: (inout ByteWriter, Item) -> Void) {
        varint(UInt64(items.count))
        for item in items { write(&self, item) }
    }

    mutating func optionalBytes(_ bytes: ByteSlice?) {
        varint(bytes.map { UInt64($0.count) + 1 } ?? 0)
        slice(bytes ?? .empty)
    }

    mutating func filter(_ filter: KeyFilter) {
        lengthPrefixed(filter.prefix)
        for prefixes in filter.exceptions { names(prefixes) }
    }

    mutating func request(_ request: KeyRequest) {
        movingKey(request.key)
        names(request.elements)
        optionalBytes(request.cursor)
        varint(request.revision)
    }

    mutating func piece(_ piece: KeyPiece) {
        movingKey(piece.key)
        byte((piece.isFirst ? 1 : 0) | (piece.isLast ? 2 : 0) | (piece.registration == nil ? 0 : 4))
        if let found = piece.registration { registration(found) }
        optionalBytes(piece.value)
        optionalBytes(piece.metadata?.encoded)
        list(piece.elements) {
            $0.lengthPrefixed($1.name)
            $0.optionalBytes($1.value)
        }
    }

    private mutating func names(_ names: [ByteSlice]?) {
        byte(names == nil ? 0 : 1)
        if let names { list(names) { $0.lengthPrefixed($1) } }
    }

    private mutating func movingKey(_ key: CacheKey) {
        byte(key.database)
        lengthPrefixed(key.bytes)
    }
}

extension ByteReader {
    mutating func list<Item>(_ read: (inout ByteReader) throws -> Item) throws -> [Item] {
        var items: [Item] = []
        for _ in 0..<(try varint()) { items.append(try read(&self)) }
        return items
    }

    mutating func optionalBytes() throws -> ByteSlice? {
        let length = Int(clamping: try varint())
        return length == 0 ? nil : try slice(length - 1)
    }

    mutating func filter() throws -> KeyFilter {
        try KeyFilter(lengthPrefixed(), exceptInFirst: names(), inOthers: names())
    }

    mutating func request() throws -> KeyRequest {
        try KeyRequest(
            key: movingKey(),
            elements: names(),
            cursor: optionalBytes(),
            revision: varint()
        )
    }

    mutating func piece() throws -> KeyPiece {
        var piece = KeyPiece(try movingKey())
        let flags = try byte()
        (piece.isFirst, piece.isLast) = (flags & 1 != 0, flags & 2 != 0)
        if flags & 4 != 0 { piece.registration = try registration() }
        piece.value = try optionalBytes()
        if let bytes = try optionalBytes() {
            piece.metadata = KeyMetadata(bytes)
            guard piece.metadata != nil else { throw DecodeError.malformed("a key's metadata") }
        }
        piece.elements = try list { try ($0.lengthPrefixed(), $0.optionalBytes()) }
        return piece
    }

    private mutating func names() throws -> [ByteSlice]? {
        try byte() == 0 ? nil : list { try $0.lengthPrefixed() }
    }

    private mutating func movingKey() throws -> CacheKey {
        let (database, name) = try (byte(), lengthPrefixed())
        guard database < CacheKey.databaseCount else { throw DecodeError.malformed("a database") }
        return CacheKey(name, database: database)
    }
}
