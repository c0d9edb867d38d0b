internal import MartletModel

/// A hash table of producers with deterministic order and per-bucket copy-on-write.
///
/// Producer IDs are issued sequentially, so their low bits serve as the hash.
struct ProducerTable: Sendable {
    /// The buckets, each sorted by ID; their count is a power of two.
    private var buckets: [[ProducerState]] = [[]]
    private(set) var count = 0

    subscript(id: ProducerID) -> ProducerState? {
        let bucket = bucket(of: id)
        let place = place(of: id, in: bucket)
        guard place < buckets[bucket].count, buckets[bucket][place].id == id else { return nil }
        return buckets[bucket][place]
    }

    /// Changes the producer in place; it must be there.
    mutating func change(_ id: ProducerID, _ body: (inout ProducerState) -> Void) {
        let bucket = bucket(of: id)
        let place = place(of: id, in: bucket)
        precondition(
            place < buckets[bucket].count && buckets[bucket][place].id == id,
            "updating a producer that is not in the table"
        )
        body(&buckets[bucket][place])
    }

    /// Inserts a producer, or returns false if its ID is present.
    mutating func insert(_ state: ProducerState) -> Bool {
        if count >= buckets.count * StreamLimits.producersPerBucket { grow() }
        let bucket = bucket(of: state.id)
        let place = place(of: state.id, in: bucket)
        guard place == buckets[bucket].count || buckets[bucket][place].id != state.id else {
            return false
        }
        buckets[bucket].insert(state, at: place)
        count += 1
        return true
    }

    mutating func removeAll(where isGone: (ProducerState) -> Bool) {
        for bucket in buckets.indices where buckets[bucket].contains(where: isGone) {
            let before = buckets[bucket].count
            buckets[bucket].removeAll(where: isGone)
            count -= before - buckets[bucket].count
        }
    }

    /// The earliest `lastUsed` among producers without an open transaction.
    var oldestUse: GroupTime? {
        buckets.lazy.joined().filter { $0.transactionStart == nil }.map(\.lastUsed).min()
    }

    /// All producers, sorted by ID.
    var sorted: [ProducerState] { buckets.flatMap { $0 }.sorted { $0.id < $1.id } }

    private func bucket(of id: ProducerID) -> Int {
        Int(truncatingIfNeeded: id.number) & (buckets.count - 1)
    }

    private func place(of id: ProducerID, in bucket: Int) -> Int {
        var low = 0
        var high = buckets[bucket].count
        while low < high {
            let middle = (low + high) / 2
            if buckets[bucket][middle].id < id { low = middle + 1 } else { high = middle }
        }
        return low
    }

    private mutating func grow() {
        let old = buckets
        buckets = Array(repeating: [], count: old.count * 2)
        for state in old.joined() { buckets[bucket(of: state.id)].append(state) }
    }
}
