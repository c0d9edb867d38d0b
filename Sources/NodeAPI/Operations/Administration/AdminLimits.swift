/// The fixed limits and defaults of administrative operations.
enum AdminLimits {
    /// Topics or other resources in one request, and one tenant's pending changes on a node.
    static let itemsMax = 10_000

    /// Bytes of a topic setting's value: a list of 10,000 partitions with their replicas.
    static let settingBytesMax = 256 << 10

    /// Topic settings up to this long need no room in a budget, so that retention can always be changed.
    static let shortSettingBytesMax = 128

    /// Bytes of a cluster setting's value; every control snapshot contains all values.
    static let clusterSettingBytesMax = 256

    /// Bytes of a cluster setting that lists rules or addresses.
    static let longClusterSettingBytesMax = 4_096

    /// The cluster-wide totals that tenants share, for the resources without a limit in the controller.
    static let allSettingBytesMax = 32 << 20
    static let allACLBytesMax = 16 << 20
    static let allUserQuotasMax = 100_000

    /// ACL filters that are replicated as they are; each makes every node scan the tenant's ACLs.
    static let replicatedFiltersMax = 4

    /// Comparisons of a filter with an ACL in one request.
    static let aclComparisonsMax = 1_000_000

    /// The built-in default of `num.partitions`.
    static let partitionsByDefault = 1

    /// The built-in default replication factor, if the cluster has that many members.
    static let replicasByDefault = 3
}
