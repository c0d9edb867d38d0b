internal import MartletHost
public import MartletModel
internal import Synchronization

/// The file `watermarks`: for each shard, a batch number that its journal is known to have made durable.
///
/// A journal that ends below its watermark was rolled back, lost or exchanged while the others were not.
/// Every value is a lower bound, so an outdated file is safe, and updates need no sync. The file fits in one
/// sector and is overwritten in place, which also works on a full disk.
///
/// Layout, little-endian: the incarnation (8 bytes), `ShardLayout.shardCountMax` batch numbers (8 bytes
/// each), and the CRC-32C of all that.
public final class JournalWatermarks: Sendable {
    public static let fileName = "watermarks"

    private static let byteCount = 8 + 8 * ShardLayout.shardCountMax + 4
    private static let writeIntervalNanoseconds: UInt64 = 1_000_000_000

    private struct State {
        var batches: [UInt64]
        var isDirty = false
        var nextWrite = Instant.zero
    }

    /// Whether the file was missing or invalid, so that no journal can be checked in this start.
    public let wasReset: Bool

    private let incarnation: Incarnation

    /// Nil in a dry run.
    private let file: (any DirectoryFile)?
    private let state: Mutex<State>

    /// Opens or creates the file in a locked data directory.
    public init(in directory: DataDirectory) throws(DataDirectoryError) {
        let path = "\(directory.path)/\(Self.fileName)"
        let (file, bytes) = try DataDirectory.checked(in: directory.path) {
            () throws(FileError) -> ((any DirectoryFile)?, [UInt8]) in
            if directory.overlay != nil, try DataDirectory.fileSystem.status(of: path) == nil {
                return (nil, [])
            }
            let file = try DataDirectory.fileSystem.openOrCreate(path)
            return (file, try file.read(at: 0, count: Self.byteCount))
        }
        self.file = directory.overlay == nil ? file : nil
        incarnation = directory.incarnation
        let found = try? Self.decode(ByteSlice(bytes), of: directory.incarnation)
        wasReset = found == nil
        let empty = [UInt64](repeating: 0, count: ShardLayout.shardCountMax)
        state = Mutex(State(batches: found ?? empty, isDirty: found == nil))
        guard wasReset else { return }
        sync()
        try? DataDirectory.fileSystem.syncDirectory(directory.path)
    }

    public func watermark(of shard: ShardID) -> UInt64 {
        state.withLock { $0.batches[shard.number] }
    }

    /// Raises a shard's watermark, and writes the file if the last write was at least a second ago.
    public func record(_ durableBatch: UInt64, of shard: ShardID, at now: Instant) {
        state.withLock { state in
            if durableBatch > state.batches[shard.number] {
                state.batches[shard.number] = durableBatch
                state.isDirty = true
            }
            guard now >= state.nextWrite else { return }
            state.nextWrite = now + Self.writeIntervalNanoseconds
            writeIfDirty(&state)
        }
    }

    /// Writes the file if a watermark has changed.
    public func flush() { state.withLock { writeIfDirty(&$0) } }

    /// Writes the file and waits for the disk.
    public func sync() {
        flush()
        try? file?.sync(isDataOnly: true)
    }

    /// A failed write is tried again with the next one; the journals report a failing disk.
    private func writeIfDirty(_ state: inout State) {
        guard state.isDirty, let file else { return }
        var writer = ByteWriter(capacity: Self.byteCount)
        writer.integer(incarnation.number)
        for batch in state.batches { writer.integer(batch) }
        writer.integer(CRC32C.of(writer.bytes))
        state.isDirty = (try? file.write(bytes: writer.bytes, at: 0)) == nil
    }

    private static func decode(
        _ bytes: ByteSlice,
        of incarnation: Incarnation
    ) throws(DecodeError) -> [UInt64]? {
        var reader = ByteReader(bytes)
        let owner: UInt64 = try reader.integer()
        var batches: [UInt64] = []
        for _ in 0..<ShardLayout.shardCountMax { batches.append(try reader.integer()) }
        let checksum: UInt32 = try reader.integer()
        let isValid = owner == incarnation.number && checksum == CRC32C.of(bytes[0..<byteCount - 4])
        return isValid ? batches : nil
    }
}
