internal import FoundationEssentials

/// Decides which tenant a resource belongs to, and which of several resources manages a name.
///
/// Both sides must agree: a resource names its Cluster, and a Tenant beside that Cluster lists the
/// resource's namespace. So a namespace can neither enter a tenant nor be pulled into a cluster.
public struct TenantBindings: Sendable {
    private let tenants: [Tenant]

    public init(_ tenants: [Tenant]) { self.tenants = tenants }

    /// Returns the resource's tenant; once it has been applied, it never moves to another.
    public func tenant<Spec: TenantScopedSpec>(
        of resource: CustomResource<Spec>
    ) throws(Outcome) -> String {
        let spec = try resource.decodedSpec.get()
        let (namespace, cluster) = (resource.metadata.namespace, resource.clusterKey)
        let bound = tenants.filter {
            $0.clusterKey == cluster && $0.spec?.namespaces?.contains(namespace) == true
                && $0.metadata.name != TenantSpec.defaultName
        }
        let named = resource.status.tenant ?? spec.tenant
        if namespace == cluster?.namespace,
            named == TenantSpec.defaultName || named == nil && bound.isEmpty
        {
            return TenantSpec.defaultName
        }
        let matching = bound.filter { named == nil || $0.metadata.name == named }
        guard let tenant = matching.first else {
            // The message is the same whether or not the cluster and the tenant exist.
            throw Outcome(
                .namespaceNotAllowed,
                "no Tenant \(named.map { "'\($0)' " } ?? "")of cluster \(cluster?.description ?? "") "
                    + "lists the namespace \(namespace) in spec.namespaces"
            )
        }
        guard matching.count == 1 else {
            let names = matching.map(\.metadata.name).sorted().joined(separator: ", ")
            throw Outcome(
                .tenantAmbiguous,
                "this namespace may manage the tenants \(names): choose one with spec.tenant"
            )
        }
        guard tenant.status.tenant != nil else {
            throw Outcome(
                .tenantNotReady,
                "tenant \(tenant.metadata.name) has not been created yet"
            )
        }
        return tenant.metadata.name
    }

    /// The namespaces that may hold rivals of a resource; empty if it has no tenant.
    public func namespaces<Spec: TenantScopedSpec>(
        sharedWith resource: CustomResource<Spec>
    ) -> [String] {
        guard let name = try? tenant(of: resource), let cluster = resource.clusterKey else {
            return []
        }
        guard name != TenantSpec.defaultName else { return [cluster.namespace] }
        let tenant = tenants.first { $0.clusterKey == cluster && $0.metadata.name == name }
        return tenant?.spec?.namespaces ?? []
    }

    /// The other resources that are allowed to ask for the same name in the same tenant.
    public func rivals<Spec: TenantScopedSpec>(
        of resource: CustomResource<Spec>,
        in tenant: String,
        among others: [CustomResource<Spec>]
    ) -> [CustomResource<Spec>] {
        others.filter {
            $0.localName == resource.localName && $0.clusterKey == resource.clusterKey
                && $0.key != resource.key && (try? self.tenant(of: $0)) == tenant
        }
    }
}

extension CustomResource where Spec: TenantScopedSpec {
    /// Throws unless this resource manages its name: the one that has been applied does, or else the oldest.
    public func requirePrecedence(over rivals: [Self]) throws(Outcome) {
        guard let owner = rivals.min(by: { $0.precedes($1) }), owner.precedes(self) else { return }
        throw Outcome(
            .nameConflict,
            "\(Spec.kind) \(owner.key) already manages '\(localName)' in this tenant"
        )
    }

    /// Whether deleting this resource deletes its data, which is kept for a rival that stays.
    public func deletesData(despite rivals: [Self]) -> Bool {
        spec?.deletionPolicy == .delete && status.tenant != nil && rivals.allSatisfy(\.isDeleting)
    }

    private func precedes(_ other: Self) -> Bool {
        func rank(_ resource: Self) -> (Int, Date, ObjectKey) {
            let created = resource.metadata.creationTimestamp ?? .distantFuture
            return (resource.status.tenant == nil ? 1 : 0, created, resource.key)
        }
        return rank(self) < rank(other)
    }
}
