internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
internal import MartletModel

/// On the control leader, purges the items whose deadline has passed or whose space is needed.
///
/// On every node it audits the purges that the node has proposed without a client's request. A late proposal
/// is harmless: it names one deletion, and the controller checks the pause again.
struct TrashExpiry {
    /// About a second, which is longer than a commit takes.
    private static let ticksBetweenChecks = 20

    /// After an early purge, nodes need this long to delete its files and to report the new sizes.
    private static let checksToSettle = 5

    /// Spreads the deletion of files, when many items expire together.
    private static let itemsPerCheckMax = 256

    private let pipeline: RequestPipeline
    private var ticksUntilDue = 0
    private var checksUntilSettled = 0

    /// The newest group when this node first saw each item as the leader; later ones were created after it.
    private var lastGroups: [TrashID: GroupID] = [:]

    init(pipeline: RequestPipeline) { self.pipeline = pipeline }

    mutating func tick(_ shard: Shard, wallClock: any WallClock) -> [RuntimeEvent] {
        ticksUntilDue -= 1
        if ticksUntilDue <= 0 {
            ticksUntilDue = Self.ticksBetweenChecks
            checksUntilSettled -= 1
            check(shard, at: wallClock.milliseconds)
        }
        return audit(shard)
    }

    private mutating func check(_ shard: Shard, at now: Int64) {
        guard let image = shard.metadata, !image.trash.items.isEmpty,
            shard.status(.control)?.leader == shard.node
        else { return }
        var purges = image.trash.items.filter {
            $0.deletion.deadline <= now && image.expiryPause(of: $0) == nil
        }.map { TrashPurge($0, .deadline) }
        if purges.isEmpty, checksUntilSettled <= 0 {
            let nodes = shard.livenessObservations
            lastGroups = Dictionary(
                uniqueKeysWithValues: image.trash.items.map {
                    ($0.id, lastGroups[$0.id] ?? image.lastGroup)
                }
            )
            let sizes = shard.controlPlane.loads.reportedSizes
            purges = TrashPressure(image, sizes: sizes, lastGroups: lastGroups).purges(
                disk: (shard.node, shard.diskHeadroom),
                fullNodes: nodes.full.map { ($0, shard.diskShortage(of: $0)) },
                downNodes: nodes.down,
                lacksMemory: { shard.keyspaces.memory?.isNearlyFull(for: $0) == true }
            )
            // Only the count of items is known exactly, and at once.
            if purges.contains(where: { $0.reason != .itemLimit }) {
                checksUntilSettled = Self.checksToSettle
            }
        }
        for purge in purges.prefix(Self.itemsPerCheckMax) { shard.controlPlane.propose(purge) }
    }

    private func audit(_ shard: Shard) -> [RuntimeEvent] {
        shard.controlPlane.takeFinishedPurges().compactMap { purge in
            let isEarly = purge.reason != .deadline
            pipeline.record(
                .succeeded,
                "ExpireTrash",
                on: purge.item.subject + (isEarly ? ": \(purge.reason.rawValue)" : ""),
                by: .maintenance(in: .default),
                from: "",
                api: .node
            )
            return isEarly ? .purgedEarly(purge.item.subject, reason: purge.reason.rawValue) : nil
        }
    }
}
