import MartletController
import MartletGroups
import MartletKafkaWire
import MartletModel
import MartletNodeRuntime
import Testing

@testable import MartletKafkaFront

@Suite(.shards(1, 3)) struct TenantTests {
    private static let logins = ["acme/admin", "rival/admin", "root"]

    private func broker() throws -> Broker {
        let broker = Broker(tenants: ["acme", "rival"])
        for login in Self.logins { try broker.create("orders", as: login) }
        return broker
    }

    private func heartbeat(
        _ client: Client,
        pattern: String,
        member: ByteSlice = "m"
    ) throws -> [KafkaUUID] {
        let request = ConsumerGroupHeartbeatRequest(
            groupID: "billing",
            memberID: member,
            memberEpoch: 0,
            rebalanceTimeoutMs: 1_000,
            subscribedTopicRegex: pattern,
            topicPartitions: []
        )
        let response: ConsumerGroupHeartbeatResponse = try client.ask(request, version: 1)
        try #require(response.errorCode == .none)
        return response.assignment?.topicPartitions.map(\.topicID) ?? []
    }

    @Test func tenantsWithTheSameNamesHaveTheirOwnRecordsOffsetsAndTransactions() throws {
        let broker = try broker()
        var producers = Self.logins.map { _ in Transactor("tx") }
        for (index, login) in Self.logins.enumerated() {
            let client = broker.client(login)
            try producers[index].begin(client)
            #expect(try producers[index].write(login, client) == .none)
            let commit = producers[index].commitOffset(Int64(index), of: "orders", for: "billing")
            #expect(
                (try client.ask(commit, version: 5) as TxnOffsetCommitResponse).errorCodes == []
            )
        }
        for (index, login) in Self.logins.enumerated() {
            let client = broker.client(login)
            #expect(try producers[index].end(true, client) == .none)
            broker.pass(milliseconds: 200)
            #expect(try client.committedValues(of: "orders") == [login])
            #expect(try client.offsets(of: "billing") == ["orders=\(index)"])
            #expect(try client.topicNames() == ["orders"])
        }
    }

    @Test func deletingATopicKeepsTheOffsetsOfItsNamesakes() throws {
        let broker = try broker()
        for login in Self.logins {
            try broker.client(login).commit(3, of: "orders", for: "billing")
        }
        let _: DeleteTopicsResponse = try broker.client("root").ask(
            DeleteTopicsRequest(topicNames: ["orders"]),
            version: 5
        )
        broker.pass(milliseconds: 200)
        #expect(
            try Self.logins.map { try broker.client($0).offsets(of: "billing") } == [
                ["orders=3"], ["orders=3"], [],
            ]
        )
    }

    @Test func aPatternMatchesOnlyTopicsThatTheMemberMayDescribe() throws {
        let broker = try broker()
        try broker.create("payroll", as: "acme/admin")
        let acls = [
            ACLBinding(.group, "billing", principal: "User:bob", operation: .read),
            ACLBinding(.topic, "ord", pattern: .prefixed, principal: "User:bob", operation: .read),
        ]
        broker.change(.aclsCreated(try broker.tenant("acme"), acls))
        let orders = try #require(broker.shard.metadata?.topic(named: "acme/orders"))
        #expect(try heartbeat(broker.client("acme/bob"), pattern: ".*") == [KafkaUUID(orders.id)])
        let deletion = OffsetDeleteRequest(
            groupID: "billing",
            topics: [.init(name: "orders", partitions: [.init(index: 0)])]
        )
        let response: OffsetDeleteResponse = try broker.client("acme/admin").ask(
            deletion,
            version: 0
        )
        #expect(response.errorCodes == [.groupSubscribedToTopic])
    }

    @Test func aRemovedACLEndsAWaitingFetch() throws {
        let broker = try broker()
        let acme = try broker.tenant("acme")
        broker.change(
            .aclsCreated(
                acme,
                [ACLBinding(.topic, "orders", principal: "User:bob", operation: .read)]
            )
        )
        var fetch = FetchRequest(allOf: "orders")
        (fetch.maxWaitMs, fetch.minBytes) = (10_000, 1)
        let bob = broker.client("acme/bob")
        try bob.send(fetch, version: 12)
        broker.change(.aclsDeleted(acme, [ACLFilter(principal: "User:bob")]))
        #expect(try broker.client("acme/admin").write("late", to: "orders") == .none)
        let response: FetchResponse = try #require(try bob.answer(version: 12))
        #expect(response.errorCodes == [.topicAuthorizationFailed])
    }

    @Test func aRecreatedTenantStartsEmpty() throws {
        let broker = try broker()
        try broker.client("acme/admin").commit(3, of: "orders", for: "billing")
        broker.change(.tenantDeleted("acme"))
        broker.change(.tenantCreated("acme", admins: ["admin"], regions: [], quotas: Quotas()))
        let client = broker.client("acme/admin")
        #expect(try client.topicNames() == [])
        #expect(try client.offsets(of: "billing") == [])
    }

    @Test func nobodyWritesTheSystemTopics() throws {
        let broker = Broker(tenants: [])
        let (name, root) = (ByteSlice(SystemTopic.audit), broker.client("root"))
        #expect(try root.create(name) == .topicAuthorizationFailed)
        let creation = TopicCreation(
            name: SystemTopic.audit,
            id: TopicID(high: 1, low: 1),
            partitionCount: 1,
            replicationFactor: 1
        )
        broker.shard.propose(.topicCreated(creation))
        broker.pass(milliseconds: 1_000)
        #expect(try root.write("forged", to: name) == .topicAuthorizationFailed)
        let compaction = IncrementalAlterConfigsRequest.Resource(
            resourceType: 2,
            resourceName: SystemTopic.audit,
            configs: [.init(name: "cleanup.policy", value: "compact")]
        )
        let altered: IncrementalAlterConfigsResponse = try root.ask(
            IncrementalAlterConfigsRequest(resources: [compaction]),
            version: 1
        )
        let deleted: DeleteTopicsResponse = try root.ask(
            DeleteTopicsRequest(topicNames: [name]),
            version: 5
        )
        #expect(
            altered.errorCodes + deleted.errorCodes == [.invalidConfig, .topicAuthorizationFailed]
        )
    }

    @Test func changesAndDenialsAreAudited() throws {
        let broker = Broker(tenants: ["acme"])
        _ = broker.node.shards[0].node.audit.take()
        #expect(try broker.client("acme/admin", from: "10.0.0.9").create("orders") == .none)
        #expect(try broker.client("acme/bob").create("orders") == .topicAuthorizationFailed)
        let events = broker.node.shards[0].node.audit.take().events
        #expect(
            events.map {
                "\($0.identity.user ?? "") \($0.host) \($0.action) \($0.resource) \($0.outcome)"
            } == [
                "admin 10.0.0.9 CreateTopics topic acme/orders succeeded",
                "bob  CreateTopics create on topic orders denied",
            ]
        )
    }

    @Test func anOpenClusterGuardsOnlyResourcesWithAnACL() throws {
        let broker = Broker()
        try broker.create("open")
        try broker.create("guarded")
        broker.change(
            .aclsCreated(
                .default,
                [ACLBinding(.topic, "guarded", principal: "User:ann", operation: .write)]
            )
        )
        #expect(try Client(broker).topicNames() == ["open"])
        #expect(try Client(broker).write("x", to: "guarded") == .topicAuthorizationFailed)
        #expect(try broker.client("ann").write("x", to: "guarded") == .none)
    }
}
