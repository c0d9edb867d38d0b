import MartletBytes
import MartletCacheScripts
import MartletController
import MartletModel
import MartletRESPWire
import Testing

@testable import MartletCacheStore

/// Three owners and many coordinators, whose batches arrive in a seeded order.
private final class Cluster: CoordinatorContext {
    let durablePrefixes: [ByteSlice] = []
    private final class Run {
        let coordinator: Coordinator
        let unit: [Operation]
        var results: [BatchResult?] = []

        init(_ coordinator: Coordinator, _ unit: [Operation]) {
            (self.coordinator, self.unit) = (coordinator, unit)
        }
    }

    private typealias Message = (node: Int, batch: Batch, reply: (BatchResult) -> Void)

    let commitLimits = CommitLimits(keys: 127, bytes: 1 << 20)
    let largeCommitLimits = CommitLimits(keys: 8_191, bytes: 4 << 20)
    let entryBytesMax = 1 << 20
    let scripts = ScriptEngine()
    var random: EvictionPolicy

    /// The size of the batches and of their replies so far.
    private(set) var sentBytes = 0

    /// The commands that scripts have called, in all their runs.
    private(set) var callCount = 0

    /// The write-through prefix of all keys, if any.
    var prefix: Int?
    private(set) var ownership = CacheOwnership()
    private(set) var finished: [(unit: [Operation], outcome: Coordinator.Outcome)] = []

    /// Those of the latest unit that has finished.
    private(set) var readPartitions = ReadPartitions()
    private let hasFaults: Bool
    private let stores = (0..<3).map {
        Store(limitBytes: 1 << 20, policy: EvictionPolicy(.lru, seed: $0))
    }
    private var tables = [LockTable](repeating: LockTable(), count: 3)
    private var network: [Message] = []
    private var waiting: [Message] = []
    private var now = Instant.zero
    private var lastNumber: UInt64 = 0

    init(seed: UInt64, hasFaults: Bool) {
        (random, self.hasFaults) = (EvictionPolicy(.lru, seed: seed), hasFaults)
        for number: UInt64 in 1...3 { _ = ownership.apply(.joined(NodeID(number))) }
    }

    var isThrottled: Bool { isFaulty() }

    var isIdle: Bool { network.isEmpty && waiting.isEmpty && tables.allSatisfy(\.isEmpty) }

    func site(of key: CacheKey) -> Site {
        Site(node: ownership.owners[key.partition].node, prefix: prefix)
    }
    func owner(of name: String) -> NodeID { site(of: CacheKey(ByteSlice(name))).node }
    func isWriteBack(_ key: CacheKey) -> Bool { false }
    func firstPrefix(inKeyspaceOf prefix: Int) -> Int { prefix }
    func permissions(on key: CacheKey) -> Command.Access { [.read, .write] }
    func denial(of command: Command, _ access: Command.Access, on key: CacheKey) -> CommandError? {
        callCount += 1
        return nil
    }
    func hold(_ byteCount: Int) -> Bool { true }
    func mayList(_ key: CacheKey) -> Bool { true }

    func start(_ commands: [[String]]) {
        let unit: [Operation] = commands.compactMap { words in
            let request = Request(words.map { ByteSlice($0) })
            return Command(request).flatMap { Operation($0, request, database: 1) }
        }
        lastNumber += 1
        let id = LockID(coordinator: NodeID(1), number: lastNumber)
        let batch = Batch(
            tenant: .default,
            version: .two,
            epoch: 0,
            rules: 0,
            units: [],
            body: .empty
        )
        advance(Run(Coordinator(unit, of: batch, id: id, in: self, at: now), unit))
    }

    /// Without faults the time stands still, so no timeout can hide a deadlock.
    func step() throws {
        if hasFaults, network.isEmpty || random.random(below: 50) == 0 {
            now = now + UInt64(random.random(below: 3_000_000_000))
            let node = random.random(below: 3)
            expireLocks(on: node, alive: isFaulty() ? [] : [NodeID(1)])
        } else if !network.isEmpty {
            var message = network.remove(at: random.random(below: network.count))
            if isFaulty() {
                exchange(&message.reply, with: { _ in })(.unknown)
                if random.random(below: 2) == 0 { network.append(message) }
            } else if let result = isFaulty() ? .rejected : try deliver(message) {
                message.reply(result)
            }
        }
        for node in 0..<3 {
            while let (waiter, ticket) = tables[node].nextTurn(at: now),
                let index = waiting.firstIndex(where: {
                    $0.node == node && $0.batch == waiter.batch
                })
            {
                waiting.remove(at: index).reply(ticket == nil ? .rejected : .done)
            }
        }
    }

