public import MartletEncryption
internal import MartletFiles
internal import MartletGroups
public import MartletJournal
public import MartletModel
internal import MartletNodeSettings
public import MartletSegments
public import MartletSystemEnvironment

/// What the recovery of each shard needs to know about the node.
struct RecoveryPlan: Sendable {
    let configuration: NodeConfiguration
    let directory: DataDirectory

    /// Nil if the directory is not encrypted.
    let cipher: DataCipher?

    /// The map that the data on disk was written under.
    let map: ShardMap

    /// The number of shards that will run, which divide the node's budgets.
    let shardCount: Int
    let layout: DiskLayout
    let watermarks: JournalWatermarks
    let scheduler = DiskScheduler()

    /// Whether damaged data is tolerated.
    ///
    /// A forced recovery salvages what it can, and the damage stays in the journal for a while afterwards.
    var hasPeers: Bool {
        !configuration.firstPeers.isEmpty || configuration.forcesNewCluster
            || !configuration.formerClusters.isEmpty
    }

    /// Whether the directory is another survivor's, from which a forced recovery takes data.
    var isCopy: Bool { directory.path != configuration.dataDirectory }

    /// Records do not stay in a journal on a separate volume, which is not sized for them.
    func extentPolicy(of shard: ShardID) throws(FileError) -> ExtentPolicy {
        func device(of folder: String) throws(FileError) -> UInt64? {
            for path in [folder, "shard-\(shard)", ""] {
                if let status = try FileSystem.status(of: "\(directory.path)/\(path)") {
                    return status.device
                }
            }
            return nil
        }
        var policy = ExtentPolicy()
        if try device(of: shard.journalFolder) != device(of: shard.groupsFolder) {
            policy.payloadBytesMin = .max
        }
        return policy
    }

    /// Checks that a journal that was just scanned fits its watermark and the other shards' journals.
    func checkJournal(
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
    func checkOwner(of groups: [GroupID], in folder: String, is shard: ShardID) throws(CLIError) {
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
                    ? "put the current folder back, or replace the node; see docs/operations/shards.md"
                    : "put the current folder back, or start with an empty data directory and restore "
                        + "a backup; see docs/operations/backup.md",
            kind: .final
        )
    }
}

/// The disk of a shard's snapshots and segments.
public typealias GroupsDisk = SplicedDisk<EncryptedDisk<SystemDisk>>

extension ShardID {
    public func groupsDisk(
        on disk: SystemDisk,
        cipher: DataCipher?,
        ledger: ExtentLedger? = nil
    ) -> GroupsDisk {
        let files = EncryptedDisk(disk, cipher: cipher, journalFolder: journalFolder)
        return SplicedDisk(files, journalFolder: journalFolder, cipher: cipher, ledger: ledger)
    }

    /// The shard's folders, relative to the data directory.
    var journalFolder: String { "shard-\(self)/journal" }
    public var groupsFolder: String { "shard-\(self)/groups" }
}
