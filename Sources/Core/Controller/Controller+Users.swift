internal import MartletCryptography
internal import MartletModel

// Users of Kafka's port, who come, go, and change their passwords.
extension Controller {
    mutating func changeUser(_ change: UserChange) -> MetadataDelta {
        let present = image.users[slotOf: change.name]
        guard UserRecord.isSound(change.name) else {
            return .refused(.userNameMalformed(change.name))
        }
        guard image.identity(ofLogin: present?.name ?? change.name) != nil else {
            guard let tenant = TenantName.split(change.name)?.tenant,
                image.tenancy[name: tenant] == nil
            else { return .refused(.userNameMalformed(change.name)) }
            return .refused(.tenancy(.tenantNotFound(tenant)))
        }
        switch change.condition {
        case .userIsNew where present != nil: return .refused(.userExists(change.name))
        case .userExists where present == nil: return .refused(.userNotFound(change.name))
        case .none, .userIsNew, .userExists: break
        }
        guard change.credentials.allSatisfy(\.isSound) else {
            return .refused(.credentialMalformed(change.name))
        }
        guard present != nil || image.users.users.count < Limits.usersMax else {
            return .refused(.tooManyUsers(limit: Limits.usersMax))
        }
        guard change.removed.allSatisfy({ present?.credential($0) != nil }) else {
            return .refused(.credentialNotFound(change.name))
        }
        var credentials = present?.credentials ?? []
        credentials.removeAll { change.removed.contains($0.mechanism) }
        for credential in change.credentials { credentials.put(credential, by: \.mechanism) }
        // A user who can log in by nothing is none.
        guard !credentials.isEmpty else { return dropUser(change.name) }
        var user = UserRecord(name: change.name, credentials: credentials)
        if let present { user.tagged = present.tagged }
        image.users.put(user, seed: change.seed)
        return .user(user)
    }

    mutating func dropUser(_ name: String) -> MetadataDelta {
        guard image.users[slotOf: name] != nil else { return .refused(.userNotFound(name)) }
        guard !image.tenancy.requiresAuthentication || image.tenancy.defaultTenant.admins != [name]
        else { return .refused(.tenancy(.noAdmin)) }
        image.users.drop(name)
        return .userDropped(name)
    }
}