    /// Runs a unit alone, and returns its replies; `beforeCommit` runs when its writes are next.
    @discardableResult
    func run(_ commands: [String]..., beforeCommit: () -> Void = {}) throws -> [Reply] {
        start(commands)
        while !isIdle {
            if network.first?.batch.lock?.action == .finish { beforeCommit() }
            try step()
        }
        guard case .replies(let replies) = finished.last?.outcome else { return [] }
        return replies.map(\.decoded)
    }

    /// Lets the time pass in which a unit must be ready to commit, while its locks remain.
    func passDeadline() { now = now + LockTable.holdNanoseconds * 8 / 10 }

    /// Runs a unit alone, which stalls for two seconds after `count` steps; nil if it has fewer.
    ///
    /// Meanwhile the `losers` take the coordinator to be gone, so their locks expire.
    func outcome(
        of commands: [[String]],
        stallingAfter count: Int,
        losers: [NodeID]
    ) throws -> Coordinator.Outcome? {
        let formerCount = finished.count
        start(commands)
        for _ in 0..<count where finished.count == formerCount { try step() }
        guard finished.count == formerCount else { return nil }
        for _ in 0..<2 {
            now = now + LockTable.graceNanoseconds
            for node in losers { expireLocks(on: Int(node.number) - 1, alive: []) }
        }
        while !network.isEmpty || !waiting.isEmpty { try step() }
        now = now + LockTable.graceNanoseconds
        for node in 0..<3 { expireLocks(on: node, alive: [NodeID(1)]) }
        return finished.last?.outcome
    }

    func expireLocksBeforeTheirRelease() throws {
        while let action = network.first?.batch.lock?.action, action != .finish, action != .release
        {
            try step()
        }
        for _ in 0..<2 {
            now = now + LockTable.graceNanoseconds
            for node in 0..<3 { expireLocks(on: node, alive: []) }
        }
        while !network.isEmpty { try step() }
    }

    /// The values of the keys that exist.
    func values(of names: [String]) -> [ByteSlice] {
        names.compactMap { name in
            let store = stores[Int(owner(of: name).number) - 1]
            return store.value(of: CacheKey(ByteSlice(name), database: 1), of: .default, now: 1)?
                .bytes
        }
    }

    func evict(_ name: ByteSlice) {
        for store in stores {
            store.put(nil, at: CacheKey(name, database: 1), of: .default, now: 1)
        }
    }

    /// Delays the joint commit by two seconds, in which the other owners take only `alive` to be so.
    func delayJointCommit(alive: [NodeID]) throws {
        while network.first?.batch.lock?.action == .acquire { try step() }
        let executor = try #require(network.first).node
        for _ in 0..<2 {
            now = now + LockTable.graceNanoseconds
            for node in 0..<3 where node != executor {
                expireLocks(on: node, alive: alive)
            }
        }
    }

    /// The owners that may not cache one of the keys, even under a new fence.
    func ownersInDoubt(about names: [String]) -> Int {
        let keys = names.map { CacheKey(ByteSlice($0), database: 1) }
        return tables.count { table in
            keys.contains { table.endOfDoubt(about: $0, of: .default) > now }
        }
    }

    private func expireLocks(on node: Int, alive: [NodeID]) {
        _ = tables[node].expire(at: now, alive: alive, in: stores[node]) { _, _ in prefix != nil }
    }

    private func isFaulty() -> Bool { hasFaults && random.random(below: 40) == 0 }

    private func advance(_ run: Run) {
        let batches = run.coordinator.advance(
            with: run.results.compactMap { $0 },
            at: now,
            milliseconds: 1
        )
        if let outcome = run.coordinator.outcome {
            finished.append((run.unit, outcome))
            readPartitions = run.coordinator.readPartitions
        }
        run.results = batches.map { _ in nil }
        for (index, (node, batch)) in batches.enumerated() {
            // The coordinator crashes between two sends.
            if isFaulty() { return }
            let reply = { [unowned self] (result: BatchResult) in
                run.results[index] = result
                if run.coordinator.outcome == nil, !run.results.contains(nil) { advance(run) }
            }
            network.append((Int(node.number) - 1, batch, reply))
        }
    }

