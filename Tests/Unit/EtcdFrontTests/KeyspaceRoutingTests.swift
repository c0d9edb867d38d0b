import MartletController
import MartletEtcdWire
import MartletKeyspace
import MartletModel
import MartletNodeRuntime
import Testing

@testable import MartletEtcdFront

/// A request that names a keyspace reaches that keyspace or fails.
@Suite struct KeyspaceRoutingTests {
    private let client: TestClient
    private let orders = [("martlet-keyspace", "orders")]

    init() throws {
        client = try TestClient(Node())
        client.node.found()
        _ = try client.call(.createKeyspace, CreateKeyspaceRequest(name: "orders"))
        client.node.pass(milliseconds: 500)
    }

    private func status(_ line: String, _ headers: String, body: String = "") throws -> Int? {
        let plain = try RawClient(client.node)
        let text = "\(line) HTTP/1.0\r\n\(headers)\r\nContent-Length: \(body.count)\r\n\r\n\(body)"
        try plain.send(Array(text.utf8))
        plain.node.turn()
        return Int(try plain.takeText().dropFirst(9).prefix(3))
    }

    @Test(arguments: [
        ("Host: orders.keyspace.test:2379", 200),
        ("Host: Orders.KEYSPACE.test", 200),
        ("Martlet-Keyspace:\torders ", 200),
        ("Grpc-Metadata-Martlet-Keyspace: orders", 200),
        ("Host: absent.keyspace.test\r\nMartlet-Keyspace: orders", 200),
        ("Host: absent.keyspace.test", 404),
        ("Martlet-Keyspace:", 400),
        ("Martlet-Keyspace: ord ers", 400),
        ("Martlet-Keyspace: orders\0", 400),
        (" Martlet-Keyspace: orders", 400),
        ("Martlet-Keyspace: default\r\nGrpc-Metadata-Martlet-Keyspace: orders", 400),
    ])
    func httpNeverFallsBackToDefault(_ headers: String, _ expected: Int) throws {
        #expect(try status("POST /v3/kv/put", headers, body: #"{"key":"YQ=="}"#) == expected)
        #expect(try status("GET /readyz", headers) == expected)
        let range: RangeResponse = try client.call(.range, RangeRequest(key: "a"), fields: orders)
        #expect(range.count == (expected == 200 ? 1 : 0))
        #expect(client.node.keyspace?.keyCount == 0)
    }

    @Test(arguments: ["GET /health", "GET /readyz"])
    func probesReportTheSelectedKeyspace(_ line: String) throws {
        client.node.register()
        let alarm = AlarmRequest(action: .activate, memberID: 7, alarm: .corrupt)
        _ = try client.call(.alarm, alarm, fields: orders)
        #expect(try status(line, "Host: orders.keyspace.test") == 503)
        #expect(try status(line, "Host: test") == 200)
    }

    @Test func grpcRejectsAKeyspaceThatItCannotHonour() throws {
        let both = [("martlet-keyspace", "default")] + orders
        #expect(
            try client.call(.put, PutRequest(key: "a"), fields: both).status == .invalidArgument
        )
        #expect(
            try client.call(.listUsers, ListUsersRequest(), fields: orders).status
                == .invalidArgument
        )
    }

    @Test func memberResponsesKeepTheClientInItsKeyspace() throws {
        client.authority = "orders.keyspace.test:2379"
        let list: MemberListResponse = try client.call(.memberList, MemberListRequest())
        #expect(list.members.flatMap(\.clientURLs) == ["http://orders.keyspace.test:2379"])
        let update = MemberUpdateRequest(id: list.members[0].id, peerURLs: ["http://n1:2380"])
        let updated: MemberUpdateResponse = try client.call(.memberUpdate, update)
        #expect(updated.members.flatMap(\.clientURLs) == ["http://orders.keyspace.test:2379"])
        let byHeader: MemberListResponse = try client.call(
            .memberList,
            MemberListRequest(),
            fields: orders
        )
        #expect(byHeader.members.flatMap(\.clientURLs) == ["http://127.0.0.1:2379"])
    }

    /// Each row has the domain that the client used, the advertised addresses and the listed domains.
    @Test(arguments: [
        ("n1:1", "n1:1 n2:2 10.0.0.3:1 [fd00::a]:1", "n1:1 n2:2"),
        ("n2:2", "n1:1 n2:2", "n1:1 n2:2"),
        ("balancer:1", "n1:1 n2:1", "balancer:1"),
        ("balancer", "n1:1 n2:1", "balancer"),
        ("n1:9", "n1:1 n1:2", "n1:9"),
        ("localhost:1", "127.0.0.1:1 127.0.0.1:2", "localhost:1 localhost:2"),
    ])
    func clientURLsAreRewritten(_ domain: String, _ advertised: String, _ listed: String) throws {
        let members = advertised.split(separator: " ").enumerated().map { index, address in
            ClusterMember(
                id: NodeID(UInt64(index + 1)),
                name: "",
                peerURLs: [],
                clientURLs: ["https://\(address)"]
            )
        }
        let host = try #require(KeyspaceHost("a.keyspace.\(domain)"))
        let view = host.rewriting(members, local: members[0])
        let expected = listed.split(separator: " ").map { "https://a.keyspace.\($0)" }
        #expect(view.flatMap(\.clientURLs) == expected)
        #expect(view.count == members.count)
    }
}
