public import MartletModel

extension MetadataImage {
    /// The tenant whose storage a group counts towards; nil for the cluster's own groups and the trash.
    public func storageOwner(of group: GroupID) -> TenantRecord? {
        guard let name = storedName(of: group), !SystemTopic.isReserved(name), !isInTrash(group)
        else { return nil }
        return tenancy.owner(of: name)
    }
}
