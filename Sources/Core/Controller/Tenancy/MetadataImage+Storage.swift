public import MartletModel

extension MetadataImage {
    /// The tenant whose storage a group counts towards; nil for the cluster's own groups.
    public func storageOwner(of group: GroupID) -> TenantRecord? {
        guard let name = partition(of: group)?.topic.name ?? keyspace(of: group)?.name,
            !SystemTopic.isReserved(name)
        else { return nil }
        return tenancy.owner(of: name)
    }
}
