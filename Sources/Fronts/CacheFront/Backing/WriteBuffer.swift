internal import MartletCacheStore
internal import MartletModel

/// The writes to one keyspace that have been acknowledged and not flushed; each key's last counts.
struct WriteBuffer {
    struct Write {
        /// Nil deletes the key.
        let value: Store.Value?

        /// What the keyspace held just before the write; any later change but its expiry supersedes it.
        var base: (modRevision: Int64, revision: Int64, expiresAt: Int64)

        /// The position of the key's first unflushed write among all.
        fileprivate let sequence: UInt64

        /// Whether the replaced value has expired, so that its lease may have deleted the key.
        func hasExpiredBase(at now: Int64) -> Bool { base.expiresAt != 0 && now > base.expiresAt }
    }

    /// What one commit of a flush takes.
    private static let groupKeys = 256
    private static let groupBytes = 512 << 10

    private(set) var writes: [ByteSlice: Write] = [:]
    private var lastSequence: UInt64 = 0
    private var byteCount = 0

    var isFull: Bool { writes.count >= Limits.unflushedKeys || byteCount >= Limits.unflushedBytes }

    /// What the writes will take in the keyspace.
    var storedBytes: Int { byteCount + writes.count * Limits.revisionBytes }

    /// Oldest first.
    var keys: [ByteSlice] { writes.sorted { $0.value.sequence < $1.value.sequence }.map(\.key) }

    /// A write that replaces one in the buffer costs only its growth.
    func growth(by value: Store.Value?, at key: ByteSlice) -> Int {
        guard let value else { return 0 }
        return max(0, value.bytes.count - (writes[key]?.value?.bytes.count ?? -key.count))
    }

    mutating func put(_ value: Store.Value?, at key: ByteSlice, over base: KeyspaceCalls.Reading) {
        lastSequence += 1
        let sequence = remove(key)?.sequence ?? lastSequence
        writes[key] = Write(
            value: value.map { Store.Value($0.bytes.compacted, expiresAt: $0.expiresAt) },
            base: (base.modRevision, base.revision, base.expiresAt),
            sequence: sequence
        )
        byteCount += key.count + (value?.bytes.count ?? 0)
    }

    @discardableResult
    mutating func remove(_ key: ByteSlice) -> Write? {
        guard let write = writes.removeValue(forKey: key) else { return nil }
        byteCount -= key.count + (write.value?.bytes.count ?? 0)
        return write
    }

    /// Takes a key's present revision; a write stays if the key is gone because of its expiry.
    mutating func isSuperseded(_ key: ByteSlice, by modRevision: Int64, at now: Int64) -> Bool {
        guard let write = writes[key], write.base.modRevision != modRevision else { return false }
        guard modRevision == 0, write.hasExpiredBase(at: now) else { return true }
        writes[key]?.base.modRevision = 0
        return false
    }

    /// The keys in groups that each fit into a commit.
    func groups() -> [[ByteSlice]] {
        var (groups, bytes) = ([[ByteSlice]](), 0)
        for key in keys {
            let size = key.count + (writes[key]?.value?.bytes.count ?? 0)
            if groups.last?.count ?? .max >= Self.groupKeys || bytes + size > Self.groupBytes {
                groups.append([])
                bytes = 0
            }
            groups[groups.count - 1].append(key)
            bytes += size
        }
        return groups
    }
}
