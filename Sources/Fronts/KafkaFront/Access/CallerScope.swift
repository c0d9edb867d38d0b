internal import MartletController
internal import MartletModel
internal import MartletNodeRuntime

/// A caller's namespace and permissions under one version of the tenancy; requests carry it to other shards.
final class CallerScope: Sendable {
    let identity: Identity
    let login: LoginStatus

    /// The client's IP address.
    let host: String
    let permissions: Permissions
    let tenancyVersion: UInt64

    /// The caller's tenant; for one that has been deleted, a tenant that owns nothing.
    let tenant: TenantRecord

    /// What precedes the tenant's topic names in the metadata; empty for `default`.
    let topicPrefix: ByteSlice

    /// Who pays for what the caller holds of the node's budgets.
    let holder: BudgetHolder

    init(_ identity: Identity, _ login: LoginStatus, from host: String, in tenancy: Tenancy) {
        let tenant = tenancy[identity.tenant] ?? TenantRecord(id: identity.tenant, name: "#deleted")
        self.identity = identity
        self.login = login
        self.host = host
        self.tenant = tenant
        permissions = Permissions(of: identity, from: host, in: tenancy)
        tenancyVersion = tenancy.version
        holder = tenancy.holder(for: identity)
        topicPrefix = ByteSlice(tenant.qualify(""))
    }

    /// The name of one of the caller's topics in the metadata.
    ///
    /// A name with a slash could be another tenant's, so it gives one that no topic has.
    func storedName(ofTopic name: ByteSlice) -> ByteSlice {
        guard topicPrefix.isEmpty else { return ByteSlice(topicPrefix.array + name.array) }
        return name.hasSlash ? ByteSlice([UInt8(ascii: "/")] + name.array) : name
    }

    /// The reverse of ``storedName(ofTopic:)``.
    func localName(ofTopic stored: ByteSlice) -> ByteSlice {
        let prefixCount = topicPrefix.isEmpty && stored.hasSlash ? 1 : topicPrefix.count
        return stored[min(prefixCount, stored.count)..<stored.count]
    }

    /// The coordinators' ID for one of the caller's groups or transactional IDs.
    func storedID(_ id: ByteSlice) -> ByteSlice { tenant.id.qualify(id: id) }

    /// The reverse of ``storedID(_:)``, or nil unless the caller may describe the resource.
    func visibleID(_ stored: ByteSlice, as type: ACLResourceType) -> ByteSlice? {
        tenant.id.localID(of: stored).flatMap {
            permissions.allows(.describe, ACLResource(type, $0)) ? $0 : nil
        }
    }

    /// The bit set that tells the caller what it may do with a resource (KIP-430).
    func authorizedOperations(on resource: ACLResource) -> Int32 {
        let specific: [ACLOperation] =
            switch resource.type {
            case .topic: [.read, .write, .create, .delete, .alter]
            case .group: [.read, .delete]
            default: [.create, .alter, .clusterAction, .idempotentWrite]
            }
        return (specific + [.describe, .describeConfigs, .alterConfigs])
            .filter { permissions.allows($0, resource) }.reduce(0) { $0 | 1 << $1.rawValue }
    }
}

extension ByteSlice {
    fileprivate var hasSlash: Bool { (0..<count).contains { self[$0] == UInt8(ascii: "/") } }
}
