internal import MartletController
internal import MartletGroups
internal import MartletModel

/// When objects that nothing references may be deleted.
struct DeletionRules: Equatable {
    /// The grace period in milliseconds.
    let delay: Int64

    /// Deletion is paused, or a replica that may still reference the objects is down.
    let isHeld: Bool

    /// The rules for a partition; those of the cluster if `group` is nil or deleted.
    init(_ context: TieringContext, for group: GroupID?) {
        let stored = context.setting(TieringSettings.deletionDelaySetting).flatMap { Int64($0) }
        delay = stored ?? context.settings.deletionDelayMilliseconds
        guard let image = context.shard.metadata else {
            isHeld = true
            return
        }
        guard let (topic, index) = group.flatMap({ image.partition(of: $0) }) else {
            isHeld = image.deletionPause != nil
            return
        }
        let hasAbsentReplica = topic.partitions[index].replicas.contains {
            $0 != context.shard.node && context.shard.isDown($0)
        }
        let awaitsReplica = delay > 0 && hasAbsentReplica
        isHeld = awaitsReplica || image.deletionPause(of: topic) != nil
    }

    /// Whether the grace period that began with `marker` is over; `now` is on the store's clock.
    func allowDeletion(since marker: StoredObject?, now: Int64?) -> Bool {
        guard !isHeld, delay > 0 else { return !isHeld }
        guard let marker, let now else { return false }
        return now - marker.modifiedAt >= delay
    }
}
