internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
internal import MartletModel

/// On the control leader, proposes to purge the items in the trash whose deadline has passed.
///
/// A late proposal is harmless: it names one deletion, and the controller checks the pause again.
struct TrashExpiry {
    /// About a second, which is longer than a commit takes.
    private static let ticksBetweenChecks = 20

    /// Spreads the deletion of files, when many items expire together.
    private static let itemsPerCheckMax = 16

    private var ticksUntilDue = 0

    mutating func tick(_ shard: Shard, wallClock: any WallClock) {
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
        }
    }
}
