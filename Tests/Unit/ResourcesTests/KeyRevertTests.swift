import MartletBytes
import MartletCheckers
import MartletKeyspace
import MartletKeyspaceModel
import MartletModel
import MartletResources
import Testing

/// A real keyspace with a random writer, and as the naive model a copy of all keys at each revision.
private final class ModelStore: HistoryStore {
    struct Entry: Equatable {
        let value: ByteSlice
        let lease: Int64
    }

    struct Interruption: Error {}

    static let keys = (0..<12).map { ByteSlice("\($0 < 9 ? "a" : "b")/\($0)") }

    var keyspace = Keyspace()
    var random: SeededNumbers
    var states: [Int64: [ByteSlice: Entry]] = [1: [:]]

    /// What the random writer has last done to each key, since this was cleared.
    var written: [ByteSlice: Entry?] = [:]

    /// The percentage of commits that race with a write, and of those that lose their response.
    var troublePercent = 0

    var revision: Int64 { keyspace.revision.number }
    var current: [ByteSlice: Entry] { states[revision] ?? [:] }

    init(seed: Int) { random = SeededNumbers(state: UInt64(seed)) }

    func number(_ range: ClosedRange<Int64>) -> Int64 { .random(in: range, using: &random) }

    @discardableResult
    func apply(_ command: KeyspaceCommand) throws -> KeyspaceResponse {
        let response = try keyspace.apply(command, at: .zero).get()
        let pairs = try keyspace.range(RangeRequest(key: "\0", rangeEnd: "\0")).kvs
        states[revision] = Dictionary(
            uniqueKeysWithValues: pairs.map { ($0.key, Entry(value: $0.value, lease: $0.lease)) }
        )
        return response
    }

    func writeAtRandom(leases: ClosedRange<Int64> = 0...0) throws {
        let key = Self.keys[Int(number(0...11))]
        if current[key] != nil, number(0...2) == 0 {
            try apply(.deleteRange(DeleteRangeRequest(key: key)))
        } else {
            let value = ByteSlice(String(repeating: "v", count: Int(number(0...3))))
            try apply(.put(PutRequest(key: key, value: value, lease: number(leases))))
        }
        written.updateValue(current[key], forKey: key)
    }

    func read(_ request: HistoryRequest) throws -> HistoryResponse {
        var request = request
        request.limit = number(1...6)
        return try keyspace.read(request, by: .none, now: 0)
    }

    func commit(_ request: TxnRequest) throws -> CommitOutcome {
        guard request.success.count <= 3 else { return .tooLarge }
        if number(1...100) <= troublePercent { try writeAtRandom() }
        guard case .txn(let response) = try apply(.txn(request)), response.succeeded else {
            return .outdated
        }
        if number(1...100) <= troublePercent { throw Interruption() }
        return .committed(revision: revision)
    }

    func revert(
        _ prefix: ByteSlice = "a/",
        to: Int64,
        from: Int64? = nil,
        dropsEndedLeases: Bool = false
    ) async throws -> RevertRun {
        var run = RevertRun(
            try await KeyRevert(
                KeyScope(prefix, isPrefix: true),
                in: "default",
                to: .revision(to),
                from: from,
                dropsEndedLeases: dropsEndedLeases,
                reading: self
            )
        )
        try await run.run(in: self)
        return run
    }
}

