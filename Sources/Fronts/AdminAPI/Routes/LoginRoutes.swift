internal import FoundationEssentials
internal import HTTPTypes
internal import Hummingbird
internal import MartletClientCore
internal import MartletController
internal import MartletHost
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations
internal import MartletResources
internal import NIOSSL

/// Connections, revocations and user groups.
struct LoginRoutes: Sendable {
    private struct Connections: Codable {
        struct Row: Codable {
            let node, user, `protocol`, host: String
            let openedAt: Int64
            let credentials: [String]
        }

        var items: [Row] = []
        var total = 0
        var unreachableNodes: [String] = []
    }

    private struct NewRevocation: Codable { let id, token, certificate: String? }

    private struct RevocationRow: Codable {
        let id: String
        let revokedAt, keptUntil: Int64

        init(_ entry: Revocation) {
            (id, revokedAt, keptUntil) = (
                entry.credential.description, entry.revokedAt, entry.keptUntil
            )
        }
    }

    private struct Members: Codable { let members: [String] }

    private struct GroupRow: Codable {
        let name: String
        let members: [String]
    }

    private static let credentialBytesMax = 64 << 10

    let authenticator: Authenticator

    func add(to table: inout RouteTable) {
        let selection = ["tenant", "user", "keyspace"]
        let planned = Consent.parameters + ["tenant"]
        table.addRead("connections", query: selection) {
            try await connections($0, $1, closes: false)
        }
        table.add(.delete, "connections", query: selection, returns: Connections.self) {
            try .json(await connections($0, $1, closes: true))
        }
        table.addList("revocations", query: ["tenant"], by: \.id) { request, caller in
            try await describe("ListRevocations", request, caller).tenant.access.revocations
                .filter { !$0.isDeletion }.map(RevocationRow.init)
        }
        table.add(
            .post,
            "revocations",
            query: planned,
            takes: NewRevocation.self,
            returns: RevocationRow.self
        ) { request, caller in
            let tenant = try await describe("RevokeCredential", request, caller).tenant
            let body = try await request.body(NewRevocation.self, bytesMax: Self.credentialBytesMax)
            let id = try await credential(body, in: tenant, caller.refreshed().metadata)
            if try Consent(request).isDryRun {
                let effect = "tenant \(tenant.name) permanently rejects this credential"
                return try .plan(LossPlan("revoke \(id)", effects: [effect]))
            }
            let revocation = Revocation(id, at: Date().milliseconds)
            try await caller.client.perform(RevokeCredential(revocation, tenant: tenant.name))
            return try .json(RevocationRow(revocation))
        }
        table.addList("user-groups", query: ["tenant"], by: \.name) { request, caller in
            try await describe("ListUserGroups", request, caller).tenant.access.groups
                .map { GroupRow(name: $0.name.text, members: $0.members.map(\.text)) }
        }
        table.add(.put, "user-groups/{name}", query: planned, takes: Members.self) {
            request,
            caller in
            let (name, members) = try await (request.path(), request.body(Members.self).members)
            let change = SetUserGroup(name, members: members, tenant: try request.tenant)
            let consent = try Consent(request)
            try await caller.client.perform(DryRun(change))
            let groups = try await describe(change.action, request, caller).tenant.access.groups
            let old = groups.first { $0.name.text == name }?.members.map(\.text) ?? []
            var plan = LossPlan(settingGroup: name, from: old, to: members)
            let listed = try await caller.client.perform(ListACLsRequest(tenant: request.tenant))
            plan.addDenials(ofGroup: name, among: listed.acls.map(ACLRule.init))
            return try await consent.perform(plan) {
                try await caller.client.perform(change)
                return .done
            }
        }
    }

    private func describe(
        _ action: String,
        _ request: APIRequest,
        _ caller: Caller
    ) async throws -> DescribeAccess.Output {
        // The names of a keyspace's own users have neither rules nor a tenant's prefix.
        let user = request["keyspace"] == nil ? request["user"] : nil
        let found = try await caller.client.perform(
            DescribeAccess(for: action, tenant: request.tenant, user: user)
        )
        guard request["user"] != "" else {
            throw APIError(.invalidRequest, "user must not be empty")
        }
        return (found.tenant, found.user ?? request["user"])
    }

