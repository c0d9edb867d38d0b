public import MartletGroups
public import MartletModel
public import MartletNodeRuntime
public import MartletNodeSettings
internal import MartletRaftCore
public import MartletSystemEnvironment

/// What a data directory says about its shards before they are read, and the checks of what they hold.
public struct StoredNode: Sendable {
    public let configuration: NodeConfiguration
    public let directory: DataDirectory
    public let watermarks: JournalWatermarks

    /// The map that the data on disk was written under.
    public let map: ShardMap

    public init(
        _ configuration: NodeConfiguration,
        in directory: DataDirectory,
        log: Log
    ) throws(CLIError) {
        self.configuration = configuration
        self.directory = directory
        map = ShardMap(directory.shards)
        watermarks = try DataDirectoryError.explained { () throws(DataDirectoryError) in
            try JournalWatermarks(in: directory)
        }
        if watermarks.wasReset, directory.boots > 1, map.count > 1 {
            let message =
                "the watermarks file is missing or invalid, so the journals are not checked"
            log.tell(LogRecord(.warn, message, [.text("path", directory.path)]))
        }
    }

    /// Whether damaged data is tolerated.
    ///
    /// A forced recovery salvages what it can, and the damage stays in the journal for a while afterwards.
    public var hasPeers: Bool {
        !configuration.firstPeers.isEmpty || configuration.forcesNewCluster
            || !configuration.formerClusters.isEmpty
    }

    /// Whether the directory is another survivor's, from which a forced recovery takes data.
    private var isCopy: Bool { directory.path != configuration.dataDirectory }

    /// The groups that a shard begins with: the home shard has the metadata and one keyspace.
    public func seeds(of shard: ShardID) -> [GroupSeed] {
        guard shard == .home else { return [] }
        // A joining node learns the groups' members from their leaders.
        guard configuration.admission == nil else { return GroupSeed.ofNewCluster(.unknown) }
        let voters = configuration.members.map { ReplicaID($0.id.number) }
        return GroupSeed.ofNewCluster(GroupConfiguration(voters: voters))
    }

    /// Checks that a journal that was just scanned fits its watermark and the other shards' journals.
    public func checkJournal(
        of shard: ShardID,
        durableBatch: UInt64,
        groups: [GroupID],
        isDamaged: Bool
    ) throws(CLIError) {
        // Peers notice what the only journal of a node has lost.
        guard map.count > 1 || !hasPeers || isCopy else { return }
        let watermark = watermarks.watermark(of: shard)
        try checkOwner(of: groups, in: shard.journalFolder, is: shard)
        // Coordinators may be on the home shard whatever their IDs, so only the control group identifies it.
        if map.count > 1, shard == .home, !isDamaged, groups.allSatisfy({ $0 > .lastReserved }),
            !groups.isEmpty
        {
            throw mismatch(
                shard.journalFolder,
                "it lacks the control group, so it is another shard's"
            )
        }
        guard durableBatch < watermark else { return }
        throw mismatch(
            shard.journalFolder,
            "it ends at batch \(durableBatch), but batch \(watermark) was durable: it was deleted, "
                + "truncated or replaced by an older copy"
        )
    }

    /// Checks that a folder of a shard other than home holds only that shard's groups.
    public func checkOwner(
        of groups: [GroupID],
        in folder: String,
        is shard: ShardID
    ) throws(CLIError) {
        guard shard != .home, let foreign = groups.first(where: { map.shard(of: $0) != shard })
        else { return }
        throw mismatch(folder, "it holds group \(foreign), which belongs to another shard")
    }

    private func mismatch(_ folder: String, _ cause: String) -> CLIError {
        CLIError(
            failure: "\(directory.path)/\(folder) does not match the rest of the data directory",
            cause: cause,
            fix: isCopy
                ? "stop its node, and copy the whole data directory again"
                : hasPeers
                    ? "put the current folder back, or replace the node; see docs/operations/capacity.md#shards"
                    : "put the current folder back, or start with an empty data directory and restore "
                        + "a backup; see docs/operations/backup.md",
            kind: .final
        )
    }
}
