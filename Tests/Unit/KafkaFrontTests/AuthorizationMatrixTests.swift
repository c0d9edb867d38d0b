import MartletController
import MartletGroups
import MartletKafkaWire
import MartletModel
import Testing

@testable import MartletKafkaFront

/// Every API, in its oldest and newest version, against every kind of caller.
struct AuthorizationMatrixTests {
    /// Tenant acme has a topic with a record, a group with an offset, a transaction, a user and an ACL.
    private struct World {
        let broker = Broker(tenants: ["acme", "rival"])
        var target = ProbeTarget(
            topic: "orders",
            topicID: .zero,
            group: "billing",
            producer: Transactor("tx")
        )

        init() throws {
            let admin = broker.client("acme/admin")
            try broker.create(target.topic, as: "acme/admin")
            broker.put("acme/ann", "pencil")
            try allow("acme/ann", [(.read, .topic("secret"))])
            try #require(try admin.write("secret", to: target.topic) == .none)
            try admin.commit(1, of: target.topic, for: target.group)
            try target.producer.begin(admin)
            target.topicID = KafkaUUID(
                try #require(broker.shard.metadata?.topic(named: "acme/orders")).id
            )
        }

        func allow(_ login: String, _ needs: [(ACLOperation, ACLResource)]) throws {
            let identity = try #require(broker.shard.metadata?.identity(ofLogin: login))
            let acls = needs.map {
                ACLBinding(
                    $1.type,
                    $1.name,
                    principal: ACLBinding.principal(of: identity.user),
                    operation: $0
                )
            }
            broker.change(.aclsCreated(identity.tenant, acls))
        }

        /// Everything about acme that a request could change.
        func state() throws -> String {
            let (admin, image) = (broker.client("acme/admin"), try #require(broker.shard.metadata))
            let tenant = try #require(image.tenancy[name: "acme"])
            let transactions: DescribeTransactionsResponse = try admin.ask(
                DescribeTransactionsRequest(transactionalIDs: [target.producer.id]),
                version: 0
            )
            let parts: [Any] = [
                tenant, image.topics(of: tenant), image.users(of: tenant).map(\.credentials.count),
                transactions,
                try admin.committedValues(of: target.topic), try admin.offsets(of: target.group),
            ]
            return "\(parts)"
        }
    }

    private static func versions(_ api: KafkaAPI) -> [Int16] {
        [api.versions.lowerBound, api.versions.upperBound].once
    }

    @Test(arguments: KafkaAPI.allCases) func callersGetWhatTheirPermissionsAllow(
        api: KafkaAPI
    ) throws {
        let world = try World()
        let probe = try world.target.probe(api)
        let prefix = probe.kind == .nodes ? "" : "acme/"
        try world.allow(prefix + "authorized", probe.needs)
        // Each of these users lacks one of the permissions.
        for index in probe.needs.indices {
            try world.allow(
                "\(prefix)partial\(index)",
                probe.needs.enumerated().filter { $0.0 != index }.map(\.1)
            )
        }
        let before = try world.state()
        for version in Self.versions(api) {
            let anonymous = try probe.send(Client(world.broker), version)
            #expect((anonymous != nil) == (probe.kind == .open), "anonymous, version \(version)")
            for index in probe.needs.indices {
                let client = world.broker.client("\(prefix)partial\(index)")
                let response = try #require(try probe.send(client, version))
                let name = "\(probe.needs[index].1.name)"
                // DescribeLogDirs has no error code before version 3.
                let isEmpty = (response as? DescribeLogDirsResponse)?.logDirs.isEmpty == true
                let isHidden =
                    probe.kind == .list
                    ? !"\(response)".contains(name) : response.isDenial || isEmpty
                #expect(isHidden, "without \(probe.needs[index]), version \(version): \(response)")
            }
        }
        #expect(try world.state() == before)
        // The newest version comes first, because DeleteTopics cannot authorize the ID of a deleted topic.
        for version in Self.versions(api).reversed() {
            for login in [prefix + "authorized", probe.kind == .nodes ? "root" : "acme/admin"] {
                let response = try #require(try probe.send(world.broker.client(login), version))
                #expect(!response.isDenial, "\(login), version \(version): \(response)")
                if probe.kind == .list {
                    #expect("\(response)".contains("\(probe.needs[0].1.name)"))
                }
            }
        }
    }

    @Test(arguments: KafkaAPI.allCases) func typedRequestsNeedTheSamePermissions(
        api: KafkaAPI
    ) throws {
        let world = try World()
        let probe = try world.target.probe(api)
        guard probe.kind != .open else { return }
        let prefix = probe.kind == .nodes ? "" : "acme/"
        try world.allow(prefix + "authorized", probe.needs)
        func send(as user: String) throws -> any KafkaMessage {
            let identity = try #require(
                world.broker.shard.metadata?.identity(ofLogin: prefix + user)
            )
            let client = TypedClient(world.broker, as: identity)
            return try #require(probe.sendTyped(client, api.versions.upperBound))
        }
        if let name = probe.needs.first?.1.name {
            let before = try world.state()
            let denied = try send(as: "nobody")
            #expect(probe.kind == .list ? !"\(denied)".contains("\(name)") : denied.isDenial)
            #expect(try world.state() == before)
        }
        #expect(try !send(as: "authorized").isDenial)
    }

    @Test(arguments: KafkaAPI.allCases) func otherTenantsSeeAndChangeNothing(api: KafkaAPI) throws {
        let world = try World()
        let empty = Broker(tenants: ["acme", "rival"])
        var stored = world.target
        let acme = try world.broker.tenant("acme")
        (stored.topic, stored.group) = ("acme/orders", acme.qualify(id: "billing"))
        stored.producer = Transactor(acme.qualify(id: "tx"))
        let before = try world.state()
        for (login, target) in [
            ("rival/admin", world.target), ("rival/admin", stored), ("root", stored),
        ] {
            let probe = try target.probe(api)
            // A cluster admin may move every tenant's partitions.
            if probe.kind == .nodes, login == "root" { continue }
            for version in Self.versions(api) {
                let response = try #require(try probe.send(world.broker.client(login), version))
                let expected = try #require(try probe.send(empty.client(login), version))
                #expect(response.errorCodes == expected.errorCodes, "\(login), version \(version)")
                #expect(response.isDenial == (probe.kind == .nodes))
                for name in ["secret", "orders", "billing", "ann"] {
                    #expect(
                        "\(response)".contains(name) == "\(expected)".contains(name),
                        "\(response)"
                    )
                }
            }
        }
        #expect(try world.state() == before)
    }
}
