internal import MartletBytes
internal import MartletCacheStore
internal import MartletClientCore
internal import MartletModel

/// The writes of a write-back prefix that have been acknowledged and not flushed; each key's last counts.
struct WriteBuffer {
    struct Write {
        /// Nil deletes the key.
        let value: Store.Value?

        /// What the keyspace held just before the write; any later change but its expiry supersedes it.
        var base: (modRevision: Int64, revision: Int64, expiresAt: Int64)
        let partition: Int
        let tenure: UInt64

        /// The position of the key's first unflushed write among all.
        fileprivate(set) var sequence: UInt64 = 0

        /// Whether the replaced value has expired, so that its lease may have deleted the key.
        func hasExpiredBase(at now: Int64) -> Bool { base.expiresAt != 0 && now > base.expiresAt }
    }

    private(set) var writes: [ByteSlice: Write] = [:]
    private(set) var lastSequence: UInt64 = 0
    private(set) var byteCount = 0

    var isFull: Bool { writes.count >= Limits.unflushedKeys || byteCount >= Limits.unflushedBytes }

    mutating func put(_ write: Write, at key: ByteSlice) {
        var write = write
        lastSequence += 1
        write.sequence = remove(key)?.sequence ?? lastSequence
        writes[key] = write
        byteCount += key.count + (write.value?.bytes.count ?? 0)
    }

    @discardableResult
    mutating func remove(_ key: ByteSlice) -> Write? {
        guard let write = writes.removeValue(forKey: key) else { return nil }
        byteCount -= key.count + (write.value?.bytes.count ?? 0)
        return write
    }

    /// Keeps the write of a key that the keyspace no longer has, if that is due to its expiry.
    mutating func noteAbsence(of key: ByteSlice, at now: Int64) {
        if writes[key]?.hasExpiredBase(at: now) == true { writes[key]?.base.modRevision = 0 }
    }

    /// Gives up the write of a key that has changed in the keyspace.
    mutating func discardSuperseded(_ key: ByteSlice, on node: CacheNode) {
        guard let write = remove(key) else { return }
        let (partition, tenure, now) = (write.partition, write.tenure, node.now())
        node.state.withLock { state in
            let permission = state.flushPermission(for: partition, since: tenure, at: now)
            state.lostWrites.noteSuperseded(in: partition, permission: permission, at: now.instant)
        }
    }

    /// Gives up the writes whose partitions another node may have served; throws if that is not known now.
    mutating func discardOrphans(
        among keys: some Sequence<ByteSlice>,
        on node: CacheNode
    ) throws(ClientError) {
        let now = node.now()
        for key in keys {
            guard let write = writes[key] else { continue }
            let (partition, tenure) = (write.partition, write.tenure)
            switch node.state.read({
                $0.flushPermission(for: partition, since: tenure, at: now)
            }) {
            case .granted: continue
            case .postponed: throw .unreachable("the node has no lease")
            case .denied:
                remove(key)
                node.state.withLock { $0.lostWrites.add(1) }
            }
        }
    }

    func hasWrites(upTo sequence: UInt64) -> Bool {
        writes.values.contains { $0.sequence <= sequence }
    }

    /// Those of the keys that have writes, oldest first, in groups that each fit into a transaction.
    func groups(of keys: Set<ByteSlice>, operationsMax: Int, bytesMax: Int) -> [[ByteSlice]] {
        let found = keys.compactMap { key in writes[key].map { (key: key, value: $0) } }
        var groups: [[ByteSlice]] = []
        var bytes = 0
        for (key, write) in found.sorted(by: { $0.value.sequence < $1.value.sequence }) {
            let size = key.count + (write.value?.bytes.count ?? 0)
            if groups.last?.count ?? operationsMax >= operationsMax || bytes + size > bytesMax {
                groups.append([])
                bytes = 0
            }
            groups[groups.count - 1].append(key)
            bytes += size
        }
        return groups
    }
}

extension [ByteSlice: Store.Value] {
    /// The values with the delayed writes of these keys applied.
    func merging(buffered buffer: WriteBuffer, among keys: some Sequence<ByteSlice>) -> Self {
        var merged = self
        for key in keys { if let write = buffer.writes[key] { merged[key] = write.value } }
        return merged
    }
}
