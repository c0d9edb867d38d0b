internal import MartletCryptography
internal import MartletEtcdWire
public import MartletFormats
public import MartletModel

/// A snapshot of etcd 3.4 to 3.6, or a copy of its `member/snap/db`, as the items of an import.
///
/// A snapshot is a bbolt database followed by its SHA-256 digest. The buckets that are read:
///
///     key         revision: Int64 · `_` · sub: Int64 (big-endian), and `t` for a tombstone → KeyValue
///     meta        finishedCompactRev, scheduledCompactRev → a revision as above
///     lease       ID → ID and TTL
///     auth        authEnabled, authRevision
///     authUsers   name → user
///     authRoles   name → role
///
/// Members and alarms describe the old cluster, and are left out. The file is untrusted.
public struct EtcdSnapshot {
    /// Returns up to `count` bytes at `offset`; fewer only at the end of the file.
    public typealias Read = (_ offset: Int, _ count: Int) throws(EtcdSnapshotError) -> ByteSlice

    /// The SHA-256 digest of the database.
    public let digest: ByteSlice

    /// Whether the file ends with the digest; etcd's own database file does not.
    public let hasDigest: Bool

    public let access: EtcdAccess

    /// The items that precede the leases, the next one last.
    private var leadingItems: [SnapshotItem]
    private var leases: BoltCursor
    private var versions: BoltCursor

    /// Whether a file is a bbolt database, which may still be damaged.
    public static func recognizes(_ read: Read) throws(EtcdSnapshotError) -> Bool {
        try BoltFile.isBolt(read)
    }

    /// Verifies the digest, which reads the whole file once, and then reads the users and roles.
    public init(byteCount: Int, read: @escaping Read) throws(EtcdSnapshotError) {
        // A database is whole pages, so etcd also detects the digest by the remainder.
        hasDigest = byteCount % 512 == SHA256.byteCount
        guard hasDigest || byteCount % 512 == 0 else { throw .truncated }
        let end = byteCount - byteCount % 512
        digest = try Self.digest(ofFirst: end, read)
        if hasDigest, try read(end, SHA256.byteCount) != digest { throw .damaged }
        let file = try BoltFile(byteCount: end, read: read)
        let buckets = try file.buckets(
            named: ["key", "meta", "lease", "auth", "authUsers", "authRoles"]
        )
        guard buckets["key"] != nil, buckets["meta"] != nil else { throw .notEtcd }
        access = try EtcdAccess(
            settings: BoltCursor(buckets["auth"], in: file),
            users: BoltCursor(buckets["authUsers"], in: file),
            roles: BoltCursor(buckets["authRoles"], in: file)
        )
        let header = try Self.header(
            meta: BoltCursor(buckets["meta"], in: file),
            newestFirst: BoltCursor(buckets["key"], in: file, isReversed: true)
        )
        leadingItems = access.records.reversed().map { .access($0) } + [.header(header)]
        leases = BoltCursor(buckets["lease"], in: file)
        versions = BoltCursor(buckets["key"], in: file)
    }

    /// The next item; nil after the last.
    public mutating func next() throws(EtcdSnapshotError) -> SnapshotItem? {
        if let item = leadingItems.popLast() { return item }
        if let entry = try leases.next() {
            guard let lease = try? ImportedLease(decoding: entry.value) else {
                throw .malformed("invalid lease")
            }
            return .lease(lease)
        }
        while let entry = try versions.next() {
            if let version = try Self.version(entry) { return .version(version) }
        }
        return nil
    }

    private static func digest(
        ofFirst count: Int,
        _ read: Read
    ) throws(EtcdSnapshotError) -> ByteSlice {
        var hash = SHA256()
        var offset = 0
        while offset < count {
            let bytes = try read(offset, min(EtcdSnapshotLimits.bytesHashedAtOnce, count - offset))
            guard !bytes.isEmpty else { throw .truncated }
            hash.add(bytes)
            offset += bytes.count
        }
        return hash.digest
    }

    /// The revisions that etcd would have after a restart, which resumes a scheduled compaction.
    private static func header(
        meta: BoltCursor,
        newestFirst: BoltCursor
    ) throws(EtcdSnapshotError) -> ImportBegin {
        var (meta, newestFirst) = (meta, newestFirst)
        var compacted: Int64 = -1
        while let entry = try meta.next() {
            guard entry.key == "finishedCompactRev" || entry.key == "scheduledCompactRev" else {
                continue
            }
            compacted = max(compacted, try position(entry.value).revision)
        }
        var newest: Int64 = 1
        if let entry = try newestFirst.next() { newest = try position(entry.key).revision }
        // A compaction may have removed every version of the latest revisions.
        return ImportBegin(revision: max(1, newest, compacted), compactRevision: compacted)
    }

    /// A version with only its revision, its sub and whether it is a tombstone.
    private static func position(_ bytes: ByteSlice) throws(EtcdSnapshotError) -> ImportedVersion {
        let isTombstone = bytes.count == 18 && bytes[17] == UInt8(ascii: "t")
        var reader = ByteReader(bytes)
        guard bytes.count == 17 || isTombstone, let revision = try? reader.integer(Int64.self),
            (try? reader.byte()) == UInt8(ascii: "_"), let sub = try? reader.integer(Int64.self)
        else { throw .malformed("invalid revision") }
        return ImportedVersion(
            revision: revision.byteSwapped,
            sub: sub.byteSwapped,
            isTombstone: isTombstone
        )
    }

    /// Nil for the empty entry with which `etcdutl snapshot restore --bump-revision` sets the revision.
    private static func version(
        _ entry: BoltCursor.Entry
    ) throws(EtcdSnapshotError) -> ImportedVersion? {
        var version = try position(entry.key)
        guard !entry.value.isEmpty else { return nil }
        guard !entry.isBucket, let pair = try? KeyValue(decoding: entry.value),
            version.isTombstone || pair.modRevision == version.revision
        else { throw .malformed("invalid key at revision \(version.revision)") }
        version.key = pair.key
        guard !version.isTombstone else { return version }
        version.value = pair.value
        version.createRevision = pair.createRevision
        version.version = pair.version
        version.lease = pair.lease
        return version
    }
}
