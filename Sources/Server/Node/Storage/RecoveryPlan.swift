internal import MartletGroups
internal import MartletHost
public import MartletModel
internal import MartletNodeSettings
public import MartletStorage
public import MartletSystemEnvironment

/// What the recovery of each shard needs to know about the node.
struct RecoveryPlan: Sendable {
    let stored: StoredNode

    /// Nil if the directory is not encrypted.
    let cipher: DataCipher?

    /// The number of shards that will run, which divide the node's budgets.
    let shardCount: Int
    let layout: DiskLayout
    let scheduler = DiskScheduler()

    var configuration: NodeConfiguration { stored.configuration }
    var directory: DataDirectory { stored.directory }
    var watermarks: JournalWatermarks { stored.watermarks }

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
        policy.holesFreeSpace = try directory.holesFreeSpace()
        // Small payloads get up to 2% of the memory, and none where they would share encrypted records.
        let affordable = cipher == nil ? configuration.memory.totalBytes / 1024 / shardCount : 0
        policy.smallReferencesMax = min(policy.smallReferencesMax, affordable)
        if try device(of: shard.journalFolder) != device(of: shard.groupsFolder) {
            policy.payloadBytesMin = .max
        }
        return policy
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
