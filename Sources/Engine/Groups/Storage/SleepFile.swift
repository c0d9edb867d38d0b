internal import MartletBytes
internal import MartletEnvironment
internal import MartletReplication

/// The file of a shard's `SleepReport`s: `clocks/sleep`, beside the folder of its groups.
struct SleepFile<Storage: Disk> {
    private let disk: Storage
    private let folder: String

    /// Nil unless this process has written all of the file without a failure.
    private var end: Int?

    init(on disk: Storage, besides groupsFolder: String) {
        self.disk = disk
        folder = (groupsFolder.split(separator: "/").dropLast() + ["clocks"]).joined(separator: "/")
    }

    private var path: String { "\(folder)/sleep" }

    func load() throws(DiskError) -> [SleepReport.Record] {
        let file: FileID
        do throws(DiskError) {
            file = try disk.open(path, .read)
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
            if report.isComplete {
                try replace(with: block)
            } else {
                try write(block, to: path, .reopen, at: offset)
            }
            end = offset + block.count
            return .sleepSaved(failure: nil)
        } catch {
            return .sleepSaved(failure: "\(error)")
        }
    }

    private func replace(with block: ByteSlice) throws(DiskError) {
        let temporary = "\(path).tmp"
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
