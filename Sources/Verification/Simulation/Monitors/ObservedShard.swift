internal import MartletGroups
internal import MartletModel

/// What the monitors last saw of one shard of one process, so that they can skip what is unchanged.
struct ObservedShard {
    var statuses: [GroupID: GroupStatus] = [:]
    /// The applied index at which each state machine was last compared with its other replicas.
    var comparedIndexes: [GroupID: LogIndex] = [:]
    var sightings: [GroupID: ReadinessMonitor.Sighting] = [:]
    /// The groups whose files this process has deleted, even under a reader.
    var droppedGroups: Set<GroupID> = []
    /// The number of complete erasure passes after which `ErasureCheck` searches the disk.
    var awaitedErasurePasses: UInt64?
    /// Whether a storage job was submitted or completed since the last turn.
    var isStorageChanged = true
    /// Whether an append was running when the current turn began.
    var wasAppending = false
    /// Whether the metadata has changed in the current turn.
    private(set) var hasNewMetadata = true
    private var metadataVersion: UInt64?

    mutating func beginTurn(metadataVersion version: UInt64) {
        hasNewMetadata = version != metadataVersion
        metadataVersion = version
    }

    /// Notes the group's applied index, and returns whether it differs from the last one.
    mutating func advance(_ group: GroupID, to index: LogIndex) -> Bool {
        comparedIndexes.updateValue(index, forKey: group) != index
    }
}
