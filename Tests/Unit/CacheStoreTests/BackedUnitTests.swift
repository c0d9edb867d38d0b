import MartletBytes
import MartletCacheScripts
import MartletController
import MartletModel
import MartletRESPWire
import Testing

@testable import MartletCacheStore

/// A model of three owners with backed prefixes, which serves one coordinator and needs no locks.
///
/// The first letter of a key is its prefix: `t` and `u` are write-through, `b` and `c` write-back, and `u`
/// and `c` are in the second keyspace. Other keys are volatile.
private final class Owners: CoordinatorContext {
    enum Fault: Equatable {
        case none
        case full(keyspace: Int)

        /// No commit takes more than one key.
        case smallCommits

        /// Each concerns the batch with this number.
        case rejected(Int)
        case lostRequest(Int)
        case lostReply(Int)

        /// The keyspace fills up just before the batch.
        case noRoom(Int)
    }

    private static let prefixes: [ByteSlice] = ["t", "b", "u", "c"]

    let commitLimits = CommitLimits(keys: 3, bytes: 1_000)
    let largeCommitLimits: CommitLimits
    let entryBytesMax = 1 << 20
    let scripts = ScriptEngine()
    let isThrottled = false
    let durablePrefixes: [ByteSlice] = []
    private(set) var ownership = CacheOwnership()
    private(set) var batchCount = 0
    private let fault: Fault

    /// What the keyspaces and the volatile stores hold, and the writes that a failure would lose.
    private(set) var stored: [CacheKey: ByteSlice] = [:]
    var unflushed: [CacheKey: ByteSlice] = [:]

    init(keys: [String], largeKeys: Int, fault: Fault) {
        largeCommitLimits = CommitLimits(keys: largeKeys, bytes: 1 << 20)
        self.fault = fault
        for number: UInt64 in 1...3 { _ = ownership.apply(.joined(NodeID(number))) }
        for key in keys { stored[CacheKey(ByteSlice(key))] = "old" }
    }

    func site(of key: CacheKey) -> Site {
        let prefix = Self.prefixes.firstIndex { key.bytes.hasPrefix($0) }
        return Site(node: ownership.owners[key.partition].node, prefix: prefix)
    }
    func isWriteBack(_ key: CacheKey) -> Bool { (site(of: key).prefix ?? 0) % 2 == 1 }
    func firstPrefix(inKeyspaceOf prefix: Int) -> Int { prefix / 2 * 2 }
    func permissions(on key: CacheKey) -> Command.Access { [.read, .write] }
    func denial(of command: Command, _ access: Command.Access, on key: CacheKey) -> CommandError? {
        nil
    }
    func mayList(_ key: CacheKey) -> Bool { true }
    func hold(_ byteCount: Int) -> Bool { true }

    func run(_ commands: [[String]]) -> Coordinator.Outcome {
        let unit: [Operation] = commands.compactMap { words in
            let request = Request(words.map { ByteSlice($0) })
            return Command(request).flatMap { Operation($0, request, database: 0) }
        }
        let batch = Batch(
            tenant: .default,
            version: .two,
            epoch: 0,
            rules: 0,
            units: [],
            body: .empty
        )
        let id = LockID(coordinator: NodeID(1), number: 1)
        let coordinator = Coordinator(unit, of: batch, id: id, in: self, at: .zero)
        var results: [BatchResult] = []
        while true {
            let batches = coordinator.advance(with: results, at: .zero, milliseconds: 1)
            if let outcome = coordinator.outcome { return outcome }
            results = batches.map { receive($0.batch, on: $0.node) }
        }
    }

    private func receive(_ sent: Batch, on node: NodeID) -> BatchResult {
        batchCount += 1
        var writer = ByteWriter()
        sent.write(to: &writer)
        var reader = ByteReader(writer.slice)
        #expect((try? Batch(from: &reader)) == sent)
        if fault == .rejected(batchCount) { return .rejected }
        if fault == .lostRequest(batchCount) { return .unknown }
        let result = sent.lock?.action.executes == true ? execute(sent, on: node) : .done
        return fault == .lostReply(batchCount) ? .unknown : result
    }

    private func execute(_ batch: Batch, on node: NodeID) -> BatchResult {
        let operations = batch.operations() ?? []
        let keys = operations.compactMap(\.key)
        let home = Site(node: node, prefix: site(of: keys[0]).prefix)
        let isFull = home.prefix.map {
            fault == .full(keyspace: $0 / 2) || fault == .noRoom(batchCount)
        }
        if let lock = batch.lock, lock.action == .prepare {
            for key in keys { stored[key] = unflushed.removeValue(forKey: key) ?? stored[key] }
            return isFull == true && lock.growthBytes > 0
                ? .failure(.noRoom, count: keys.count)
                : BatchResult(joining: keys.map { _ in "+OK\r\n" })
        }
        let scratch = Store(
            limitBytes: .max,
            policy: EvictionPolicy(.lru, seed: 1),
            isPartitioned: false
        )
        for key in keys {
            let value = (site(of: key) == home ? unflushed[key] : nil) ?? stored[key]
            scratch.put(value.map { Store.Value($0, expiresAt: 0) }, at: key, of: .default, now: 1)
            scratch.setVersion(of: key, revision: 0, tenant: .default, now: 1)
        }
        let result = scratch.execute(
            operations,
            of: batch,
            now: 1,
            scripts: scripts,
            isBacked: true
        )
        let writes = operations.filter(\.isWrite).compactMap(\.key).map {
            (key: $0, value: scratch.value(of: $0, of: .default, now: 1)?.bytes)
        }
        if isFull == true, writes.contains(where: { $0.value != nil }) {
            return .failure(.noRoom, count: keys.count)
        }
        if fault == .smallCommits, home.prefix != nil, !writes.isEmpty, batch.units[0] > 1 {
            return .failure(CommandError(keyspaceError: "no", isAboutSize: true), count: keys.count)
        }
        for (key, value) in writes {
            let isDelayed = isWriteBack(key) && !batch.commitsAtOnce
            unflushed[key] = isDelayed ? value : nil
            if !isDelayed { stored[key] = value }
        }
        return result
    }
}