struct KeyRevertTests {
    @Test(arguments: 0..<50)
    func aRevertDoesWhatItPlannedAndCanBeUndone(seed: Int) async throws {
        let (store, drops) = (ModelStore(seed: seed), seed % 2 == 0)
        for id in Int64(1)...2 { try store.apply(.leaseGrant(LeaseGrantRequest(ttl: 60, id: id))) }
        for _ in 0..<60 { try store.writeAtRandom(leases: 0...2) }
        try store.apply(.leaseRevoke(LeaseRevokeRequest(id: 2)))
        let (to, before) = (store.number(1...60), store.current)
        try store.apply(.compact(CompactionRequest(revision: store.number(1...to))))
        var expected = before
        for key in ModelStore.keys.prefix(9) {
            if let old = store.states[to]?[key], old.lease == 2 {
                if drops { expected[key] = ModelStore.Entry(value: old.value, lease: 0) }
            } else {
                expected[key] = store.states[to]?[key]
            }
        }
        let run = try await store.revert(to: to, dropsEndedLeases: drops)
        let changed = ModelStore.keys.filter { before[$0] != expected[$0] }
        #expect(store.current == expected)
        #expect(run.done.writeCount == changed.count && run.missedCount == 0)
        #expect(RevertAction.allCases.allSatisfy { run.done[$0] == run.revert.expected[$0] })
        let isLeased = changed.contains { before[$0]?.lease == 1 || expected[$0]?.lease == 1 }
        #expect(run.revert.plan.namesToAccept.contains("leased-keys") == isLeased)
        if let undo = run.undoRevisions { _ = try await store.revert(to: undo.to, from: undo.from) }
        #expect(store.current == before)
    }

    @Test(arguments: 0..<100)
    func aRepeatedRevertKeepsAndReportsConcurrentChanges(seed: Int) async throws {
        let store = ModelStore(seed: seed)
        for _ in 0..<40 { try store.writeAtRandom() }
        let (to, from, before) = (store.number(1...30), store.revision, store.current)
        let target = try #require(store.states[to])
        (store.written, store.troublePercent) = ([:], 40)
        while true {
            do {
                _ = try await store.revert("", to: to, from: from)
                break
            } catch is ModelStore.Interruption {}
        }
        var expected = target
        for (key, entry) in store.written { expected[key] = entry }
        #expect(store.current == expected)
        let last = try await store.revert("", to: to, from: from)
        let skipped = ModelStore.keys.count {
            target[$0] != before[$0] && target[$0] != expected[$0]
        }
        #expect(last.missedCount == skipped && last.done.writeCount == 0)
    }

    @Test(arguments: 0..<20)
    func historyListsEveryReadableVersion(seed: Int) async throws {
        let store = ModelStore(seed: seed)
        for _ in 0..<150 { try store.writeAtRandom() }
        let oldest = store.number(1...store.revision)
        try store.apply(.compact(CompactionRequest(revision: oldest)))
        var deleted: [PastVersion] = []
        for key in ModelStore.keys.sorted() {
            var expected: [PastVersion] = []
            for revision in oldest...store.revision {
                let pair = try store.keyspace.range(RangeRequest(key: key, revision: revision)).kvs
                    .first
                if pair != nil, pair != expected.first?.kv {
                    expected.insert(PastVersion(kv: pair), at: 0)
                }
                if pair == nil, expected.first?.deletedRevision == 0 {
                    expected[0].deletedRevision = revision
                }
            }
            let request = HistoryRequest(key: key, query: .versions(VersionsQuery()))
            #expect(try await store.versions(request, limit: .max).versions == expected)
            if store.current[key] == nil { deleted += expected.prefix(1) }
        }
        let request = KeyScope("", isPrefix: true).request(.deleted(DeletedQuery()))
        #expect(try await store.versions(request, limit: .max).versions == deleted)
    }

    @Test func aMirrorIsRefusedAndItsCheckpointNeverReturns() async throws {
        let (store, key) = (ModelStore(seed: 0), ByteSlice("__martlet_mirror/checkpoint"))
        let put = RequestOp(request: .requestPut(PutRequest(key: key)))
        try store.apply(.mirrorTxn(TxnRequest(success: [put])))
        await #expect(throws: RevertError.mirror) { try await store.revert("", to: 1) }
        let promote = RequestOp(request: .requestDeleteRange(DeleteRangeRequest(key: key)))
        try store.apply(.mirrorTxn(TxnRequest(success: [promote])))
        #expect(try await store.revert("", to: 2).done.count == 0)
    }
}
