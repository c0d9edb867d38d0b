internal import MartletEnvironment
internal import MartletGroups
internal import MartletHost
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStorage
internal import MartletSystemEnvironment

/// Reads records from segments on the node's workers, so that no event loop waits for a disk.
struct RecordWorkers: Sendable {
    /// The data directory.
    private let root: String
    private let shard: ShardID
    private let cipher: DataCipher?
    private let workers: WorkerPool
    private let cache = SegmentIndexCache()

    init(root: String, shard: ShardID, cipher: DataCipher?, workers: WorkerPool) {
        self.shard = shard
        self.cipher = cipher
        self.root = root
        self.workers = workers
    }

    /// False if as many jobs wait already as may.
    func carryOut(_ read: RecordRead, for mailbox: ShardMailbox) -> Bool {
        let (root, shard, cipher, cache) = (root, shard, cipher, cache)
        let ticket = workers.submit(.fresh) {
            let disk = shard.groupsDisk(on: SystemDisk(root: root), cipher: cipher)
            let reader = LocalRecordReader(on: disk, in: shard.groupsFolder, cache: cache) {
                Self.modificationTime(of: "\(root)/\($0)")
            }
            mailbox.post(.records(reader.run(read)))
        }
        return ticket != nil
    }

    /// Milliseconds since 1970, rounded up to a second; nil if unknown.
    private static func modificationTime(of path: String) -> Int64? {
        (try? FileSystem.status(of: path)).map { ($0.modifiedMilliseconds / 1_000 + 1) * 1_000 }
    }
}