    private func keyspace(
        _ name: String,
        of tenant: TenantRecord,
        in image: MetadataImage
    ) throws -> GroupID {
        if tenant.isDefault, name == KeyspaceName.ofDefault { return .defaultKeyspace }
        guard KeyspaceName.isUsable(name), let record = image.keyspace(named: tenant.qualify(name))
        else { throw APIError(.notFound, "the tenant has no such keyspace") }
        return record.group
    }

    private func connections(
        _ request: APIRequest,
        _ caller: Caller,
        closes: Bool
    ) async throws -> Connections {
        let action = closes ? "CloseConnections" : "ListConnections"
        let (tenant, user) = try await describe(action, request, caller)
        guard user != nil || !closes else {
            throw APIError(.invalidRequest, "name the user whose connections to close")
        }
        let image = try await caller.refreshed().metadata
        var query = ConnectionQuery(tenant: tenant.id, user: user ?? "", closes: closes)
        query.keyspace = try request["keyspace"].map { try keyspace($0, of: tenant, in: image) }
        if closes {
            try caller.requireAuditRoom()
            query.spared = request.connection.tracked?.number ?? 0
        }
        let nodes = image.nodes.filter { !image.isFounded || image.member($0.id) != nil }
        let lists = await caller.node.connections(query, at: nodes.map(\.id))
        var result = Connections(unreachableNodes: nodes.filter { lists[$0.id] == nil }.map(\.name))
        for node in nodes {
            guard let list = lists[node.id] else { continue }
            result.total += Int(list.total)
            result.items += list.entries.map {
                Connections.Row(
                    node: node.name,
                    user: $0.user,
                    protocol: $0.service,
                    host: $0.host,
                    openedAt: $0.openedAt,
                    credentials: $0.credentials.map(\.description)
                )
            }
        }
        if closes, let user {
            // A keyspace's user may have any name, so only the audit text can be protected.
            let isLogin = image.passwordProblem(inUser: user, ofTenant: tenant.name) != nil
            let user: String = isLogin ? Redaction.user(user) : user
            caller.audit(
                action,
                request["keyspace"].map { "user \(user) in keyspace \(tenant.qualify($0))" }
                    ?? "user \(tenant.qualify(user))",
                result.unreachableNodes.isEmpty ? .succeeded : .failed
            )
        }
        return result
    }

    private func credential(
        _ body: NewRevocation,
        in tenant: TenantRecord,
        _ image: MetadataImage
    ) async throws -> CredentialID {
        func isCovered(_ owner: Identity?) -> Bool {
            tenant.isDefault || owner?.tenant == tenant.id
        }
        switch (body.id, body.token, body.certificate) {
        case (let text?, nil, nil):
            if let id = CredentialID(text) { return id }
            throw APIError(
                .invalidRequest,
                "invalid credential ID: copy one from the list of connections"
            )
        case (nil, let text?, nil):
            var claim = [ClusterToken.Kind.etcd, .webSession].compactMap {
                ClusterToken($0, text: ByteSlice(text), of: image.users)
            }.first.map(LoginClaim.clusterToken)
            if claim == nil {
                claim = try await authenticator.verify(.token(text), from: "", in: image)
            }
            let owner = claim.flatMap(image.claimant)
            if let id = owner?.proof?.credential, isCovered(owner) { return id }
            throw APIError(
                .invalidRequest,
                "not a valid token of this tenant's users; for a keyspace's own user, change its password"
            )
        case (nil, nil, let pem?):
            guard !pem.isEmpty,
                let parsed = try? NIOSSLCertificate(bytes: Array(pem.utf8), format: .pem),
                let certificate = try? TrackedConnection.Certificate(parsed),
                isCovered(image.claimant(of: .certificate(certificate.commonName)))
            else { throw APIError(.invalidRequest, "not a PEM certificate of this tenant's users") }
            return certificate.id
        default: throw APIError(.invalidRequest, "give exactly one of id, token and certificate")
        }
    }
}
