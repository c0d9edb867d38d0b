internal import MartletModel

/// The MVCC store: all versions of all keys since the last compaction.
///
/// `newest` indexes each key's latest version, and `log` holds every version by position, linked by
/// `KeyAncestry`. etcd's per-key arrays are avoided because the first put after each keyspace copy
/// would duplicate a hot key's whole array.
struct KeyHistory: Sendable {
    private(set) var newest = OrderedTree<ByteSlice, KeyVersion>()
    private(set) var log = OrderedTree<ChangePosition, KeyVersion>()

    /// About how many bytes all versions would take in memory.
    private(set) var byteCount = 0

    var residency = ValueResidency()

    /// Set only in a copy that is read off the shard.
    var source: (any ValueSource)?

    var liveCount: Int { newest.liveCount }

    func liveVersion(of key: ByteSlice) -> KeyVersion? {
        guard let version = newest.value(of: key), !version.isTombstone else { return nil }
        return version
    }

    /// The version of `key` that a reader at `revision` sees, which may be a tombstone.
    func version(of key: ByteSlice, at revision: Revision) -> KeyVersion? {
        newest.value(of: key).flatMap { version($0, at: revision) }
    }

    /// The version of a key at `revision`, given its newest one.
    func version(_ newest: KeyVersion, at revision: Revision) -> KeyVersion? {
        let position = ChangePosition.end(of: revision)
        var version = newest
        while version.position > position {
            guard let earlier = ancestor(of: version, towards: position) else { return nil }
            version = earlier
        }
        return version
    }

    /// Follows the jump if it stays after `position`, or else the predecessor; nil at the chain's
    /// end.
    private func ancestor(of version: KeyVersion, towards position: ChangePosition) -> KeyVersion? {
        guard version.ancestry.hasPrevious else { return nil }
        return log.value(of: version.ancestry.step(towards: position))
    }

    /// The version that superseded this one.
    func successor(of version: KeyVersion) -> KeyVersion? {
        let position = version.position
        guard var next = newest.value(of: version.key), next.position > position else {
            return nil
        }
        while next.ancestry.previous.position > position {
            guard let earlier = ancestor(of: next, towards: position) else { return next }
            next = earlier
        }
        return next
    }

    /// The version that this one superseded, if it is still there.
    func predecessor(of version: KeyVersion) -> KeyVersion? {
        guard version.ancestry.hasPrevious else { return nil }
        return log.value(of: version.ancestry.previous.position)
    }

    /// Appends the version that `make` builds from the key's latest one, and returns the superseded
    /// version.
    ///
    /// The new position must be greater than all others.
    mutating func add(
        _ key: ByteSlice,
        _ make: (KeyVersion?, KeyAncestry) -> KeyVersion
    ) -> KeyVersion? {
        let (version, replaced) = renew(key, make)
        log.append(version.position, version)
        byteCount += version.byteCount
        residency.count(version, sign: 1)
        return replaced
    }

    /// Updates the key index; a separate function, so that its copy of `log` is released before the
    /// append.
    private mutating func renew(
        _ key: ByteSlice,
        _ make: (KeyVersion?, KeyAncestry) -> KeyVersion
    ) -> (value: KeyVersion, replaced: KeyVersion?) {
        let log = log
        return newest.set(key) { newest in
            make(newest, newest.map { KeyAncestry(following: $0, in: log) } ?? .none)
        }
    }

    /// Appends a version in place of its key's only one; its position must be greater than all others.
    mutating func replace(with version: KeyVersion) {
        if let replaced = newest.set(version.key, to: version) { forget(replaced) }
        log.append(version.position, version)
        byteCount += version.byteCount
        residency.count(version, sign: 1)
    }

    /// Drops a version; each key's versions must be dropped oldest first.
    mutating func drop(_ version: KeyVersion) {
        if newest.value(of: version.key)?.position == version.position {
            newest.remove(version.key)
        }
        forget(version)
    }

    /// Drops a key that has no older versions, unless it is absent or a tombstone.
    mutating func dropLiveVersion(of key: ByteSlice) {
        guard newest.count == liveCount || liveVersion(of: key) != nil,
            let version = newest.remove(key)
        else { return }
        forget(version)
    }

    /// Drops a version that is known not to be its key's newest.
    mutating func dropSuperseded(_ version: KeyVersion) { forget(version) }

    private mutating func forget(_ version: KeyVersion) {
        log.remove(version.position)
        byteCount -= version.byteCount
        residency.count(version, sign: -1)
    }

    /// Whether a version survives compaction at `revision`.
    ///
    /// Versions visible at or written after it survive, as do its own tombstones, which a watch
    /// from that revision must receive.
    func keeps(_ version: KeyVersion, compactedAt revision: Revision) -> Bool {
        guard version.position.revision <= revision else { return true }
        guard !version.isTombstone || version.position.revision == revision else { return false }
        guard let successor = successor(of: version) else { return true }
        return successor.position.revision > revision
    }
}

