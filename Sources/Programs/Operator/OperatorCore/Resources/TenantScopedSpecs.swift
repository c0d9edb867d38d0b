public import MartletModel
public import MartletResources

/// The spec of a resource inside a tenant.
public protocol TenantScopedSpec: ClusterScopedSpec where Status == TenantStatus {
    /// Needed only if the namespace may manage several tenants.
    var tenant: String? { get }

    /// The name in Martlet, if it differs from the object's.
    var name: String? { get }

    /// Returns a valid manifest that contains only this resource.
    func resource(named name: String, in tenant: String) throws(Outcome) -> TenantResource
}

extension TenantScopedSpec {
    public static var crossesNamespaces: Bool { true }
}

extension CustomResource where Spec: TenantScopedSpec {
    /// The name within the tenant.
    public var localName: String { spec?.name ?? metadata.name }

    /// Throws if the plan discards anything, unless the object's annotation has the plan's ID.
    ///
    /// The value `always` approves the deletion of records, and no other risk.
    public func requireApproval(of plan: ApplyResponse) throws(Outcome) {
        var open = plan.plan
        let approval = metadata.annotations?[Marks.allowDataLoss]
        if approval == "always" {
            open.effects = []
            open.accept([LossPlan.retentionRisk])
        }
        let losses = open.effects + open.unaccepted.map(\.description)
        guard !losses.isEmpty, approval != plan.planId else { return }
        throw Outcome(
            .needsApproval,
            "nothing was applied: \(losses.joined(separator: "; ")); to go ahead, "
                + "set the annotation \(Marks.allowDataLoss)=\(plan.planId)"
        )
    }
}

public struct UserSpec: TenantScopedSpec {
    /// It has no namespace, so a User can read only the Secrets beside it.
    public struct SecretKeyReference: Decodable, Sendable {
        public var name: String
        public var key: String
    }

    public typealias Status = TenantStatus
    public static let kind = "User"

    public var clusterRef: ClusterReference
    public var tenant: String?
    public var name: String?
    public var secretName: String?
    public var passwordFrom: SecretKeyReference?

    /// Each has a list of `operations`, and the other fields of an `ACLRule` except its user.
    public var acls: [JSONValue]?
    public var quotas: [String: JSONValue]?
    public var deletionPolicy: DeletionPolicy?

    /// The user has no password yet, and has exactly the given ACLs and quotas.
    public func resource(named name: String, in tenant: String) throws(Outcome) -> TenantResource {
        guard name != "*" else {
            throw Outcome(.invalidSpec, "the name '*' stands for every user: choose another")
        }
        var resource = TenantResource(name: tenant)
        resource.users = [UserResource(name: name)]
        resource.userQuotas = [name: try quotas?.limits() ?? [:]]
        var rules: [ACLRule] = []
        for acl in acls ?? [] {
            guard let operations = acl["operations"]?.elements else {
                throw Outcome(.invalidSpec, "an ACL needs a list of operations")
            }
            for operation in operations {
                rules.append(
                    try ACLRule(spec: acl, with: ["user": .string(name), "operation": operation])
                )
            }
        }
        resource.acls = rules
        return try resource.validated()
    }
}
