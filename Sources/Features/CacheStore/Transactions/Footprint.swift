/// The keys of one tenant that a lock or a batch reads and writes.
struct Footprint: Sendable {
    private var reads: Set<CacheKey> = []
    private(set) var writes: Set<CacheKey> = []

    /// The access to all keys, which an operation on any partition stands for.
    private var everything: Command.Access = []

    init(_ operations: [Operation]) {
        writes.reserveCapacity(operations.count(where: \.isWrite))
        add(operations)
    }

    mutating func add(_ operations: [Operation]) {
        for operation in operations {
            if operation.isOnPartition { everything.formUnion(operation.command.signature.access) }
            if let key = operation.key {
                add(key, operation.command.signature.access)
            } else {
                for (key, access) in operation.uses { add(key, access) }
            }
        }
    }

    private mutating func add(_ key: CacheKey, _ access: Command.Access) {
        if access.contains(.write) { writes.insert(key) } else { reads.insert(key) }
    }

    func conflicts(with key: CacheKey, isWrite: Bool) -> Bool {
        everything.contains(.write) || writes.contains(key)
            || isWrite && (!everything.isEmpty || reads.contains(key))
    }

    func conflicts(with other: Footprint) -> Bool {
        writesKeys(of: other) || other.writesKeys(of: self)
    }

    private func writesKeys(of other: Footprint) -> Bool {
        guard !everything.contains(.write) else { return true }
        guard !writes.isEmpty else { return false }
        return !other.everything.isEmpty || !writes.isDisjoint(with: other.writes)
            || !writes.isDisjoint(with: other.reads)
    }
}