// Values.
extension KeyHistory {
    var hasEvictedValues: Bool { residency.evictedBytes > 0 }

    /// Throws only `KeyspaceError.value`.
    func value(of version: KeyVersion) throws(KeyspaceError) -> ByteSlice {
        switch version.value {
        case .resident(let bytes): return bytes
        case .evicted(let digest):
            guard let source, let id = residency.layout?.history else { throw .value(.evicted) }
            let handle = ValueHandle(history: id, position: version.position, digest: digest)
            do throws(ValueError) {
                let bytes = try source.value(of: handle)
                precondition(bytes.count == digest.byteCount, "a value does not match its handle")
                return bytes
            } catch {
                throw .value(error)
            }
        }
    }

    func keyValue(of version: KeyVersion, keysOnly: Bool = false) throws(KeyspaceError) -> KeyValue
    {
        if keysOnly { return version.keyValue(with: .empty) }
        if case .evicted(let digest) = version.value {
            do throws(ValueError) {
                try source?.willReturn(byteCount: Int(digest.byteCount))
            } catch {
                throw .value(error)
            }
        }
        return version.keyValue(with: try value(of: version))
    }

    func event(of version: KeyVersion) throws(KeyspaceError) -> Event {
        Event(type: version.isTombstone ? .delete : .put, kv: try keyValue(of: version))
    }

    mutating func adopt(_ layout: ValueLayout) {
        precondition(!hasEvictedValues, "evicted values belong to their layout")
        var counted = ValueResidency(layout: layout)
        log.visit(from: nil, to: nil) { _, version in
            counted.count(version, sign: 1)
            return true
        }
        residency = counted
    }

    /// Replaces the version, because copies of the keyspace on other threads share it.
    mutating func replaceValue(of version: KeyVersion, with value: VersionValue) {
        let replacement = replaceInLog(version, with: value)
        guard newest.value(of: replacement.key) === version else { return }
        newest.set(replacement.key, to: replacement)
    }

    /// Suffices for a superseded version, which `newest` does not hold.
    @discardableResult
    private mutating func replaceInLog(
        _ version: KeyVersion,
        with value: VersionValue
    ) -> KeyVersion {
        // The key may share the buffer of the request that carried the value. Versions are evicted
        // oldest first, so the predecessor usually has a copy of the key that both can use.
        let key = (predecessor(of: version) ?? version).key.compacted
        let replacement = KeyVersion(
            key: key,
            value: value,
            position: version.position,
            createRevision: version.createRevision,
            version: version.version,
            lease: version.lease,
            ancestry: version.ancestry
        )
        log.modify(version.position) { $0 = replacement }
        residency.count(version, sign: -1)
        residency.count(replacement, sign: 1)
        return replacement
    }

    mutating func evictOldest(before end: ChangePosition, byteCount: Int, stepsMax: Int) -> Bool {
        var victims: [(version: KeyVersion, digest: ValueDigest)] = []
        var (bytesLeft, budget) = (byteCount, StepBudget(stepsMax))
        var (next, isDone) = (residency.evictionPosition, true)
        log.visit(from: next, to: end) { position, version in
            isDone = bytesLeft > 0 && budget.spend()
            guard isDone else { return false }
            next = position.next
            if case .resident(let bytes) = version.value,
                residency.isEvictable(byteCount: bytes.count)
            {
                victims.append((version, ValueDigest(of: bytes)))
                bytesLeft -= bytes.count
            }
            return true
        }
        for (version, digest) in victims { replaceValue(of: version, with: .evicted(digest)) }
        residency.evictionPosition = next
        return isDone
    }

    mutating func evictSuperseded(before end: ChangePosition, byteCount: Int, stepsMax: Int) -> Bool
    {
        var victims: [KeyVersion] = []
        var (bytesLeft, budget) = (byteCount, StepBudget(stepsMax))
        var (next, isDone) = (residency.supersededPosition, true)
        // Otherwise every version is its key's newest.
        if log.count > newest.count {
            log.visit(from: next, to: end) { position, version in
                isDone = bytesLeft > 0 && budget.spend()
                guard isDone else { return false }
                next = position.next
                if let old = predecessor(of: version), old.value.isResident,
                    residency.isEvictable(byteCount: old.value.byteCount)
                {
                    victims.append(old)
                    bytesLeft -= old.value.byteCount
                }
                return true
            }
        }
        for old in victims { replaceInLog(old, with: .evicted(old.value.digest)) }
        residency.supersededPosition = isDone ? max(next, end) : next
        return isDone
    }
}
