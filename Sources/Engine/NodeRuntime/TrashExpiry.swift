internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
internal import MartletModel
internal import MartletSessions

/// On the control leader, proposes to purge the items in the trash whose deadline has passed.
///
/// A late proposal is harmless: it names one deletion, and the controller checks the pause again.
struct TrashExpiry {
    /// About a second, which is longer than a commit takes.
    private static let ticksBetweenChecks = 20

    /// Spreads the deletion of files, when many items expire together.
    private static let itemsPerCheckMax = 16

    private let pipeline: RequestPipeline
    private var ticksUntilDue = 0

    /// The items whose expiry this node has proposed and not yet audited, each with one of its groups.
    private var proposed: [(item: TrashItem, group: GroupID)] = []

    init(pipeline: RequestPipeline) { self.pipeline = pipeline }

    mutating func tick(_ shard: Shard, wallClock: any WallClock) {
        if !proposed.isEmpty, let image = shard.metadata { auditExpired(in: image) }
        ticksUntilDue -= 1
        guard ticksUntilDue <= 0 else { return }
        ticksUntilDue = Self.ticksBetweenChecks
        guard let image = shard.metadata, !image.trash.items.isEmpty,
            shard.status(.control)?.leader == shard.node
        else { return }
        let now = wallClock.milliseconds
        let due = image.trash.items.filter {
            $0.deletion.deadline <= now && image.expiryPause(of: $0) == nil
        }
        for item in due.prefix(Self.itemsPerCheckMax) {
            shard.propose(.trashChanged(.expired(item.id)))
            guard !proposed.contains(where: { $0.item.id == item.id }),
                let group = image.groups(of: item).first
            else { continue }
            proposed.append((item, group))
        }
    }

    /// A pause or a restore can overtake a proposal, so only an item whose groups are gone has expired.
    private mutating func auditExpired(in image: MetadataImage) {
        for (item, group) in exchange(&proposed, with: []) {
            if image.trash.items[key: item.id] != nil {
                if image.expiryPause(of: item) == nil { proposed.append((item, group)) }
            } else if image.partition(of: group) == nil, image.keyspace(of: group) == nil {
                pipeline.record(
                    .succeeded,
                    "ExpireTrash",
                    on: "\(item.deletion.kind.name) \(item.storedName)",
                    by: .maintenance(in: .default),
                    from: "",
                    api: .node
                )
            }
        }
    }
}
