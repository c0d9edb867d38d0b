import MartletController
import MartletEtcdWire
import MartletModel
import MartletNodeRuntime
import Testing

@testable import MartletEtcdFront

/// The quotas of a tenant, as its etcd clients see them.
@Suite struct TenantQuotaTests {
    private let orders = SecuredNode.orders
    private let large = ByteSlice([UInt8](repeating: 7, count: 5_000))

    @Test(arguments: [1, 3]) func requestsAreLimitedButRenewalsAndAdministrationGoOn(
        shardCount: Int
    ) throws {
        let secured = try SecuredNode(shardCount: shardCount)
        let client = try secured.client("acme/admin")
        _ = try client.call(.leaseGrant, LeaseGrantRequest(ttl: 60, id: 1), fields: orders)
        secured.limit([.requestsPerSecond: 5])
        // Callers that are not authenticated use none of the quota.
        let forged = orders + [("token", "t\(secured.acme.number).2.0.00")]
        for _ in 0..<10 { #expect(try client.put(forged) == ErrorMapping.invalidToken) }
        let statuses = try (0..<10).map { _ in try client.put(orders) }
        #expect(
            statuses.prefix(5).allSatisfy { $0 == .ok } && statuses.last == ErrorMapping.throttled
        )
        let renewal = try client.call(.leaseKeepAlive, LeaseKeepAliveRequest(id: 1), fields: orders)
        #expect(renewal.status == .ok && renewal.messages.count == 1)
        #expect(try client.call(.listKeyspaces, StatusRequest()).status == .ok)
        #expect(try secured.client("globex/admin").put([]) == .ok)
        let answer = try RawClient(secured.node, certificate: "acme/admin")
            .ask("POST /v3/lock/lock HTTP/1.1\r\nHost: h\r\nContent-Length: 2\r\n\r\n{}")
        #expect(
            answer.hasPrefix("HTTP/1.1 429") && answer.contains("etcdserver: too many requests")
        )
        secured.node.pass(milliseconds: 1_000)
        #expect(try client.put(orders) == .ok)
    }

    @Test func anOverloadedShardRejectsOnlyTheGreedyTenantAndAfterAPause() throws {
        let secured = try SecuredNode(shardCount: 1)
        let (client, other) = (try secured.client("acme/admin"), try secured.client("globex/admin"))
        _ = try client.call(.leaseGrant, LeaseGrantRequest(ttl: 60, id: 1), fields: orders)
        let quotas = secured.node.front.context.quotas
        for _ in 0..<5 {
            quotas.tick(lateness: 30_000_000)
            secured.node.front.context.pipeline.charge(
                Identity(tenant: secured.acme, user: "admin"),
                storedBytes: 1 << 20,
                requests: 1,
                as: .bulk
            )
        }
        let put = client.open(.put, fields: orders)
        try client.say(PutRequest(key: "shed", value: "v"), on: put)
        #expect(client.reply(put).status == nil)
        #expect(try other.put([]) == .ok)
        #expect(
            try client.call(.leaseKeepAlive, LeaseKeepAliveRequest(id: 1), fields: orders).status
                == .ok
        )
        secured.node.pass(milliseconds: 1_100)
        try client.exchange()
        #expect(client.reply(put).ending == ErrorMapping.throttled)
        let range: RangeResponse = try client.call(
            .range,
            RangeRequest(key: "shed"),
            fields: orders
        )
        #expect(range.count == 0)
    }

    @Test func putsInProgressFillTheirTenantsWindow() throws {
        let secured = try SecuredNode(shardCount: 1)
        let client = try secured.client("acme/admin")
        let windows = secured.node.front.context.quotas.writeWindows
        _ = try client.put(orders)
        let puts = (0..<256).map { _ in client.open(.put, fields: orders) }
        try client.exchange()
        var holds = [windows.holdsInput(of: secured.acme, isContested: true)]
        for put in puts { client.http.finishRequest(put, PutRequest(key: "k", value: "v").encoded) }
        try client.send(client.http.takeOutput())
        holds.append(windows.holdsInput(of: secured.acme, isContested: true))
        try client.exchange()
        holds.append(windows.holdsInput(of: secured.acme, isContested: true))
        #expect(holds == [false, true, false])
    }

    @Test func readsAndWritesHaveSeparateByteRates() throws {
        let secured = try SecuredNode()
        let client = try secured.client("acme/admin")
        secured.limit([.writeBytesPerSecond: 1_000, .readBytesPerSecond: 1_000])
        #expect(try client.put(orders, value: large) == .ok)
        #expect(try client.put(orders) == ErrorMapping.throttled)
        let reads = try (0..<2).map { _ in
            try client.call(.range, RangeRequest(key: "k"), fields: orders).ending
        }
        #expect(reads == [.ok, ErrorMapping.throttled])
    }

    @Test func aFullTenantCanStillFreeItsSpace() throws {
        let secured = try SecuredNode()
        let client = try secured.client("acme/admin")
        secured.limit([.storageBytes: 4_000])
        #expect(try client.put(orders, value: large) == .ok)
        #expect(try client.put(orders)?.message == "etcdserver: mvcc: database space exceeded")
        #expect(
            try client.call(.deleteRange, DeleteRangeRequest(key: "k"), fields: orders).status
                == .ok
        )
        #expect(
            try client.call(.compact, CompactionRequest(revision: 3), fields: orders).status == .ok
        )
        secured.node.pass(milliseconds: 100)
        #expect(try client.put(orders) == .ok)
    }

    @Test func aClosedConnectionFreesItsPermit() throws {
        let secured = try SecuredNode()
        secured.limit([.connections: 1])
        let stranger = try secured.client(nil)
        #expect(
            try stranger.put([("token", "t\(secured.acme.number).2.0.00")])
                == ErrorMapping.invalidToken
        )
        let (first, second) = (try secured.client("acme/admin"), try secured.client("acme/admin"))
        #expect(try first.put([]) == .ok && first.put(orders) == .ok)
        #expect(try second.put([]) == ErrorMapping.throttled)
        #expect(try second.call(.listKeyspaces, StatusRequest()).status == .ok)
        try first.close()
        #expect(try second.put([]) == .ok)
    }

    @Test func aCancelledWatchFreesItsPermit() throws {
        let secured = try SecuredNode()
        secured.limit([.watches: 1])
        let client = try secured.client("acme/admin")
        func reason(_ stream: StreamID) throws -> String? {
            try client.take(stream, as: WatchResponse.self).last?.cancelReason
        }
        let first = try client.watch(orders)
        #expect(try reason(first) == "")
        #expect(try reason(client.watch([]))?.hasSuffix("etcdserver: too many requests") == true)
        try client.say(WatchRequest(requestUnion: .cancelRequest(WatchCancelRequest())), on: first)
        #expect(try reason(client.watch([])) == "")
        try client.close()
        let next = try secured.client("acme/admin")
        #expect(try next.take(next.watch([]), as: WatchResponse.self).map(\.canceled) == [false])
    }
}
