import MartletController
import MartletEtcdWire
import MartletGroups
import MartletModel
import Testing

@testable import MartletEtcdFront
@testable import MartletKeyspace

/// Delayed cleanups of Lock, Campaign and Unlock against retries with the same lease.
@Suite struct QueueFencingTests {
    /// Calls of lease 2 on two nodes, queued behind lease 1, whose effects run in any order.
    private struct Model {
        var keyspace = Keyspace()
        var calls: [(recipe: QueueRecipe, effects: [RecipeEffect])] = []
        var claims = [QueueClaims(), QueueClaims()]
        var isHeld = false

        init(_ recipes: [QueueRecipe]) throws {
            for id: Int64 in 1...2 {
                _ = keyspace.apply(
                    .leaseGrant(LeaseGrantRequest(ttl: 60, id: id)),
                    at: keyspace.time
                )
            }
            _ = try keyspace.transact(.enter("a/1", value: .empty, lease: 1), returnsValues: true)
            for var recipe in recipes {
                let effects = recipe.start()
                calls.append((recipe, effects))
            }
        }

        func has(_ key: ByteSlice) -> Bool {
            (try? keyspace.range(RangeRequest(key: key)).count) == 1
        }

        mutating func unlock() throws {
            _ = try keyspace.transact(.leave("a/1", createRevision: 2), returnsValues: true)
        }

        mutating func step(_ call: Int, _ input: RecipeInput) {
            let effects = calls[call].recipe.step(input, &claims[call % 2])
            calls[call].effects += effects
        }

        mutating func advance(_ call: Int, times: Int = 1) throws {
            for _ in 0..<times where !calls[call].effects.isEmpty {
                switch calls[call].effects.removeFirst() {
                case .propose(let request):
                    step(call, .applied(try keyspace.transact(request, returnsValues: true)))
                case .lookForPredecessor(let look): step(call, keyspace.view(of: look))
                case .watch: step(call, .watchEnded)
                case .confirm: step(call, .readable)
                case .answer: isHeld = true
                default: continue
                }
            }
        }
    }

    private let request = LockRequest(name: "a", lease: 2)

    @Test func noOrderDeletesAHoldersKey() throws {
        let kinds = [
            QueueRecipe(request), QueueRecipe(CampaignRequest(name: "a", lease: 2, value: "v")),
        ]
        for seed in UInt64(1)...1_000 {
            var random = FaultyNetwork<Int>(seed: seed)
            var model = try Model((0..<3).map { _ in kinds[random.draw(2)] })
            for _ in 0..<30 {
                switch random.draw(8) {
                case 0: try model.unlock()
                case 1: model.step(random.draw(3), .cancelled)
                default: try model.advance(random.draw(3), times: 1 + random.draw(3))
                }
                let isSafe = !model.isHeld || model.has("a/2") && !model.has("a/1")
                try #require(isSafe, "seed \(seed)")
            }
        }
    }

    /// The first call's cleanup applies after `delay` steps of the retry.
    @Test(arguments: 0...4, [true, false]) func aRetryWinsOrLeavesNoKey(
        delay: Int,
        waits: Bool
    ) throws {
        var model = try Model([QueueRecipe(request), QueueRecipe(request)])
        try model.advance(0, times: 2)
        model.step(0, .cancelled)
        try model.advance(1, times: delay)
        try model.advance(0, times: 9)
        try model.advance(1, times: 9)
        if !waits { model.step(1, .cancelled) }
        try model.unlock()
        try model.advance(1, times: 9)
        #expect([model.isHeld, model.has("a/2")] == [waits, waits])
    }

