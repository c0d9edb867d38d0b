internal import MartletModel

// A new rule must be able to match a request. The controller checks only `storageProblem`, because logs and
// snapshots hold rules from releases that accepted more.
extension ACLBinding {
    /// Why no cluster accepts the rule as a new one, or nil.
    public var problem: String? {
        if let storageProblem { return storageProblem }
        guard let user = parsedPrincipal.user ?? parsedPrincipal.group else {
            return "the principal must start with User: or Group:"
        }
        if parsedPrincipal.group == ExactName("*") {
            return "* stands for every user only in User:*"
        }
        guard UserRecord.isSound((parsedPrincipal.commonName(isGrant: isAllowed) ?? user).text)
        else {
            return
                "the user name must have 1 to \(Limits.userNameBytesMax) bytes, and no control characters"
        }
        guard host == Self.everyHost || hasRange || range?.base.contains(where: { $0 != 0 }) == true
        else {
            return "the host must be the IP address of one client, a range, or * for all"
        }
        guard let text = String(validating: name.array, as: UTF8.self) else {
            return "the resource name must be valid UTF-8"
        }
        if ACLResource(type, name).isKeyPrefix { return keyPrefixProblem }
        let isWildcard = pattern == .literal && name == Self.wildcard
        guard isWildcard || type.allowsName(text, isPrefix: pattern == .prefixed) else {
            return "no \(type.name) can \(pattern == .literal ? "be named" : "start with") "
                + "'\(ExactName(text).escaped)'; * is a wildcard only as a whole, literal name"
        }
        let checked = type.checkedOperations
        guard
            checked.contains(where: { isAllowed ? operation.implies($0) : operation == $0 })
                || operation == .all
        else {
            return "\(operation.name) does not apply to a \(type.name): use "
                + checked.map(\.name).joined(separator: ", ")
        }
        return nil
    }

    /// An older node ignores a rule for keys, which is safe only if it grants.
    private var keyPrefixProblem: String? {
        let isGrant = isAllowed || principal == Controller.deletedPrincipal
        return isGrant && pattern == .prefixed && [.read, .write, .all].contains(operation)
            ? nil : "a rule for KEYSPACE:PREFIX must be prefixed, and allow read, write or all"
    }

    /// Why the rule cannot be added to a tenant, or nil.
    ///
    /// If the node `acceptsTokens`, a user may have any name without being stored.
    public func problem(
        in tenant: TenantRecord,
        of image: MetadataImage,
        acceptsTokens: Bool
    ) -> String? {
        if let problem { return problem }
        guard parsedPrincipal.group == nil else { return nil }
        let user = ACLPrincipal.userName(in: principal)
        let commonName = parsedPrincipal.commonName(isGrant: isAllowed)
        // Other tenants must not learn which tenants exist.
        if tenant.isDefault, let owner = image.tenancy.owner(of: commonName?.text ?? user),
            !owner.isDefault
        {
            return "the user belongs to tenant '\(owner.name)': add the ACL in that tenant"
        }
        guard image.users[tenant.qualify(user)] == nil else { return nil }
        let named = parsedPrincipal.subject?.commonName ?? ExactName(user)
        let plain = named.removing(prefix: tenant.name + "/") ?? named.text
        if plain == "*", principal.utf8.count > Self.everyUser.utf8.count {
            return "* stands for every user only in User:*"
        }
        let mapsSubjects = image.clusterSettings.contains {
            $0.name == ClusterConfigChange.principalRulesSetting
        }
        guard !acceptsTokens, !mapsSubjects || parsedPrincipal.subject == nil else { return nil }
        if let subject = parsedPrincipal.subject,
            subject.commonName == nil || isAllowed && subject.attributeCount > 1
        {
            return
                "a certificate is identified by its common name alone, and no user is named '\(user)': "
                + "use User:NAME, or set \(ClusterConfigChange.principalRulesSetting)"
        }
        guard isAllowed, ExactName(plain) != ExactName(user) else { return nil }
        return
            "no user is named '\(user)', and an allow rule needs the plain name: use User:\(plain)"
    }
}

extension ACLBinding {
    /// Whether it is a deny rule that the etcd port and the admin API cannot enforce without logins.
    public var needsAuthentication: Bool {
        guard !isAllowed, principal != Controller.deletedPrincipal else { return false }
        return switch type {
        case .keyspace, .cluster, .subject, .flagSet, .service: true
        case .topic, .group, .transactionalID, .delegationToken, .user, .cacheKey: false
        }
    }

    /// Why a new deny rule would not hold for every caller that it names, or nil.
    public func enforcementProblem(in tenant: TenantRecord, isSecured: Bool) -> String? {
        if needsAuthentication, !isSecured {
            return "a deny rule on a \(type.name) cannot be enforced while clients need no login: "
                + "run 'martlet cluster secure --admin NAME' first"
        }
        guard !isAllowed, type == .cluster else { return nil }
        let admin = tenant.admins.first { admin in
            parsedPrincipal.group.map(tenant.access.groups(of: ExactName(admin)).contains)
                ?? applies(to: tenant.names(ofUser: admin))
        }
        return admin.map {
            "a deny rule on the cluster cannot restrict the admin '\($0)': name other users, or "
                + "remove it from the admins"
        }
    }
}

extension ACLResourceType {
    /// Whether a resource can have this name, or one that starts with it.
    fileprivate func allowsName(_ name: String, isPrefix: Bool) -> Bool {
        let names = isPrefix ? [name, name + "a"] : [name]
        switch self {
        // Flag sets use the same characters as topics.
        case .topic, .flagSet: return names.contains(where: TopicName.isSound)
        case .service: return names.contains(where: KeyspaceName.isSound)
        case .keyspace:
            return names.contains(where: KeyspaceName.isUsable)
                || isPrefix && SystemKeyspaceName.allCases.contains { $0.rawValue.hasPrefix(name) }
        case .group, .cluster, .transactionalID, .delegationToken, .user, .subject, .cacheKey:
            return true
        }
    }

    /// The operations that requests check; Kafka's types accept all, so that its ACLs can be copied.
    public var checkedOperations: [ACLOperation] {
        switch self {
        case .keyspace: [.read, .write, .create, .delete, .alter, .describe]
        case .subject: [.read, .write, .delete, .describe, .describeConfigs, .alterConfigs]
        case .flagSet: [.read, .write, .delete, .describe]
        case .service, .cacheKey: [.read, .write, .alter, .describe]
        case .topic, .group, .cluster, .transactionalID, .delegationToken, .user:
            ACLOperation.allCases
        }
    }
}
