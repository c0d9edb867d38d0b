import MartletController
import MartletCryptography
import MartletEtcdWire
import MartletGroups
import MartletModel
import MartletNodeRuntime
import Testing

@testable import MartletEtcdFront

/// A node that requires authentication, with the tenants `acme` and `globex`.
///
/// Each tenant has an admin called `admin`. `default` and `acme` have a keyspace `orders`.
struct SecuredNode {
    static let orders = [("martlet-keyspace", "orders")]

    let node: Node

    init(shardCount: Int = Node.defaultShardCount, tokens: (any TokenVerifier)? = nil) throws {
        var settings = EtcdFrontSettings()
        settings.passwordIterations = 1
        node = Node(settings: settings, shardCount: shardCount, tokens: tokens)
        node.found()
        change(.authenticationSet(isRequired: true, admins: ["admin"]))
        for name in ["acme", "globex"] {
            change(.tenantCreated(name, admins: ["admin"], regions: [], quotas: Quotas()))
        }
        for name in ["orders", "acme/orders"] { propose(.keyspaceCreated(name)) }
        try #require(node.shard.metadata?.keyspace(named: "acme/orders") != nil)
        node.pass(milliseconds: 3_000)
    }

    var acme: TenantID { node.shard.metadata?.tenancy[name: "acme"]?.id ?? TenantID(.max) }

    func propose(_ record: ClusterRecord) {
        node.shard.propose(record)
        node.turn()
        node.pass(milliseconds: 50)
    }

    /// Advances the wall clock as well as the monotonic one.
    func pass(seconds: Int) {
        node.memory.clock.milliseconds += Int64(seconds) * 1_000
        node.pass(milliseconds: seconds * 1_000)
    }

    func change(_ change: TenancyChange) { propose(.tenancyChanged(change)) }

    /// Allows a user of `acme` these operations on its keyspace `orders`.
    func allow(_ user: String, _ operations: ACLOperation..., host: String = "*") {
        let acls = operations.map {
            ACLBinding(.keyspace, "orders", principal: "User:\(user)", host: host, operation: $0)
        }
        change(.aclsCreated(acme, acls))
    }

    func revoke(_ user: String) {
        change(.aclsDeleted(acme, [ACLFilter(principal: "User:\(user)")]))
    }

    func limit(_ limits: [QuotaKind: UInt64]) {
        change(.quotasSet(acme, user: nil, Quotas(limits), removed: []))
    }

    func setPassword(of name: String, _ password: String) {
        propose(.userChanged(UserChange(name: name, password: password)))
    }

    /// A client with a certificate of this name, or without one.
    func client(_ certificate: String?) throws -> TestClient {
        try TestClient(node, certificate: certificate)
    }

    /// Logs in, and returns the headers of later calls.
    func logIn(
        _ name: String,
        _ password: String,
        fields: [(String, String)] = orders
    ) throws -> [(String, String)] {
        let request = AuthenticateRequest(name: name, password: password)
        let response: AuthenticateResponse = try client(nil).call(
            .authenticate,
            request,
            fields: fields
        )
        return fields + [("token", response.token)]
    }

    /// The audit events since the last call, one line each.
    func takeAudit() -> [String] {
        node.memory.runtime.audit.take().events.map {
            "\($0.identity.user ?? "-") \($0.action) \($0.resource): \($0.outcome)"
        }
    }
}

extension UserChange {
    init(name: String, password: String) {
        let credential = SCRAMCredential(
            mechanism: .sha256,
            iterations: 4_096,
            salt: ByteSlice("salt of \(name)"),
            password: ByteSlice(password)
        )
        self.init(name: name, credentials: [credential], seed: "the cluster's secret")
    }
}

extension TestClient {
    /// The status of a put of the key `k`.
    func put(_ fields: [(String, String)], value: ByteSlice = "v") throws -> GRPCStatus? {
        try call(.put, PutRequest(key: "k", value: value), fields: fields).ending
    }

    /// Opens a watch stream, and creates a watch of the key `k` on it.
    func watch(_ fields: [(String, String)]) throws -> StreamID {
        let stream = open(.watch, fields: fields)
        try say(
            WatchRequest(requestUnion: .createRequest(WatchCreateRequest(key: "k"))),
            on: stream
        )
        return stream
    }
}

extension TestClient.Reply {
    /// Nil while the call runs.
    var ending: GRPCStatus? { status.map { GRPCStatus($0, message) } }
}