    private func deliver(_ message: Message) throws -> BatchResult? {
        var writer = ByteWriter()
        message.batch.write(to: &writer)
        var reader = ByteReader(writer.slice)
        let (batch, node) = (try Batch(from: &reader), message.node)
        guard let lock = batch.lock, let operations = batch.operations() else { return .rejected }
        switch lock.action {
        case .acquire:
            tables[node].enqueue(WaitingBatch(batch, operations) { _ in }, at: now)
            waiting.append(message)
            return nil
        case .tryRead where !tables[node].tryAcquire(operations, of: batch, at: now):
            return .rejected
        case .release: _ = tables[node].release(lock.id, of: .default)
        case .abandon: tables[node].abandon(lock.id, of: .default, at: now)
        case _ where !tables[node].renew(lock.id, of: .default, at: now): return .rejected
        case .announce: tables[node].announce(operations, under: lock.id, of: .default)
        case .tryRead, .execute, .executeJointly, .finish, .prepare:
            if lock.action == .finish { _ = tables[node].release(lock.id, of: .default) }
            let result = stores[node].execute(operations, of: batch, now: 1, scripts: scripts)
            if case .replies(_, let bytes, _) = result { sentBytes += writer.count + bytes.count }
            return result
        }
        return .done
    }
}

@Suite struct TransactionTests {
    private let keys = (0..<8).map { "key\($0)" }
    private let followChain = """
        local at = 0
        while true do
            local link = redis.call('get', 'link:' .. at)
            if not link then return at end
            at = link
        end
        """

    /// Every writer gives all keys one value, so a reader may find some lost but never two values.
    @Test(arguments: [false, true]) func readersNeverSeeHalfATransaction(hasFaults: Bool) throws {
        var (reads, torn, lossy, failed, stuck) = (0, 0, 0, 0, 0)
        for seed: UInt64 in 1...8 {
            let cluster = Cluster(seed: seed, hasFaults: hasFaults)
            for number in 0..<80 {
                cluster.start(transaction(cluster.random.random(below: 8), value: String(number)))
                for _ in 0..<cluster.random.random(below: hasFaults ? 30 : 10) {
                    try cluster.step()
                }
            }
            for _ in 0..<5_000 where !cluster.isIdle { try cluster.step() }
            if !cluster.isIdle { stuck += 1 }
            for (unit, outcome) in cluster.finished {
                guard case .replies(let replies) = outcome, !replies.contains(where: \.isErrorReply)
                else {
                    failed += 1
                    continue
                }
                guard unit[0].command == .get else { continue }
                let values = replies.compactMap(\.decoded.bytes)
                reads += 1
                if Set(values).count > 1 { torn += 1 }
                if (1..<keys.count).contains(values.count) { lossy += 1 }
            }
        }
        let faults = [lossy > 0, failed > 0]
        #expect([torn, stuck] == [0, 0])
        #expect(reads > 40)
        #expect(faults == [hasFaults, hasFaults])
    }

