import MartletKeyspace
import MartletModel

/// A keyspace, its watches, and what was delivered.
struct WatchBench {
    var keyspace = Keyspace()
    var hub = WatchHub()
    var deliveries: [WatchDelivery] = []

    /// The loads that have not finished.
    var loads: [WatchLoad] = []

    /// The revisions whose evicted values cannot be read.
    var unreadable: Set<Revision> = []
    var evicted: [ChangePosition: ByteSlice] = [:]

    let stream = WatchStreamID(client: 1, request: 1)
    let otherStream = WatchStreamID(client: 2, request: 1)

    mutating func put(_ key: ByteSlice, _ value: ByteSlice = "value") {
        _ = keyspace.apply(.put(PutRequest(key: key, value: value)), at: .zero)
    }

    mutating func delete(_ key: ByteSlice, to end: ByteSlice = .empty) {
        let request = DeleteRangeRequest(key: key, rangeEnd: end)
        _ = keyspace.apply(.deleteRange(request), at: .zero)
    }

    mutating func putTogether(_ keys: [ByteSlice]) {
        let puts = keys.map {
            RequestOp(request: .requestPut(PutRequest(key: $0, value: "together")))
        }
        _ = keyspace.apply(.txn(TxnRequest(success: puts)), at: .zero)
    }

    mutating func compact(_ revision: Int64) {
        _ = keyspace.apply(.compact(CompactionRequest(revision: revision)), at: .zero)
    }

    @discardableResult
    mutating func watch(
        _ request: WatchCreateRequest,
        on stream: WatchStreamID? = nil
    ) -> [WatchResponse] {
        hub.create(request, on: stream ?? self.stream, in: keyspace).map(\.response)
    }

    /// What one collect delivers.
    mutating func collect() -> [WatchResponse] {
        var deliveries: [WatchDelivery] = []
        hub.collect(from: keyspace, into: &deliveries)
        takeLoads()
        return deliveries.map(\.response)
    }

    /// What is delivered until nothing is left to do.
    mutating func collectAll() -> [WatchResponse] {
        var all = collect()
        while hub.hasBacklog { all += collect() }
        return all
    }
}

extension WatchBench {
    private final class Source: ValueSource {
        let bench: WatchBench

        init(_ bench: WatchBench) { self.bench = bench }

        func value(of handle: ValueHandle) throws(ValueError) -> ByteSlice {
            guard !bench.unreadable.contains(handle.position.revision),
                let value = bench.evicted[handle.position]
            else { throw .unreadable(handle) }
            return value
        }
    }

    mutating func evictAll() {
        let layout = ValueLayout(history: HistoryID(seed: 1), inlineBytesMax: 0)
        _ = keyspace.apply(.useValueFiles(layout), at: .zero)
        for indexed in keyspace.indexRecords(from: ChangePosition(), limit: .max).records
        where indexed.digest == nil {
            evicted[indexed.record.position] = indexed.record.value
        }
        let end = ChangePosition.end(of: keyspace.revision)
        _ = keyspace.evictOldest(of: layout.history, before: end, byteCount: .max, stepsMax: .max)
    }

    /// Compacts, after which only the pinned copy can read the evicted values.
    mutating func pinAndCompact(until deadline: PinnedHistory.Deadline) {
        _ = collect()
        hub.pinned.pin(
            keyspace.reading(from: Source(self)),
            through: keyspace.revision,
            until: deadline
        )
        compact(keyspace.revision.number)
        evicted = [:]
    }

    mutating func takeLoads() { while let load = hub.takeLoad() { loads.append(load) } }

    mutating func finishLoad(at index: Int) {
        let copy = keyspace.reading(from: Source(self))
        hub.finish(loads.remove(at: index).read(from: copy))
    }

    /// Finishes the running loads, and returns what one collect then delivers.
    mutating func finishLoads() -> [WatchResponse] {
        while !loads.isEmpty { finishLoad(at: 0) }
        return collect()
    }

    mutating func prepareCompaction(_ revision: Int64, retains: Bool = false) -> Bool {
        defer { takeLoads() }
        return hub.prepareCompaction(at: Revision(revision), retains: retains, in: keyspace)
    }
}

extension WatchResponse {
    /// `put a@2` for each event.
    var changes: [String] { events.map(\.change) }
}

extension Event {
    var change: String { "\(type) \(kv?.key.text ?? "?")@\(kv?.modRevision ?? 0)" }
}
