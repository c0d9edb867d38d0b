internal import MartletCheckers
internal import MartletController
internal import MartletGroups
internal import MartletModel

/// A user of a tenant: Ann, who stays, or one of a series of guests, each deleted before the next.
struct TenantUser {
    let tenant: String
    var guest: Int?

    var name: String { guest.map { "guest-\($0)" } ?? "ann" }
    var login: String { tenant == TenantName.ofDefault ? name : "\(tenant)/\(name)" }
    var host: String { guest == nil ? "10.1.2.3" : "192.168.0.1" }
}

/// Judges responses by a naive model of the access rules, and values by who wrote them.
///
/// A node may lag, so a request may be decided by any version of the rules from the oldest that one
/// of the node's shards had when it was sent, to the newest that the node has had since.
final class TenantChecker: SimulationComponent {
    struct Request {
        let user: TenantUser
        let token: CredentialID?
        let type: ACLResourceType
        let operation: ACLOperation
        let node: SimulatedNode
        let sentAt: UInt64
        /// The oldest metadata on the node's shards at that time.
        var known: Knowledge
    }

    struct Knowledge {
        let version: UInt64
        /// The users of each shard.
        let users: [UserTable]

        init(of node: SimulatedNode) {
            let images = node.process?.shards.map(\.shard.metadata) ?? []
            version = images.map { $0?.tenancy.version ?? 0 }.min() ?? 0
            users = images.map { $0?.users ?? UserTable() }
        }
    }

    private struct Write {
        let request: Request
        /// By node index.
        let known: [Knowledge]
        var isForbidden = false
    }

    let context: SimulationContext
    private let cluster: Cluster
    private var versions: [UInt64: Tenancy] = [:]
    private var newestVersions: [NodeID: UInt64] = [:]
    private var writes: [ByteSlice: Write] = [:]

    init(_ cluster: Cluster) {
        context = cluster.context
        self.cluster = cluster
    }

    func observe(_ node: SimulatedNode) {
        guard let tenancy = node.metadata?.tenancy else { return }
        versions[tenancy.version] = tenancy
        newestVersions[node.id] = max(tenancy.version, newestVersions[node.id] ?? 0)
    }

    /// Returns a new value for the request to write.
    func value(for request: Request) -> ByteSlice {
        let value = ByteSlice("\(request.user.tenant) \(writes.count)")
        writes[value] = Write(request: request, known: cluster.nodes.map(Knowledge.init))
        return value
    }

    func served(_ request: Request) throws(Violation) {
        guard let reason = lastingDenial(of: request) else { return }
        throw Violation(.accessDenied, "\(describe(request)) is served; expected \(reason)")
    }

    /// Checks a value that a read has returned.
    ///
    /// A watch or a long poll (`mayWait`) must obey the rules that its node knew before the value was written.
    func delivered(_ value: ByteSlice, to request: Request, mayWait: Bool = false) throws(Violation)
    {
        guard let write = writes[value], write.request.user.tenant == request.user.tenant else {
            throw Violation(.tenantIsolation, "\(describe(request)) returns '\(value.text)'")
        }
        guard !write.isForbidden else {
            throw Violation(
                .accessDenied,
                "\(describe(write.request)) took effect although it was rejected"
            )
        }
        var request = request
        if mayWait, write.request.sentAt > request.sentAt {
            request.known = write.known[request.node.index]
            mark(request.type == .topic ? .tenantLongPollServed : .tenantWatchServed)
        }
        try served(request)
    }

    /// `isDenial` tells whether the node has responded that a permission is missing.
    func failed(
        _ request: Request,
        isDenial: Bool,
        writing value: ByteSlice? = nil
    ) throws(Violation) {
        if let reason = lastingDenial(of: request) {
            mark(reason)
            if isDenial, let value { writes[value]?.isForbidden = true }
        } else if isDenial, request.user.guest == nil, denials(of: request).allSatisfy({ $0 == [] })
        {
            throw Violation(.accessGranted, "\(describe(request)) is denied")
        }
    }

    private func describe(_ request: Request) -> String {
        "the \(request.type) \(request.operation) of \(request.user.login) on node \(request.node.id) "
            + "(sent at \(request.sentAt / 1_000) µs, rules from version \(request.known.version))"
    }

    /// A reason to reject the request that has held ever since it was sent.
    private func lastingDenial(of request: Request) -> CoverageProbe? {
        let user = request.user
        if let guest = user.guest, !request.known.users.isEmpty {
            let next = TenantUser(tenant: user.tenant, guest: guest + 1).login
            if request.known.users.allSatisfy({ $0[user.login] == nil && $0[next] != nil }) {
                return .deletedUserRejected
            }
        }
        let all = denials(of: request).map { $0 ?? [] }
        return all.first?.first { reason in all.allSatisfy { $0.contains(reason) } }
    }

    /// The reasons to reject the request in each version that may decide it; nil for one that was not seen.
    private func denials(of request: Request) -> [[CoverageProbe]?] {
        observe(request.node)
        let oldest = request.known.version
        return (oldest...max(oldest, newestVersions[request.node.id] ?? 0)).map { version in
            guard let tenancy = versions[version], tenancy.requiresAuthentication else {
                return nil
            }
            if tenancy.deleted[key: request.user.tenant] != nil { return [.deletedTenantRejected] }
            return tenancy[name: request.user.tenant].map { Self.denials(of: request, in: $0) }
        }
    }

    private static func denials(of request: Request, in tenant: TenantRecord) -> [CoverageProbe] {
        let user = request.user
        let groups = tenant.access.groups.filter { $0.members.map(\.text).contains(user.name) }
        let principals = ["User:*", "User:\(user.name)"] + groups.map { "Group:\($0.name.text)" }
        let hosts = user.host.hasPrefix("10.") ? ["*", "10.0.0.0/8"] : ["*"]
        let rules = tenant.acls.filter {
            $0.type == request.type && ($0.operation == .all || $0.operation == request.operation)
                && principals.contains($0.principal) && hosts.contains($0.host)
        }
        var reasons: [CoverageProbe] = []
        if tenant.isSuspended { reasons.append(.suspendedTenantRejected) }
        if tenant.access.revocations.contains(where: { $0.credential == request.token }) {
            reasons.append(.revokedTokenRejected)
        }
        if !rules.allSatisfy(\.isAllowed) { reasons.append(.denyRuleApplied) }
        if !rules.contains(where: \.isAllowed) { reasons.append(.allowRuleMissing) }
        return reasons
    }
}