    /// Every writer moves an amount between two large keys, unless one of them has been lost.
    @Test(arguments: [false, true]) func transfersBetweenLargeKeysKeepTheirSum(
        hasFaults: Bool
    ) throws {
        let open =
            "for n = 0, 1 do redis.call('hset', KEYS[n + 1], 'n', 0, 'pad', ('x'):rep(17e3)) end"
        let transfer = """
            if redis.call('exists', ARGV[1], ARGV[2]) < 2 then return 0 end
            return redis.call('hincrby', ARGV[1], 'n', 1) + redis.call('hincrby', ARGV[2], 'n', -1)
            """
        var sums: [Int64] = []
        for seed: UInt64 in 1...3 {
            let cluster = Cluster(seed: seed, hasFaults: hasFaults)
            let other = try #require(
                keys.first { cluster.owner(of: $0) != cluster.owner(of: keys[0]) }
            )
            for number in 0..<30 {
                let script =
                    number % 10 == 0 ? [open, "2"] : [transfer, number % 2 == 0 ? "2" : "0"]
                cluster.start([["eval"] + script + [keys[0], other, keys[0], other]])
                for _ in 0..<cluster.random.random(below: 40) { try cluster.step() }
            }
            for _ in 0..<5_000 where !cluster.isIdle { try cluster.step() }
            for case (_, .replies(let replies)) in cluster.finished {
                sums += replies.compactMap(\.decoded.integer)
            }
        }
        #expect(sums.count > 10 && sums.allSatisfy { $0 == 0 })
    }

    @Test func aLargeKeyIsNotCopied() throws {
        let cluster = Cluster(seed: 1, hasFaults: false)
        try cluster.run(["zadd", "board"] + (0..<2_000).flatMap { ["\($0)", "player\($0)"] })
        let formerBytes = cluster.sentBytes
        let script =
            "redis.call('zincrby', 'board', 9, 'player7') return redis.call('zrank', 'board', 'player7')"
        #expect(try cluster.run(["eval", script, "0"]) == [.integer(16)])
        #expect(cluster.sentBytes - formerBytes < 2_000)
        #expect(try cluster.run(["zscore", "board", "player7"]) == [.bulk("16")])
    }

    @Test func aLargeKeyThatIsEvictedBeforeTheCommitStaysAbsent() throws {
        let cluster = Cluster(seed: 1, hasFaults: false)
        try cluster.run(["sadd", "set"] + (0..<500).map { "\($0)" })
        let script = "return redis.call('sadd', 'set', 'new')"
        let replies = try cluster.run(["eval", script, "0"]) { cluster.evict("set") }
        #expect(replies == [.integer(1)])
        #expect(try cluster.run(["exists", "set"]) == [.integer(0)])
    }

    @Test func eachRunFollowsAChainOnce() throws {
        let cluster = try chain(of: 100)
        #expect(try cluster.run(["eval", followChain, "0"]) == [.bulk("100")])
        #expect(cluster.callCount < 100 * 100 * 7 / 10)
    }

    @Test func aLoopMayReadEachKeySeveralTimes() throws {
        let cluster = try chain(of: 200)
        let script = """
            local sum = 0
            for at = 0, 199 do for _ = 1, 3 do sum = sum + redis.call('get', 'link:' .. at) end end
            return sum
            """
        #expect(try cluster.run(["eval", script, "0"]) == [.integer(60_300)])
        #expect(cluster.callCount < 3 * 600)
    }

    @Test(arguments: [
        ("sadd", "keys = redis.call('spop', 'index', 100)"),
        (
            "rpush",
            "keys = redis.call('lrange', 'index', 0, 99) redis.call('ltrim', 'index', 100, -1)"
        ),
        (
            "sadd",
            "if at ~= '0' then at, keys = unpack(redis.call('sscan', 'index', at or 0, 'count', 100)) end"
        ),
    ])
    func aLoopThatDrainsALargeKeyMakesFewWrongGuesses(add: String, take: String) throws {
        let cluster = Cluster(seed: 1, hasFaults: false)
        try cluster.run([add, "index"] + (0..<1_000).map { "page:\($0)" })
        let script = """
            local n, at = 0, nil repeat local keys = {} \(take)
            if #keys > 0 then redis.call('del', unpack(keys)) end n = n + #keys until #keys == 0 return n
            """
        #expect(try cluster.run(["eval", script, "0"]) == [.integer(1_000)])
        #expect(cluster.callCount < 100_000)
    }

    @Test func aSearchForAnAbsentKeyEnds() throws {
        let cluster = try chain(of: 10)
        let script =
            "local at = 0 while redis.call('exists', 'link:' .. at) == 1 do at = at + 1 end return at"
        #expect(try cluster.run(["eval", script, "0"]) == [.integer(10)])
        #expect(cluster.callCount < 3_000)
    }

    @Test(arguments: [3, 50]) func onlyASlowScriptIsBlamedForBeingLate(links: Int) throws {
        let cluster = try chain(of: 100)
        cluster.start([["eval", "redis.call('set', 'new', 1) " + followChain, "0"]])
        while cluster.callCount < links * links { try cluster.step() }
        cluster.passDeadline()
        while !cluster.isIdle { try cluster.step() }
        let outcome = try #require(cluster.finished.last).outcome
        if case .failed(let error) = outcome {
            #expect(links == 50 && error.text.contains("more than 7 s"))
        } else {
            #expect(links == 3 && outcome == .rejected)
        }
        #expect(try cluster.run(["exists", "new"]) == [.integer(0)])
    }

    @Test(arguments: [false, true]) func aJointCommitIsAcknowledgedOnlyUnderAllLocks(
        locksExpire: Bool
    ) throws {
        let cluster = Cluster(seed: 1, hasFaults: false)
        cluster.prefix = 0
        cluster.start(transaction(0, value: "new"))
        try cluster.delayJointCommit(alive: locksExpire ? [] : [NodeID(1)])
        #expect(cluster.ownersInDoubt(about: keys) == (locksExpire ? 2 : 0))
        for _ in 0..<20 { try cluster.step() }
        let outcome = try #require(cluster.finished.first).outcome
        if case .replies = outcome {
            #expect(!locksExpire)
        } else {
            #expect(locksExpire && outcome == .unknown)
        }
    }

    /// A rejected unit is executed again, and would succeed without the keys that its locks have dropped.
    @Test(arguments: 0..<6) func aUnitWhoseLocksDropKeysIsNotRejected(kind: Int) throws {
        let invalidate = """
            if not redis.call('get', 'key0') then return 0 end
            for n = 0, 7 do redis.call('del', 'key' .. n) end
            """
        let declared = kind == 4 ? ["0"] : ["1", "key0"]
        let unit = kind < 4 ? transaction(kind, value: "new") : [["eval", invalidate] + declared]
        var unknownCount = 0
        for numbers: [UInt64] in [[1], [2], [3], [1, 2, 3]] {
            for steps in 0... {
                let (cluster, losers) = (try filled(), numbers.map { NodeID($0) })
                guard
                    let outcome = try cluster.outcome(
                        of: unit,
                        stallingAfter: steps,
                        losers: losers
                    )
                else { break }
                let values = cluster.values(of: keys)
                let oldCount = values.count { $0 == "old" }
                let place: Comment = "nodes \(numbers) after \(steps) steps"
                switch outcome {
                case .replies: #expect(oldCount == 0, place)
                case .rejected, .failed: #expect(oldCount == keys.count, place)
                case .unknown:
                    unknownCount += 1
                    #expect(Set(values).count <= 1, place)
                }
            }
        }
        #expect(unknownCount > 0)
    }

    @Test func aLockThatExpiresAfterItsConfirmationIsNoticed() throws {
        let cluster = try filled()
        cluster.start(transaction(0, value: "new"))
        cluster.passDeadline()
        try cluster.expireLocksBeforeTheirRelease()
        #expect(cluster.values(of: keys).count < keys.count)
        #expect(cluster.finished.last?.outcome == .unknown)
    }

    @Test(arguments: ["eval", "eval_ro"])
    func aStalledWriterNoticesThatItsReadsAreLost(command: String) throws {
        let cluster = try chain(of: 10)
        cluster.start([[command, followChain, "0"]])
        while cluster.callCount < 2 { try cluster.step() }
        cluster.passDeadline()
        while !cluster.isIdle { try cluster.step() }
        #expect(cluster.finished.last?.outcome == .rejected)
        var ownership = cluster.ownership
        #expect(!cluster.readPartitions.areLost(in: ownership))
        let owner = cluster.owner(of: "link:0")
        for change: CacheChange in [.left(owner), .joined(owner)] {
            _ = ownership.apply(change)
            #expect(cluster.readPartitions.areLost(in: ownership) == (command == "eval"))
        }
    }

    @Test func aValueThatItsOwnerRejectsLeavesNoOldValueBesideNewOnes() throws {
        let cluster = try filled()
        let script = "redis.call('mset', KEYS[1], ('x'):rep(6e5), KEYS[2], 'new')"
        try cluster.run(["eval", script, "2", "key0", "key1"])
        guard case .failed(let error) = cluster.finished.last?.outcome else {
            Issue.record("the script has not failed")
            return
        }
        #expect(error.isUnknownOutcome)
        #expect(cluster.values(of: ["key0", "key1"]) == ["new"])
    }

    /// A cluster in which all `keys` hold "old".
    private func filled() throws -> Cluster {
        let cluster = Cluster(seed: 1, hasFaults: false)
        cluster.start(transaction(0, value: "old"))
        while !cluster.isIdle { try cluster.step() }
        return cluster
    }

    /// A cluster in which `link:0` holds 1, `link:1` holds 2, and so on.
    private func chain(of count: Int) throws -> Cluster {
        let cluster = Cluster(seed: 1, hasFaults: false)
        cluster.start((0..<count).map { ["set", "link:\($0)", "\($0 + 1)"] })
        while !cluster.isIdle { try cluster.step() }
        return cluster
    }

    private func transaction(_ kind: Int, value: String) -> [[String]] {
        let declared = "for _, key in ipairs(KEYS) do redis.call('set', key, ARGV[1]) end"
        let undeclared = "for n = 0, 7 do redis.call('set', 'key' .. n, ARGV[1]) end"
        switch kind {
        case 0: return keys.reversed().map { ["set", $0, value] }
        case 1: return keys.flatMap { [["set", "new", value], ["rename", "new", $0]] }
        case 2: return [["eval", declared, "8"] + keys + [value]]
        case 3: return [["eval", undeclared, "1", "key3", value]]
        default: return keys.map { ["get", $0] }
        }
    }
}
