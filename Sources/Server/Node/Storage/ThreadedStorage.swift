internal import MartletGroups
internal import MartletNodeRuntime

/// Connects a shard's runtime to its storage threads and to the node's workers.
final class ThreadedStorage: ShardStorage {
    private let threads: StorageThreads
    private let records: RecordWorkers
    private let dataDirectory: String
    private let mailbox: ShardMailbox

    init(_ threads: StorageThreads, records: RecordWorkers, in path: String, mailbox: ShardMailbox)
    {
        self.threads = threads
        self.records = records
        dataDirectory = path
        self.mailbox = mailbox
    }

    func submit(_ jobs: [JournalJob]) { threads.carryOut(jobs, for: mailbox) }

    func submit(_ jobs: [SnapshotJob]) { threads.carryOut(jobs, for: mailbox) }

    func submit(_ read: RecordRead) -> Bool { records.carryOut(read, for: mailbox) }

    func sealJournal() { threads.seal(for: mailbox) }

    func measureDiskSpace() { threads.measureSpace(at: dataDirectory, for: mailbox) }
}
