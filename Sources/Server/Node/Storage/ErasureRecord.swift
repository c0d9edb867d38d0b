internal import MartletHost
internal import MartletModel
internal import MartletSystemEnvironment

/// The file `shard-N/erased`: the number of the last start in which the shard completed an erasure pass.
///
/// If it is lost or unreadable, the next pass only begins sooner.
struct ErasureRecord: Sendable {
    private let path: String
    private let boots: UInt64

    init(of shard: ShardID, in directory: DataDirectory) {
        path = "\(directory.path)/shard-\(shard)/erased"
        boots = directory.boots
    }

    /// See `ShardSettings.startsWithoutErasure`.
    func countStartsWithoutErasure() -> Int {
        do throws(FileError) {
            let last = try FileSystem.textIfPresent(path, bytesMax: 32).flatMap { UInt64($0) } ?? 0
            return last < boots ? Int(clamping: boots - last - 1) : .max
        } catch {
            return .max
        }
    }

    /// Records the current start, and waits for the disk.
    func save() throws(FileError) {
        _ = try FileSystem.removeFile(path)
        try FileSystem.create(path, contents: Array("\(boots)".utf8), permissions: 0o600)
    }
}
