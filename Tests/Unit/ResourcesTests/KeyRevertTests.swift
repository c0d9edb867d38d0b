import MartletCheckers
import MartletKeyspace
import MartletModel
import MartletResources
import Testing

/// A real keyspace with a random writer, and as the naive model a copy of all keys at each revision.
private final class ModelStore: HistoryStore {
    struct Entry: Equatable {
        let value: ByteSlice
        let lease: Int64
    }

    static let keys = (0..<12).map { ByteSlice("\($0 < 9 ? "a" : "b")/\($0)") }

    var keyspace = Keyspace()
    var random: SeededNumbers
    var states: [Int64: [ByteSlice: Entry]] = [1: [:]]

    /// What the random writer has last done to each key, since this was cleared.
    var written: [ByteSlice: Entry?] = [:]

    /// Runs between a revert's proposal and its place in the log.
    var beforeApply: () throws -> Void = {}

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

    func revert(_ request: RevertRequest) throws -> RevertResponse {
        let plan = try keyspace.plan(request, by: .none, bytesMax: .max)
        if request.isDryRun || plan.isRefused { return plan }
        try beforeApply()
        let before = revision
        guard
            case .reverted(let response) = try apply(
                .revert(RevertCommand(request: request, cost: plan.cost))
            )
        else { preconditionFailure("not the response to a revert") }
        #expect(response.revision == 0 ? revision == before : response.revision == before + 1)
        #expect(revision <= before + 1)
        return response
    }

    func plan(
        _ prefix: ByteSlice = "a/",
        to: Int64,
        from: Int64? = nil,
        skipsChanged: Bool = false,
        dropsEndedLeases: Bool = false
    ) async throws -> KeyRevert {
        try await KeyRevert(
            KeyScope(prefix, isPrefix: true),
            in: "default",
            to: .revision(to),
            from: from,
            skipsChanged: skipsChanged,
            dropsEndedLeases: dropsEndedLeases,
            reading: self
        )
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
        let revert = try await store.plan(to: to, dropsEndedLeases: drops)
        #expect(store.current == before)
        let done = try await revert.run(in: store)
        let changed = ModelStore.keys.filter { before[$0] != expected[$0] }
        #expect(store.current == expected)
        #expect(done.writeCount == changed.count)
        #expect(RevertAction.allCases.allSatisfy { done[$0] == revert.expected[$0] })
        let isLeased = changed.contains { before[$0]?.lease == 1 || expected[$0]?.lease == 1 }
        #expect(revert.plan.namesToAccept.contains("leased-keys") == isLeased)
        if let undo = done.undoRevisions {
            _ = try await store.plan(to: undo.to, from: undo.from).run(in: store)
        }
        #expect(store.current == before)
    }

    @Test(arguments: 0..<60, [false, true])
    func aConcurrentChangeRefusesAllOfItUnlessSkipped(seed: Int, skips: Bool) async throws {
        let store = ModelStore(seed: seed)
        for _ in 0..<40 { try store.writeAtRandom() }
        let (to, from, before) = (store.number(1...30), store.revision, store.current)
        let target = try #require(store.states[to])
        let revert = try await store.plan("", to: to, skipsChanged: skips)
        store.written = [:]
        store.beforeApply = { [unowned store] in try store.writeAtRandom() }
        var done: RevertTally?
        do { done = try await revert.run(in: store) } catch RevertError.changed {}
        let conflictCount = store.written.count { target[$0] != before[$0] && target[$0] != $1 }
        #expect((done == nil) == (conflictCount > 0 && !skips))
        var expected = done == nil ? before : target
        for (key, entry) in store.written { expected[key] = entry }
        #expect(store.current == expected)
        guard let done else { return }
        #expect(done[.conflict] == conflictCount)
        let repeated = try await store.plan("", to: to, from: from, skipsChanged: skips)
        #expect(repeated.expected.writeCount == 0)
    }

    @Test func aLeaseThatEndsAfterThePlanRefusesAllOfIt() async throws {
        let store = ModelStore(seed: 0)
        try store.apply(.leaseGrant(LeaseGrantRequest(ttl: 60, id: 1)))
        try store.apply(.put(PutRequest(key: "a/1", lease: 1)))
        try store.apply(.put(PutRequest(key: "a/2")))
        try store.apply(.deleteRange(DeleteRangeRequest(key: "a", rangeEnd: "b")))
        let revert = try await store.plan(to: 3)
        store.beforeApply = { [unowned store] in
            try store.apply(.leaseRevoke(LeaseRevokeRequest(id: 1)))
        }
        await #expect(throws: RevertError.outdated) { try await revert.run(in: store) }
        #expect(store.current.isEmpty)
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
        await #expect(throws: RevertError.mirror) { try await store.plan("", to: 1) }
        let promote = RequestOp(request: .requestDeleteRange(DeleteRangeRequest(key: key)))
        try store.apply(.mirrorTxn(TxnRequest(success: [promote])))
        #expect(try await store.plan("", to: 2).expected.count == 0)
    }
}
