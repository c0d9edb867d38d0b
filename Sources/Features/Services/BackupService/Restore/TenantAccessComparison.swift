internal import MartletBackup
internal import MartletController
internal import MartletCryptography
internal import MartletModel
internal import MartletOperations

// Compares the access of a tenant in a backup with that of one in the cluster.
extension BackupCatalog.Tenant {
    var rules: [ACLBinding] { acls.compactMap(\.message.binding) }

    /// Everyone with a password, or with a right that a certificate or an OIDC token can use.
    var principals: [String] {
        let granted: [String] = acls.map(\.message).filter { !$0.isDeny }.map(\.user)
        let others: Set<String> = Set(granted + (userGroups ?? []).flatMap(\.members))
            .union(users.keys).subtracting(admins)
        return admins.sorted().map { "\($0) (admin)" } + others.sorted()
    }

    /// Keeps the logins and grants that `record` has too, and of the restrictions only the revocations.
    func confirmed(by record: TenantRecord?, in image: MetadataImage) -> Self {
        var rest: Self = self
        let current: Set<ACLBinding> = Set(record?.acls ?? [])
        rest.isSuspended = record?.isSuspended ?? isSuspended
        rest.admins = admins.filter { record?.isAdmin($0) == true }
        rest.users = users.filter { name, saved in
            let user: UserRecord? = record.flatMap { image.users[$0.qualify(name)] }
            return user?.credentials.map { UserCredential($0) } == saved.map(\.message)
        }
        rest.acls = acls.filter { $0.message.binding.map(current.contains) == true }
        rest.userGroups = nil
        return rest
    }

    /// Adds the deny rules and revocations of `record`, and its groups, to which deny rules may refer.
    func restricted(like record: TenantRecord) -> Self {
        var result: Self = self
        let own: Set<ACLBinding> = Set(rules)
        result.isSuspended = isSuspended || record.isSuspended
        result.acls += record.acls.filter { !$0.isAllowed && !own.contains($0) }.map {
            BackupCatalog.ACL(TenantACL($0))
        }
        let groups: [BackupCatalog.UserGroup] = record.access.groups.map {
            .init(name: $0.name.text, members: $0.members.map(\.text))
        }
        result.userGroups =
            groups
            + (userGroups ?? []).filter { saved in !groups.contains { $0.name == saved.name } }
        let known: Set<String> = Set((revocations ?? []).map { "\($0.id) \($0.revokedAt)" })
        result.revocations =
            (revocations ?? [])
            + record.access.revocations.filter {
                !known.contains("\($0.credential) \($0.revokedAt)")
            }
            .map {
                .init(
                    id: "\($0.credential)",
                    revokedAt: $0.revokedAt,
                    user: $0.user?.text,
                    coversEarlier: $0.coversEarlier
                )
            }
        return result
    }

    /// Names the admins, users, groups and ACLs that neither `added` nor the cluster's tenant has.
    func access(missingFrom added: Self?, and image: MetadataImage) -> [String] {
        let record: TenantRecord? = image.tenancy[name: name]
        let groups: Set<String> = Set(
            (record?.access.groups.map(\.name.text) ?? []) + (added?.userGroups?.map(\.name) ?? [])
        )
        let present: Set<ACLBinding> = Set((record?.acls ?? []) + (added?.rules ?? []))
        let addedAdmins: Set<ExactName> = Set((added?.admins ?? []).map(ExactName.init))
        let lostAdmins: [String] = admins.filter {
            record?.isAdmin($0) != true && !addedAdmins.contains(ExactName($0))
        }
        let lostUsers: [String] = users.keys.sorted().filter {
            image.users[qualify($0)] == nil && added?.users[$0] == nil
        }
        let lostGroups: [String] = (userGroups ?? []).map(\.name).filter { !groups.contains($0) }
        return [
            lostAdmins.map { "admin \($0)" }, lostUsers.map { "user \($0)" },
            lostGroups.map { "user group \($0)" },
            rules.filter { !present.contains($0) }.map(\.text),
        ].flatMap(\.self)
    }
}

extension TenantACL {
    /// Nil if the resource type or the operation is unknown.
    var binding: ACLBinding? {
        guard let type = ACLResourceType.allCases.first(where: { $0.name == resourceType }),
            let action = ACLOperation.allCases.first(where: { $0.name == operation })
        else { return nil }
        return ACLBinding(
            type,
            type == .cluster ? ACLResource.cluster.name : ByteSlice(resourceName),
            pattern: isPrefix ? .prefixed : .literal,
            principal: ACLPrincipal.principal(named: user),
            host: host,
            operation: action,
            isAllowed: !isDeny
        )
    }

    var rule: String {
        "\(isDeny ? "deny" : "allow") \(user) \(operation) on \(resourceType) "
            + "\(isPrefix ? "prefix " : "")\(resourceName) from host \(host)"
    }
}

extension ACLBinding {
    var text: String { TenantACL(self).rule }
}
