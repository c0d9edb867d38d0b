internal import MartletHost

/// One step from a cluster's state towards a manifest's, as it is shown to the user.
public struct Change: Codable, Sendable, Equatable {
    public enum Action: String, Codable, Sendable, CaseIterable {
        case create, update, delete
    }

    public enum Kind: String, Codable, Sendable, CaseIterable {
        case tenant, quotas, keyspace, topic, user, acl
        case cachePrefix = "cache-prefix"
    }

    /// A field's old and new value as text; nil means that it is not set.
    public struct Field: Codable, Sendable, Equatable {
        public let name: String
        public let from: String?
        public let to: String?
    }

    public let action: Action
    public let kind: Kind
    public let tenant: String

    /// The resource's name within the tenant; for quotas, the user's, or empty for the whole tenant.
    public let name: String
    public let fields: [Field]

    /// Such as `acme/orders`, or `acme` for a tenant and its overall quotas.
    public var path: String {
        kind == .tenant || kind == .quotas && name.isEmpty ? tenant : "\(tenant)/\(name)"
    }

    /// What the change discards, apart from a deleted resource itself.
    public var losses: [String]?

    /// Those of `losses` that need consent by name.
    public var risks: [LossPlan.Risk]?

    public var expectedLosses: [String] { losses ?? [] }

    /// What a topic's update may delete, judging by the names of its settings.
    public var possibleLosses: [String] {
        guard kind == .topic, action == .update else { return [] }
        return Retention.possibleLosses(changing: fields.map(\.name))
    }

    public mutating func addLosses(of plan: LossPlan) {
        losses = (losses ?? []) + plan.sentences
        if !plan.risks.isEmpty { risks = (risks ?? []) + plan.risks }
    }

    public var isDestructive: Bool { action == .delete || !(expectedLosses + accessLosses).isEmpty }

    /// What a tenant's update takes from its admins.
    fileprivate var accessLosses: [String] {
        guard kind == .tenant, let admins = fields.first(where: { $0.name == "admins" }) else {
            return []
        }
        let lists = [admins.from, admins.to].map {
            ($0 ?? "").split(separator: ", ").map(String.init)
        }
        return LossPlan.losses(ofAdmins: lists[0], becoming: lists[1])
    }
}

extension LossPlan {
    public init(applying changes: [Change], _ recovery: Recoverability) {
        let count = changes.count(where: \.isDestructive)
        self.init("make \(Count.of(count, "destructive change"))")
        for change in changes {
            let subject = "\(change.kind.rawValue) \(change.path)"
            let risks = change.risks ?? []
            if change.action == .delete {
                let hasData = [.topic, .keyspace].contains(change.kind)
                effects.append("\(subject) is deleted" + (hasData ? "; \(recovery.sentence)" : ""))
            }
            for risk in risks {
                add(risk.kind, risk.name, "\(subject): \(risk.description)", fix: risk.fix)
            }
            effects += change.expectedLosses.filter { !risks.map(\.description).contains($0) }
                .map { "\(subject): \($0)" }
            effects += change.accessLosses.map { "tenant \(change.tenant): \($0)" }
        }
    }
}

/// A change with what is needed to make it.
public struct PlannedChange: Sendable, Equatable {
    public enum Operation: Sendable, Equatable {
        case createTenant(TenantResource)
        case updateTenant(TenantUpdate)

        /// Nil removes a quota.
        case setQuotas([String: UInt64?], user: String?)
        case createKeyspace(KeyspaceResource)
        case updateKeyspace(KeyspaceResource)
        case dropKeyspace
        case createTopic(TopicResource)
        case updateTopic(TopicUpdate)
        case deleteTopic
        case setCachePrefix(CachePrefixResource)
        case removeCachePrefix
        case setPassword(UserResource, isNew: Bool)
        case deleteUser
        case addACL(ACLRule)
        case removeACL(ACLRule)
    }

    public var change: Change
    public let operation: Operation
}

/// The body of `POST /api/v1/apply`.
public struct ApplyRequest: Codable, Sendable {
    public var tenants: [TenantResource]

    /// Whether to delete the keyspaces, topics, cache prefixes, users and ACLs that a given list lacks.
    public var prune: Bool?
    public var dryRun: Bool?

    /// The ID of a dry run's plan; the request fails if it would now make other changes.
    public var planId: String?

    /// The names of the risks to accept.
    public var accept: [String]?

    public init(_ manifest: Manifest, prune: Bool) {
        tenants = manifest.tenants
        self.prune = prune
    }

    /// Turns this into the request for exactly the changes of a dry run, whose plan has been approved.
    public mutating func confirm(_ preview: ApplyResponse) {
        (dryRun, planId) = (false, preview.planId)
        accept = preview.plan.risks.isEmpty ? nil : preview.plan.risks.map(\.name)
    }
}

/// The response to `POST /api/v1/apply`.
public struct ApplyResponse: Codable, Sendable {
    public let changes: [Change]
    public let planId: String

    /// What the changes discard.
    public var plan: LossPlan

    public init(changes: [Change], planId: String, plan: LossPlan) {
        self.changes = changes
        self.planId = planId
        self.plan = plan
    }
}
