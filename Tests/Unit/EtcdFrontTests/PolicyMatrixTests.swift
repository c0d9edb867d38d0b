import MartletController
import MartletEtcdWire
import MartletModel
import Testing

@testable import MartletEtcdFront

/// Every RPC and route against every kind of caller, in a cluster that requires authentication.
///
/// The expectations are written independently of `EtcdMethod.policy`. Their switch is exhaustive, so a new
/// method does not compile until it has a row.
@Suite struct PolicyMatrixTests {
    /// The raw value is the name in the caller's certificate.
    private enum Who: String, CaseIterable {
        case anonymous
        case unknownTenant = "initech/admin"
        case unauthorized = "acme/nobody"
        case otherTenant = "globex/admin"
        case reader = "acme/reader"
        case writer = "acme/writer"
        case editor = "acme/editor"
        case owner = "acme/owner"
        case tenantAdmin = "acme/admin"
        case clusterAdmin = "admin"

        var certificate: String? { self == .anonymous ? nil : rawValue }
    }

    private static let clusterAdmins: Set<Who> = [.clusterAdmin]
    private static let admins = clusterAdmins.union([.tenantAdmin])
    private static let owners = admins.union([.owner])
    private static let editors = owners.union([.editor])
    private static let readers = editors.union([.reader])
    private static let writers = editors.union([.writer])
    private static let identities = Set(Who.allCases).subtracting([.anonymous, .unknownTenant])

    /// Who may call the method with `request(for:)` in the keyspace `orders`, which `globex` lacks.
    private static func allowed(_ method: EtcdMethod) -> Set<Who> {
        switch method {
        case .authenticate, .healthCheck, .healthWatch, .memberList: Set(Who.allCases)
        case .serverReflectionInfo, .serverReflectionInfoAlpha:
            identities.subtracting([.otherTenant])
        case .listKeyspaces, .listTrash: identities
        case .txn, .leaseTimeToLive, .status, .alarm: readers.union(writers)
        case .range, .rangeStream, .readHistory, .watch, .leaseLeases, .leader, .observe: readers
        case .put, .deleteRange, .leaseGrant, .leaseRevoke, .leaseKeepAlive, .unlock: writers
        case .lock, .campaign, .proclaim, .resign, .revert: editors
        case .compact, .defragment, .hash, .hashKV, .snapshot, .moveLeader, .authEnable,
            .authDisable, .authStatus, .userAdd, .userGet, .userList, .userDelete,
            .userChangePassword, .userGrantRole, .userRevokeRole, .roleAdd, .roleGet, .roleList,
            .roleDelete, .roleGrantPermission, .roleRevokePermission, .createKeyspace,
            .createPlacedKeyspace, .setKeyspacePolicy, .importKeyspace:
            owners
        case .dropKeyspace, .setUser, .deleteUser, .describeTenant, .addACLs, .listACLs,
            .removeACLs:
            admins
        case .listUsers, .listTenants, .collectReports, .restoreTrash, .purgeTrash:
            admins.union([.otherTenant])
        case .memberAdd, .memberRemove, .memberUpdate, .memberPromote, .downgrade, .listNodes,
            .planRemoval,
            .removeNode, .cancelRemoval, .describeHealth, .listMoves, .setRebalancing, .drainNode,
            .describeDrain, .describeUpgrade, .finalizeUpgrade, .describeDeletion, .setDeletion,
            .describeSecurity, .setSecurity,
            .createTenant, .updateTenant, .suspendTenant, .deleteTenant, .setQuotas:
            clusterAdmins
        }
    }

    /// A request that names a resource of `acme`, and changes nothing that the other rows need.
    private static func request(for method: EtcdMethod) -> any WireMessage {
        switch method {
        case .authenticate: AuthenticateRequest(name: "acme/alice", password: "secret")
        case .createKeyspace: CreateKeyspaceRequest(name: "acme/orders")
        case .createPlacedKeyspace: CreatePlacedKeyspaceRequest(name: "acme/orders")
        case .setKeyspacePolicy: SetKeyspacePolicyRequest(name: "acme/orders")
        case .dropKeyspace: DropKeyspaceRequest(name: "acme/missing")
        case .setUser: SetUserRequest(name: "acme/bob")
        case .deleteUser: DeleteUserRequest(name: "acme/bob")
        case .setSecurity: SetSecurityRequest(requiresAuthentication: true)
        case .describeTenant: DescribeTenantRequest(name: "acme")
        case .updateTenant: UpdateTenantRequest(name: "acme", setRegions: true)
        case .addACLs: AddACLsRequest(tenant: "acme")
        case .listACLs: ListACLsRequest(tenant: "acme")
        case .removeACLs: RemoveACLsRequest(tenant: "acme")
        case .setQuotas: SetQuotasRequest(tenant: "acme")
        case .collectReports: CollectReportsRequest(sections: ["traffic"])
        default: StatusRequest()
        }
    }