@Suite struct BackedUnitTests {
    private static let layouts = ["t", "b", "tb", "tv", "bv", "tu", "bc", "tbucv"]

    /// The unit's outcome, and what a failure of all nodes leaves of its keys.
    private struct Trial {
        let owners: Owners
        let outcome: Coordinator.Outcome
        let changedCount: Int
        let changedBackedCount: Int
        let backedCount: Int

        /// Each of the three kinds of unit changes all eight keys.
        init(_ layout: String, kind: Int, largeKeys: Int = 100, fault: Owners.Fault) {
            let names = (0..<8).map { "\(Array(layout)[$0 % layout.count])\($0)" }
            let script = "for _, key in ipairs(KEYS) do redis.call('append', key, '+') end"
            let units: [[[String]]] = [
                names.map { ["set", $0, "new"] },
                names.prefix(4).map { ["del", $0] } + names.suffix(4).map { ["append", $0, "+"] },
                [["eval", script, "8"] + names],
            ]
            let owners = Owners(keys: names, largeKeys: largeKeys, fault: fault)
            outcome = owners.run(units[kind])
            let changed = names.filter { owners.stored[CacheKey(ByteSlice($0))] != "old" }
            self.owners = owners
            changedCount = changed.count
            changedBackedCount = changed.count { !$0.hasPrefix("v") }
            backedCount = names.count { !$0.hasPrefix("v") }
        }

        /// How many keys the client takes to have changed; nil if it cannot know.
        var reportedCount: Int? {
            switch outcome {
            case .replies(let replies): replies.contains(where: \.isErrorReply) ? 0 : 8
            case .failed(let error): error.isUnknownOutcome ? nil : 0
            case .rejected: 0
            case .unknown: nil
            }
        }
    }

    /// With a limit of three keys, the units need several commits.
    @Test(arguments: layouts, [100, 3])
    func aUnitIsAppliedAsReported(layout: String, largeKeys: Int) {
        let isOneCommit = largeKeys == 100 && !layout.contains { $0 == "u" || $0 == "c" }
        for kind in 0..<3 {
            let clean = Trial(layout, kind: kind, largeKeys: largeKeys, fault: .none)
            #expect(clean.reportedCount == 8 && clean.changedCount == 8)
            let faults = (1...clean.owners.batchCount).flatMap { number -> [Owners.Fault] in
                [.rejected(number), .lostRequest(number), .lostReply(number), .noRoom(number)]
            }
            for fault in faults {
                let trial = Trial(layout, kind: kind, largeKeys: largeKeys, fault: fault)
                let place: Comment = "unit \(kind), \(fault)"
                #expect(trial.reportedCount ?? trial.changedCount == trial.changedCount, place)
                let isWhole = [0, trial.backedCount].contains(trial.changedBackedCount)
                #expect(isWhole || !isOneCommit, place)
            }
        }
    }

    @Test(arguments: layouts, [100, 3])
    func aFullKeyspaceStopsTheWholeUnit(layout: String, largeKeys: Int) {
        let keyspace = layout == "tu" || layout == "bc" ? 1 : 0
        for kind in 0..<3 {
            let trial = Trial(
                layout,
                kind: kind,
                largeKeys: largeKeys,
                fault: .full(keyspace: keyspace)
            )
            #expect(trial.outcome == .failed(.noRoom) && trial.changedCount == 0, "unit \(kind)")
        }
    }

    @Test(arguments: layouts) func aCommitThatTurnsOutTooLargeIsDivided(layout: String) {
        for kind in 0..<3 {
            let trial = Trial(layout, kind: kind, fault: .smallCommits)
            #expect(trial.reportedCount == 8 && trial.changedCount == 8, "unit \(kind)")
        }
    }

    @Test func aValueThatIsTooLargeStopsSeveralCommits() {
        let owners = Owners(keys: [], largeKeys: 100, fault: .none)
        let outcome = owners.run([
            ["set", "t", "1"], ["set", "u", String(repeating: "x", count: 1_000)],
        ])
        #expect(outcome == .failed(.valueTooLarge(limit: 1_000)) && owners.stored.isEmpty)
    }

    /// The script leaves the first key as its unflushed write has made it.
    @Test(arguments: [false, true]) func aUnitCommitsTheWritesThatItBuildsOn(isScript: Bool) {
        let names = (0..<8).map { "b\($0)" }
        let keys = names.map { CacheKey(ByteSlice($0)) }
        let owners = Owners(keys: names, largeKeys: 100, fault: .none)
        for key in keys { owners.unflushed[key] = "1" }
        owners.unflushed[keys[0]] = isScript ? "2" : "1"
        let script =
            "redis.call('setnx', KEYS[1], 2) for n = 2, 8 do redis.call('incr', KEYS[n]) end"
        _ = owners.run(isScript ? [["eval", script, "8"] + names] : names.map { ["incr", $0] })
        #expect(keys.allSatisfy { owners.stored[$0] == "2" })
    }

    @Test func aUnitThatWritesOneKeyIsStillDelayed() {
        let owners = Owners(keys: ["b", "t", "v"], largeKeys: 100, fault: .none)
        _ = owners.run([["get", "t"], ["get", "v"], ["set", "b", "1"], ["incr", "b"]])
        #expect(owners.unflushed == [CacheKey("b"): "2"])
    }
}
