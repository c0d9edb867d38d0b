internal import MartletController
internal import MartletHost
internal import MartletModel

// A plan converges only if it compares values in the form in which the cluster stores them.
extension TenantResource {
    /// The resources in their stored form; `storedACLs` are the tenant's current ones.
    func normalized(
        in tenant: String,
        storedACLs: Set<ACLRule>
    ) throws(ManifestError) -> TenantResource {
        func local(_ name: String) throws(ManifestError) -> String {
            guard tenant != TenantName.ofDefault,
                let rest = ExactName(name).removing(prefix: tenant + "/")
            else { return name }
            guard ExactName(rest).removing(prefix: tenant + "/") == nil else {
                throw ManifestError("'\(Redaction.user(name))' repeats its tenant's prefix")
            }
            return rest
        }
        func stored(_ acl: ACLRule) throws(ManifestError) -> ACLRule {
            var rule = acl.normalized
            if rule.resourceType == .topic || rule.resourceType == .keyspace {
                rule.resourceName = try rule.resourceName.map(local)
            }
            // Kafka's CreateAcls keeps the prefix in a deny rule.
            if rule.deny == true && storedACLs.contains(rule) || ACLPrincipal.isGroup(rule.user) {
                return rule
            }
            let user = try local(ACLPrincipal.userName(in: rule.user))
            rule.user = ACLPrincipal.shortened(ACLBinding.principal(of: user))
            return rule
        }
        var result = self
        result.admins = try admins?.map(ACLPrincipal.shortened).map(local)
        result.acls = try acls?.map(stored)
        result.topics = try topics?.map { (topic) throws(ManifestError) in try topic.normalized() }
        if let userQuotas {
            let users = try userQuotas.keys.map(local)
            try ManifestError.requireUnique(users, "the quota of")
            result.userQuotas = Dictionary(uniqueKeysWithValues: zip(users, userQuotas.values))
        }
        return result
    }
}

extension TopicResource {
    /// Moves a number of replicas from the settings to its field, and drops an empty list of regions.
    fileprivate func normalized() throws(ManifestError) -> TopicResource {
        var topic = self
        if settings?[Self.regionsSetting]?.allSatisfy(\.isWhitespace) == true {
            topic.settings?[Self.regionsSetting] = nil
        }
        guard let factor = settings?[Self.replicasSetting] else { return topic }
        let count = Int16(factor.trimmed)
        guard replicas == nil || replicas == count else {
            throw ManifestError(
                "topic \(name): replicas and \(Self.replicasSetting) differ; remove one"
            )
        }
        if let count, count > 0 {
            topic.replicas = count
            topic.settings?[Self.replicasSetting] = nil
        }
        return topic
    }
}

extension TenantState {
    /// The state after the tenant's regions have changed, which also changes its resources' regions.
    func moved(to wanted: [String]?) -> TenantState {
        guard let wanted, Set(wanted) != Set(regions) else { return self }
        var state = self
        state.regions = Set(wanted).sorted()
        let allowed = state.regions
        func moved(_ pin: [String]) -> [String] {
            let kept = pin == regions ? [] : pin.filter { allowed.isEmpty || allowed.contains($0) }
            return kept.isEmpty ? allowed : kept
        }
        for (index, keyspace) in (resources.keyspaces ?? []).enumerated() {
            state.resources.keyspaces?[index].regions = moved(keyspace.regions ?? [])
        }
        for (index, prefix) in (resources.cachePrefixes ?? []).enumerated()
        where prefix.mode == .durable {
            state.resources.cachePrefixes?[index].regions = moved(prefix.regions ?? [])
        }
        for (index, topic) in (resources.topics ?? []).enumerated() {
            let pin = moved(topic.regions)
            state.resources.topics?[index].settings?[TopicResource.regionsSetting] =
                pin.isEmpty ? nil : pin.joined(separator: ",")
        }
        return state
    }
}
