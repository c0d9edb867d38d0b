internal import MartletModel

// A deleted tenant leaves the table of tenants, so that every lookup fails as if it were gone. Its topics and
// keyspaces are renamed like any in the trash, and its users and group settings stay where they are.
extension Controller {
    mutating func trashTenant(_ deletion: TrashItem.Deletion) -> MetadataDelta {
        guard let tenant = image.tenancy[name: deletion.name] else {
            return .refused(.tenancy(.tenantNotFound(deletion.name)))
        }
        guard !tenant.isDefault else { return .refused(.tenancy(.defaultTenant)) }
        let number = image.trash.add(deletion).id.number
        image.tenancy.remove(tenant)
        image.tenancy.deleted.put(DeletedTenant(tenant))
        image.tenancy.version += 1
        for topic in image.topics(of: tenant) {
            rename(topic: topic.name, to: Trash.mark(topic.name, number))
        }
        for keyspace in image.keyspaces(of: tenant) {
            rename(keyspace: keyspace.name, to: Trash.mark(keyspace.name, number))
        }
        return .trashChanged
    }

    /// What was in the tenant's own trash has other numbers, and stays there.
    mutating func restore(_ tenant: TenantRecord, from item: TrashItem) -> MetadataRefusal? {
        guard image.tenancy.requiresAuthentication else {
            return .tenancy(.authenticationNotRequired)
        }
        let suffix = Trash.mark("", item.id.number)
        for topic in image.topics(of: tenant, includingDeleted: true)
        where topic.name.hasSuffix(suffix) {
            rename(topic: topic.name, to: String(topic.name.dropLast(suffix.count)))
        }
        for keyspace in image.keyspaces(of: tenant, includingDeleted: true)
        where keyspace.name.hasSuffix(suffix) {
            rename(keyspace: keyspace.name, to: String(keyspace.name.dropLast(suffix.count)))
        }
        image.trash.remove(item.id)
        revive(tenant)
        return nil
    }

    mutating func purge(_ tenant: TenantRecord) -> MetadataDelta {
        revive(tenant)
        return erase(tenant)
    }

    private mutating func revive(_ tenant: TenantRecord) {
        image.tenancy.deleted.remove(tenant.name)
        image.tenancy.put(tenant)
        image.tenancy.version += 1
    }
}

/// A tenant in the trash, whose name stays taken.
public struct DeletedTenant: KeyedRecord {
    public let record: TenantRecord

    public init(_ record: TenantRecord) { self.record = record }

    public var key: String { record.name }
}

extension Tenancy {
    public func isInTrash(_ tenant: TenantID) -> Bool {
        deleted.contains { $0.record.id == tenant }
    }

    /// The tenant in the trash that a stored name of a topic, keyspace or user belongs to.
    public func deletedOwner(of stored: String) -> TenantRecord? {
        guard !deleted.isEmpty, let name = TenantName.split(stored)?.tenant else { return nil }
        return deleted[key: name]?.record
    }
}

extension MetadataImage {
    /// The tenant that is charged for a stored topic or keyspace, even while it is in the trash.
    public func payer(of stored: String) -> TenantID {
        (tenancy.owner(of: stored) ?? tenancy.deletedOwner(of: stored))?.id ?? .default
    }

    /// The groups of a tenant's topics and keyspaces, including those in the trash.
    func groups(of tenant: TenantRecord) -> [GroupID] {
        topics(of: tenant, includingDeleted: true).flatMap { $0.partitions.map(\.group) }
            + keyspaces(of: tenant, includingDeleted: true).map(\.group)
    }
}
