internal import MartletBackup
internal import MartletController
internal import MartletKeyspaceModel

/// The users of a backed-up tenant that have been deleted since, and that a restore must not bring back.
///
/// A deletion is newer than the backup if the backup lacks it, so no two clocks are compared.
struct DeletedUsers {
    /// Sorted.
    let names: [String]

    /// The backup's tenant as those deletions would have left it.
    let remainder: BackupCatalog.Tenant

    /// `formerName` is the tenant's name in the backup, if it is restored under another one.
    init(of tenant: BackupCatalog.Tenant, formerName: String?, in tenancy: Tenancy) {
        var saved = TenantAccess()
        for entry in tenant.revocations ?? [] {
            guard let id = CredentialID(entry.id) else { continue }
            let revocation = Revocation(id, at: entry.revokedAt)
            if revocation.isDeletion { saved.apply(.revoked(revocation)) }
        }
        let records = [tenant.name, formerName].compactMap(\.self).compactMap {
            tenancy[name: $0] ?? tenancy.deleted[key: $0]?.record
        }
        var found: Set<String> = []
        func isDeleted(_ user: String) -> Bool {
            let known = saved.deletionTime(of: .user(user)) ?? .min
            guard
                records.contains(where: { $0.access.deletionTime(of: .user(user)) ?? .min > known })
            else { return false }
            found.insert(user)
            return true
        }
        var rest = tenant
        rest.admins.removeAll(where: isDeleted)
        rest.users = tenant.users.filter { !isDeleted($0.key) }
        rest.userGroups = tenant.userGroups?.compactMap { group in
            let members = group.members.filter { !isDeleted($0) }
            return members.isEmpty
                ? nil : BackupCatalog.UserGroup(name: group.name, members: members)
        }
        rest.acls = tenant.acls.compactMap { stored in
            var acl = stored.message
            guard !acl.isDeny, acl.user != "*", !ACLPrincipal.isGroup(acl.user),
                isDeleted(ACLPrincipal.userName(in: acl.user))
            else { return stored }
            // Without authentication, a resource that loses its last rule is open to everyone.
            guard !tenancy.requiresAuthentication, acl.resourceType != ACLResourceType.keyspace.name
            else { return nil }
            acl.user = ACLPrincipal.shortened(Controller.deletedPrincipal)
            (acl.operation, acl.host) = (ACLOperation.all.name, ACLBinding.everyHost)
            acl.isDeny = true
            return BackupCatalog.ACL(acl)
        }
        (names, remainder) = (found.sorted(), rest)
    }
}
