internal import MartletModel

/// Gives each restore of a tenant's keyspaces a range of revisions above those of all earlier restores.
///
/// A dropped keyspace's last revision is unknown, and a fixed bump would repeat if one backup were
/// restored twice. The number of the last range is stored like `IdentifierResets`, so it only rises.
public struct RevisionRanges {
    /// More than a keyspace is assumed to issue after its backup, or after a restore.
    private static let length: Int64 = 1_000_000_000
    private static let setting = IdentifierResets.settingPrefix + "revisions"

    /// A hash of the tenant's name, because a tenant that is deleted and restored gets a new ID.
    private let key: UInt64
    private let last: Int64

    public init(of tenant: String, in image: MetadataImage) {
        key = tenant.stableHash
        last = Int64(IdentifierResets(image.clusterSetting(Self.setting)).counts[key] ?? 0)
    }

    /// The distance from a backup's revision to the next free range; at least the length of a range.
    public func bump(from revision: Int64) -> Int64 {
        (max(last, Self.range(from: revision)) + 1) * Self.length - revision
    }

    /// The records that keep later restores above a raised revision; none if the metadata does already.
    public func reserving(_ revision: Int64, plus bump: Int64) -> [ClusterRecord] {
        let range = UInt32(clamping: Self.range(from: revision + bump))
        guard range > last else { return [] }
        var raised = IdentifierResets()
        raised.counts[key] = range
        let setting = TopicSetting(name: Self.setting, value: raised.text)
        return [.clusterConfigured(ClusterConfigChange(settings: [setting]))]
    }

    /// The first range that starts at or after a revision.
    private static func range(from revision: Int64) -> Int64 { (revision + length - 1) / length }
}
