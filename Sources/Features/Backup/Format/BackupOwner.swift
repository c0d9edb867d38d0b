/// The cluster that takes a backup or runs a job.
public struct BackupOwner: Sendable, Equatable {
    /// The cluster ID in hexadecimal, which a cluster that is rebuilt under the same names has too.
    public let cluster: String

    /// The cluster's random identity.
    public let identity: String?

    public init(cluster: String, identity: String?) {
        self.cluster = cluster
        self.identity = identity
    }

    /// Whether the backup can be this cluster's; one without an identity may also be a predecessor's.
    public func mayOwn(_ backup: BackupSummary) -> Bool {
        backup.cluster == cluster && (backup.identity == nil || backup.identity == identity)
    }
}

extension BackupSummary {
    public var owner: BackupOwner { BackupOwner(cluster: cluster, identity: identity) }
}
