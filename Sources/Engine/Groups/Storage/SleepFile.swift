internal import MartletEnvironment
internal import MartletModel
internal import MartletStorage

/// The file of a shard's `SleepReport`s: `clocks/sleep`, beside the folder of its groups.
///
/// A second copy covers the loss of the first, which a node without peers could not make up for.
struct SleepFile<Storage: Disk> {
    private let disk: Storage
    private let copyFolders: [String]

    /// Nil unless this process has written all of both copies without a failure.
    private var end: Int?

    init(on disk: Storage, besides groupsFolder: String) {
        self.disk = disk
        let shard = groupsFolder.split(separator: "/").dropLast()
        copyFolders = ["clocks", "clocks.copy"].map { (shard + [$0]).joined(separator: "/") }
    }

    /// Returns each group's latest record, sorted by group; no record of either copy ends a lease early.
    func load() throws(DiskError) -> [SleepReport.Record] {
        var latest: [GroupID: SleepReport.Record] = [:]
        for folder in copyFolders {
            for record in try load(from: folder) {
                let known = latest[record.group] ?? record
                let isLater = (record.index, record.time) > (known.index, known.time)
                latest[record.group] = isLater ? record : known
            }
        }
        return latest.keys.sorted().compactMap { latest[$0] }
    }

    private func load(from folder: String) throws(DiskError) -> [SleepReport.Record] {
        let file: FileID
        do throws(DiskError) {
            file = try disk.open("\(folder)/sleep", .read)
        } catch {
            guard case .notFound = error else { throw error }
            return []
        }
        defer { disk.close(file) }
        let bytes = try disk.read(file, at: 0, count: try disk.size(of: file))
        return SleepReport.replay(ByteSlice(bytes))
    }

    /// The first report, and the first after a failure, must be complete.
    mutating func save(_ report: SleepReport) -> StorageCompletion {
        let (block, previousEnd) = (report.encoded, end.take())
        guard let offset = report.isComplete ? 0 : previousEnd else {
            preconditionFailure("changes need a complete report before them")
        }
        do throws(DiskError) {
            for folder in copyFolders {
                if report.isComplete {
                    try replace(in: folder, with: block)
                } else {
                    try write(block, to: "\(folder)/sleep", .reopen, at: offset)
                }
            }
            end = offset + block.count
            return .sleepSaved(failure: nil)
        } catch {
            return .sleepSaved(failure: "\(error)")
        }
    }

    private func replace(in folder: String, with block: ByteSlice) throws(DiskError) {
        let (path, temporary) = ("\(folder)/sleep", "\(folder)/sleep.tmp")
        try disk.makeDirectory(folder)
        if try disk.list(folder).contains("sleep.tmp") { try disk.delete(temporary) }
        try write(block, to: temporary, .create, at: 0)
        try disk.rename(temporary, to: path)
        try disk.syncDirectory(folder)
    }

    private func write(
        _ block: ByteSlice,
        to path: String,
        _ mode: OpenMode,
        at offset: Int
    ) throws(DiskError) {
        let file = try disk.open(path, mode)
        defer { disk.close(file) }
        try disk.write(file, at: offset, [block])
        try disk.sync(file)
    }
}
