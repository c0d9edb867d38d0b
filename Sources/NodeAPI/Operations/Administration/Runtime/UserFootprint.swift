internal import MartletController
internal import MartletCryptography

/// Estimates of the memory that the metadata takes for users, in bytes.
enum UserFootprint {
    /// A password's salt and keys for one mechanism; all count alike, so that one can replace another.
    static let credential = 512

    /// A revocation or logout, without the user's name.
    static let revocation = 96

    /// A user, an admin, a user group or a member of one.
    static func of(name: String) -> Int { 48 + name.utf8.count }

    static func of(names: [String]) -> Int { names.sum(of(name:)) }

    /// An entry for a user's quotas keeps the name in three forms.
    static func ofQuotas(user: String) -> Int { 256 + 3 * user.utf8.count }

    static func ofQuotas(_ entity: ClientQuotas.Entity) -> Int {
        ofQuotas(user: entity.user?.text ?? "") + entity.client.text.utf8.count
    }
}

extension UserRecord {
    var memoryBytes: Int {
        UserFootprint.of(name: name) + credentials.count * UserFootprint.credential
    }
}

extension UserChange {
    func growth(of old: UserRecord?) -> Int {
        let added = credentials.count { old?.credential($0.mechanism) == nil }
        let nameBytes = old == nil && added > 0 ? UserFootprint.of(name: name) : 0
        return nameBytes + (added - removed.count) * UserFootprint.credential
    }
}

extension TenantRecord {
    /// Its admins, user groups and quotas.
    var userBytes: Int {
        UserFootprint.of(names: admins) + access.groups.sum(\.memoryBytes)
            + userQuotas.sum { UserFootprint.ofQuotas(user: $0.user) }
            + clientQuotas.sum { UserFootprint.ofQuotas($0.entity) }
    }
}

extension UserGroup {
    fileprivate var memoryBytes: Int {
        guard !members.isEmpty else { return 0 }
        return UserFootprint.of(name: name.text) + members.sum { UserFootprint.of(name: $0.text) }
    }
}

extension TenantAccess {
    func revocationBytes(ofLogouts: Bool) -> Int {
        revocations.lazy.filter { ($0.user != nil) == ofLogouts && !$0.isDeletion }.sum {
            UserFootprint.revocation + ($0.user.map { UserFootprint.of(name: $0.text) } ?? 0)
        }
    }

    /// What a change adds, less the entries that it replaces or finds expired.
    func growth(by change: TenantAccessChange) -> [MetadataResource: Int] {
        switch change {
        case .groupSet(let group):
            let old = groups.first { $0.name == group.name }?.memoryBytes ?? 0
            return [.userBytes: group.memoryBytes - old]
        case .revoked(let revocation):
            var changed = self
            changed.apply(change)
            let isLogout = revocation.user != nil
            let bytes =
                changed.revocationBytes(ofLogouts: isLogout) - revocationBytes(ofLogouts: isLogout)
            return [isLogout ? .logoutBytes : .revocationBytes: bytes]
        }
    }
}
