public import MartletController
internal import MartletHost
internal import MartletModel

extension ClusterSetting {
    static let userNamePrefixes = ClusterSetting(
        name: "user.name.prefixes",
        kind: .list,
        defaultValue: "arn,https,repo,spiffe,system,urn",
        documentation:
            "What may precede the first colon in a user or group name from OIDC or a certificate. "
            + "Any other new name with a colon is rejected as NAME:PASSWORD.",
        bytesMax: AdminLimits.longClusterSettingBytesMax,
        rule: { $0.contains(":") ? "expected prefixes without their colon" : nil }
    )
}

extension MetadataImage {
    /// Why a user name in a request must be taken for `NAME:PASSWORD`, without the password; or nil.
    ///
    /// Nothing but its prefix tells that from the name in a token or certificate. The name may start
    /// with `User:` and the tenant's prefix. The tenant need not exist.
    public func passwordProblem(inUser written: String, ofTenant tenantName: String) -> String? {
        let text = ACLPrincipal.userName(in: written)
        let name = ExactName(text).removing(prefix: tenantName + "/") ?? text
        return passwordProblem(in: name, of: "user", tenantName) { tenant in
            users[tenant.qualify(name)] != nil || [name, text].contains(where: tenant.mentions)
        }
    }

    /// The same for the principal of an ACL, which names a group if it starts with `Group:`.
    public func passwordProblem(inPrincipal text: String, ofTenant tenantName: String) -> String? {
        guard let name = ExactName(text).removing(prefix: "Group:") else {
            return passwordProblem(inUser: text, ofTenant: tenantName)
        }
        return passwordProblem(in: name, of: "group", tenantName) { tenant in
            tenant.access.groups.contains { $0.name == ExactName(name) }
                || tenant.acls.contains { ExactName($0.principal) == ExactName(text) }
        }
    }

    private func passwordProblem(
        in name: String,
        of kind: String,
        _ tenantName: String,
        isKnown: (TenantRecord) -> Bool
    ) -> String? {
        guard let colon = name.utf8.firstIndex(of: UInt8(ascii: ":")) else { return nil }
        let login = String(decoding: name.utf8[..<colon], as: UTF8.self)
        let tenant = tenancy[name: tenantName] ?? TenantRecord(id: TenantID(.max), name: tenantName)
        if isKnown(tenant) { return nil }
        let problem: String =
            "invalid \(kind) name '\(login.clipped):\(Redaction.placeholder)': "
            + "name the \(kind) without a password"
        guard (users[tenant.qualify(login)] ?? users[login]) == nil else { return problem }
        let setting = ClusterSetting.userNamePrefixes
        let prefixes = ClusterSettings(clusterSettings).storedValue(of: setting)
        // In a distinguished name, the prefix starts the value of an attribute.
        let value = login.split(separator: "=").last.map { String($0) } ?? login
        let prefix = ExactName(value).removing(prefix: tenantName + "/") ?? value
        let isListed = (prefixes ?? setting.defaultValue ?? "").split(separator: ",")
            .contains { $0 == prefix }
        guard !isListed else { return nil }
        return problem + ", or if the colon is part of the name, "
            + "add '\(prefix.clipped)' to the cluster setting \(setting.name)"
    }
}

extension TenantRecord {
    /// Whether an admin, a group, an ACL or a quota names the user.
    fileprivate func mentions(_ user: String) -> Bool {
        let name = ExactName(user)
        let limited = userQuotas.map(\.user) + clientQuotas.compactMap { $0.entity.user?.text }
        return isAdmin(user) || access.groups.contains { $0.members.contains(name) }
            || acls.contains { ExactName(ACLPrincipal.userName(in: $0.principal)) == name }
            || limited.map(ExactName.init).contains(name)
    }
}

extension OperationContext {
    /// The error for `NAME:PASSWORD` in place of a user, before it is stored, audited or shown.
    ///
    /// A restore brings back the names that its backup has.
    func passwordError(inUser name: String, of tenant: TenantRecord) -> OperationError? {
        passwordError(image.passwordProblem(inUser: name, ofTenant: tenant.name))
    }

    /// The same for a user, or a group with its prefix `Group:`.
    func passwordError(inPrincipal text: String, of tenant: TenantRecord) -> OperationError? {
        passwordError(image.passwordProblem(inPrincipal: text, ofTenant: tenant.name))
    }

    private func passwordError(_ problem: String?) -> OperationError? {
        authority.identity.has(.restore) ? nil : problem.map { OperationError(.invalid, $0) }
    }
}