    private static func makeNode(shardCount: Int) throws -> SecuredNode {
        let secured = try SecuredNode(shardCount: shardCount)
        secured.setPassword(of: "acme/alice", "secret")
        secured.allow("reader", .read)
        secured.allow("writer", .write)
        secured.allow("editor", .read, .write)
        secured.allow("owner", .all)
        return secured
    }

    /// The only messages with which a caller may be turned away.
    private static func rejections(of who: Who) -> [String] {
        switch who {
        case .anonymous: [ErrorMapping.notLoggedIn.message]
        case .otherTenant: [ErrorMapping.permissionDenied.message, "martlet: no keyspace orders;"]
        default: [ErrorMapping.permissionDenied.message]
        }
    }

    private static func expect(_ text: String, from who: Who, of method: EtcdMethod) {
        let isRejected = rejections(of: who).contains { text.contains($0) }
        let isAllowed = allowed(method).contains(who)
        #expect(isRejected != isAllowed, "\(who) calls \(method): \(text)")
    }

    @Test(arguments: [1, 3]) func everyRPCHasItsPolicy(shardCount: Int) throws {
        let secured = try Self.makeNode(shardCount: shardCount)
        for who in Who.allCases {
            for method in EtcdMethod.allCases {
                let client = try secured.client(who.certificate)
                let fields = method.family == .kafkaUsers ? [] : SecuredNode.orders
                let reply = try client.call(method, Self.request(for: method), fields: fields)
                Self.expect(reply.message, from: who, of: method)
                if !Self.allowed(method).contains(who) { #expect(reply.messages.isEmpty) }
                try client.close()
            }
        }
    }

    @Test func everyGatewayRouteHasItsMethodsPolicy() throws {
        let secured = try Self.makeNode(shardCount: 1)
        for who in Who.allCases {
            for (path, method) in GatewayRoutes.methods.sorted(by: { $0.key < $1.key }) {
                let client = try RawClient(secured.node, certificate: who.certificate)
                let head = "POST /v3/\(path) HTTP/1.1\r\nHost: orders.keyspace.test\r\n"
                Self.expect(
                    try client.ask(head + "Content-Length: 2\r\n\r\n{}"),
                    from: who,
                    of: method
                )
                try client.close()
            }
        }
    }

    @Test(arguments: [
        "health", "livez", "readyz", "readyz/linearizable_read", "version", "metrics",
    ])
    func probesAreOpenAndMetricsAreNot(path: String) throws {
        let secured = try Self.makeNode(shardCount: 1)
        secured.node.register()
        for who in Who.allCases {
            let expected =
                switch who {
                case _ where path != "metrics", .clusterAdmin: 200
                case .anonymous, .unknownTenant: 401
                default: 403
                }
            for keyspace in ["orders", "missing"] {
                let client = try RawClient(secured.node, certificate: who.certificate)
                let answer = try client.ask(
                    "GET /\(path) HTTP/1.1\r\nHost: \(keyspace).keyspace.test\r\n\r\n"
                )
                #expect(answer.hasPrefix("HTTP/1.1 \(expected)"), "\(who) in \(keyspace)")
            }
        }
    }

    @Test func theContentsOfARequestNeedRightsOfTheirOwn() throws {
        let secured = try Self.makeNode(shardCount: 1)
        func nested(_ request: RequestOp.Request) -> TxnRequest {
            let inner = TxnRequest(failure: [RequestOp(request: request)])
            return TxnRequest(failure: [RequestOp(request: .requestTxn(inner))])
        }
        let put = PutRequest(key: "k", prevKv: true)
        let delete = DeleteRangeRequest(key: "k", prevKv: true)
        let rows: [(EtcdMethod, any WireMessage, Set<Who>)] = [
            (.put, put, Self.editors), (.deleteRange, delete, Self.editors),
            (.txn, nested(.requestPut(put)), Self.editors),
            (.txn, nested(.requestDeleteRange(delete)), Self.editors),
            (.txn, nested(.requestPut(PutRequest(key: "k"))), Self.writers),
            (.txn, nested(.requestDeleteRange(DeleteRangeRequest(key: "k"))), Self.writers),
            (.txn, nested(.requestRange(RangeRequest(key: "k"))), Self.readers),
            (.txn, TxnRequest(compare: [Compare(key: "k")]), Self.readers),
            (.leaseTimeToLive, LeaseTimeToLiveRequest(id: 1, keys: true), Self.readers),
            (.alarm, AlarmRequest(action: .deactivate, alarm: .noSpace), Self.owners),
        ]
        for who in [Who.reader, .writer, .editor, .owner] {
            for (method, request, allowed) in rows {
                let reply = try secured.client(who.certificate).call(
                    method,
                    request,
                    fields: SecuredNode.orders
                )
                #expect(
                    reply.status == (allowed.contains(who) ? .ok : .permissionDenied),
                    "\(who): \(request)"
                )
            }
        }
    }
}