    /// The release is proposed after its read, but reaches the leader only after the next Campaign.
    @Test(arguments: [EtcdMethod.unlock, .resign], [true, false])
    func aDelayedReleaseDeletesARenewedHoldOnlyIfItsClientWaits(
        _ method: EtcdMethod,
        waits: Bool
    ) throws {
        let cluster = try ForwardingCluster()
        let group = try #require(cluster.placement).group
        let leader = cluster.origin.shard.leader(of: group)?.node
        let holders = cluster.nodes.filter { $0 !== cluster.origin && $0.shard.node != leader }
        let (stale, client) = (try TestClient(holders[0]), try TestClient(holders[1]))
        let campaign = CampaignRequest(name: "a", lease: 2)
        let _: LeaseGrantResponse = try cluster.call(
            .leaseGrant,
            LeaseGrantRequest(ttl: 600, id: 2),
            by: client
        )
        let won: CampaignResponse = try cluster.call(.campaign, campaign, by: stale)
        let source = holders[0].shard.node
        cluster.delaysFrame = { $0 == source && $1.array.firstRange(of: Array("a/2".utf8)) != nil }
        _ =
            method == .unlock
            ? try cluster.start(method, UnlockRequest(key: "a/2"), by: stale)
            : try cluster.start(method, ResignRequest(leader: won.leader), by: stale)
        cluster.settle()
        if !waits { try stale.close() }
        let _: CampaignResponse = try cluster.call(.campaign, campaign, by: client)
        cluster.delaysFrame = { _, _ in false }
        cluster.pass(seconds: 2)
        let range: RangeResponse = try cluster.call(.range, RangeRequest(key: "a/2"), by: client)
        #expect(range.kvs.map(\.version) == (waits ? [] : [2]))
    }

    /// The second Campaign shares its node's claim, so it writes nothing that could fence the release.
    @Test(arguments: [EtcdMethod.unlock, .resign])
    func anAbandonedReleaseIsNotSentToTheNextLeader(_ method: EtcdMethod) throws {
        let cluster = try ForwardingCluster()
        let group = try #require(cluster.placement).group
        let leader = cluster.origin.shard.leader(of: group)?.node
        let holders = cluster.nodes.filter { $0 !== cluster.origin && $0.shard.node != leader }
        let (stale, client) = (try TestClient(holders[0]), try TestClient(holders[1]))
        let (lease, campaign) = (
            LeaseGrantRequest(ttl: 600, id: 2), CampaignRequest(name: "a", lease: 2)
        )
        let _: LeaseGrantResponse = try cluster.call(.leaseGrant, lease, by: client)
        let won: CampaignResponse = try cluster.call(.campaign, campaign, by: client)
        let source = holders[0].shard.node
        cluster.delaysFrame = { $0 == source && $1.array.firstRange(of: Array("a/2".utf8)) != nil }
        _ =
            method == .unlock
            ? try cluster.start(method, UnlockRequest(key: "a/2"), by: stale)
            : try cluster.start(method, ResignRequest(leader: won.leader), by: stale)
        cluster.settle()
        try stale.close()
        let _: CampaignResponse = try cluster.call(.campaign, campaign, by: client)
        let move = MoveLeaderRequest(targetID: holders[1].shard.node.number)
        let old = try TestClient(cluster.nodes.first { $0.shard.node == leader } ?? holders[1])
        let _: MoveLeaderResponse = try cluster.call(.moveLeader, move, by: old)
        cluster.delaysFrame = { _, _ in false }
        cluster.pass(seconds: 2)
        let range: RangeResponse = try cluster.call(.range, RangeRequest(key: "a/2"), by: client)
        #expect(range.kvs.map(\.version) == [1])
    }

    @Test func anAbandonedUnlockDoesNotReleaseTheNextHold() throws {
        let cluster = try ForwardingCluster()
        let group = try #require(cluster.placement).group
        let leader = try #require(cluster.origin.shard.leader(of: group)).node
        let holders = cluster.nodes.filter { $0 !== cluster.origin && $0.shard.node != leader }
        let (stale, client) = (try TestClient(holders[0]), try TestClient(holders[1]))
        let _: LeaseGrantResponse = try cluster.call(
            .leaseGrant,
            LeaseGrantRequest(ttl: 600, id: 2),
            by: client
        )
        let _: LockResponse = try cluster.call(.lock, request, by: client)
        // The request is lost with the leader, and its node repeats it in the next term.
        cluster.stopped = [leader]
        _ = try cluster.start(.unlock, UnlockRequest(key: "a/2"), by: stale)
        try stale.close()
        cluster.settle()
        cluster.stopped = [holders[0].shard.node]
        let move = MoveLeaderRequest(targetID: holders[1].shard.node.number)
        let old = try TestClient(cluster.nodes.first { $0.shard.node == leader } ?? holders[1])
        let _: MoveLeaderResponse = try cluster.call(.moveLeader, move, by: old)
        let _: UnlockResponse = try cluster.call(.unlock, UnlockRequest(key: "a/2"), by: client)
        let _: LockResponse = try cluster.call(.lock, request, by: client)
        cluster.stopped = []
        cluster.pass(seconds: 5)
        let range: RangeResponse = try cluster.call(.range, RangeRequest(key: "a/2"), by: client)
        #expect(range.count == 1)
    }
}
