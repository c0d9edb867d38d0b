public import MartletController
public import MartletModel
internal import MartletResources

/// What backups need of a cache prefix's rule; the property names are the stored format.
public struct CacheRule: Codable, Sendable, Equatable {
    private struct Stored: Decodable {
        let prefix: String
        let id, keyspace: String?
        let partitions: Int?
    }

    private struct Layout: Decodable {
        struct Move: Decodable {}

        let move: Move?
    }

    /// The key that describes a move of keys between rules; it sorts before `keys`.
    public static let layoutKey: ByteSlice = "layout"

    /// The key that is written whenever a restore replaces a rule or its partitions, which stops a mirror.
    public static let restoreMarkKey: ByteSlice = "restored"

    /// Writes `restoreMarkKey`; the current `revision` of the rules makes its value differ from any earlier one.
    public static func restoreMark(at revision: Int64) -> PutRequest {
        PutRequest(key: restoreMarkKey, value: ByteSlice("\(revision)"))
    }

    /// A partition has one row for each key: this tag, the database, 6 bytes, and the key (docs/design/durable.md).
    public static let keyRows: Range<ByteSlice> = "k"..<"l"

    /// The keys of all rules in the cache's system keyspace.
    public static let keys: Range<ByteSlice> = "prefixes/"..<"prefixes0"

    /// The keys of the former rules of durable prefixes.
    public static let removalKeys: Range<ByteSlice> = "removed/"..<"removed0"

    public let prefix: String

    /// Both are nil unless the prefix is durable.
    private let id: String?
    private let count: Int?

    /// The rule as the cache stores it.
    private let json: String

    /// Nil if the cache ignores the entry; an invalid value is a rule too, which rejects the prefix's keys.
    public init?(_ entry: KeyValue) {
        guard Self.keys.contains(entry.key) else { return nil }
        let name = entry.key[Self.keys.lowerBound.count..<entry.key.count]
        let stored = BackupJSON.decode(Stored.self, from: entry.value)
            .flatMap { ByteSlice($0.prefix) == name ? $0 : nil }
        (prefix, id, count, json) = (name.text, stored?.id, stored?.partitions, entry.value.text)
        guard entry.key == put.key, stored != nil || !name.isEmpty else { return nil }
    }

    /// Empty unless the prefix is durable.
    public var partitions: [DurablePartition] {
        guard let id = id.flatMap({ UInt64($0, radix: 16) }), let count,
            (1...DurablePartition.countMax).contains(count)
        else { return [] }
        return (0..<count).map { DurablePartition(prefixID: id, index: $0) }
    }

    /// Whether it is the rule that a tenant's first use of the cache stores.
    public var isDefault: Bool { prefix.isEmpty && partitions == [.ofDefault] }

    /// What names the prefix while its partitions are in the trash; nil unless it is durable.
    ///
    /// With `other`, it is that of a copy whose partitions have this ID.
    public func removalRecord(withID other: UInt64? = nil) -> PutRequest? {
        guard let id, let wanted = other ?? partitions.first?.prefixID else { return nil }
        let value: String = json.replacing(
            #""id":"\#(id)""#,
            with: #""id":"\#(String(wanted, radix: 16))""#
        )
        return PutRequest(key: Self.removalKey(of: wanted), value: ByteSlice(value))
    }

    public static func removalKey(of id: UInt64) -> ByteSlice {
        ByteSlice(removalKeys.lowerBound.text + String(id, radix: 16))
    }

    public static func hasMove(inLayout value: ByteSlice) -> Bool {
        BackupJSON.decode(Layout.self, from: value)?.move != nil
    }

    /// Whether a partition's row is that of a key under the prefix; a backed prefix has only database 0.
    public func covers(row: ByteSlice) -> Bool {
        guard Self.keyRows.contains(row), row.array.dropFirst(8).starts(with: prefix.utf8) else {
            return false
        }
        return row.array.dropFirst().first == 0
            || BackupJSON.decode(Stored.self, from: ByteSlice(json))?.keyspace?.isEmpty != false
    }

    public func hasPrefix(of other: CacheRule) -> Bool { put.key == other.put.key }

    /// Whether both give the same prefix the same partitions, or none.
    public func isSame(as other: CacheRule) -> Bool {
        hasPrefix(of: other) && partitions == other.partitions
    }

    public func sharesPartitions(with other: CacheRule) -> Bool {
        partitions.first.map(other.partitions.contains) == true
    }

    /// Whether a tenant that has the others has room for this one.
    public func fits(among others: [CacheRule]) -> Bool {
        prefix.isEmpty || others.count { !$0.prefix.isEmpty } < CachePrefixResource.countMax
    }

    public var put: PutRequest {
        PutRequest(key: ByteSlice(Self.keys.lowerBound.text + prefix), value: ByteSlice(json))
    }
}
