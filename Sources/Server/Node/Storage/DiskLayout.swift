internal import MartletGroups
internal import MartletHost
internal import MartletNodeSettings
internal import MartletStorage
internal import MartletSystemEnvironment

/// The storage settings that depend on the size of the data directory's file system.
struct DiskLayout: Sendable {
    let reserveBytes: Int
    let journalFileBytes: Int

    /// The default reserve is a fifth of the file system, up to 1 GiB.
    private static let reserveShare = 5
    private static let defaultReserveBytesMax = 1 << 30

    /// Journal files are preallocated and freed whole, so each must be small beside the reserve.
    private static let journalFileShare = 64
    private static let journalFileBytesMin = 1 << 20

    private static let segmentsPerReserve = 4
    private static let segmentBytesMin = 1 << 20

    init(_ configuration: NodeConfiguration, shardCount: Int) throws(CLIError) {
        let fileBytesMax = JournalSettings().fileBytes
        let total = try configuration.fileSystemBytes()
        // Some file systems, such as ramfs, report no size.
        guard total > 0 else {
            reserveBytes = 0
            journalFileBytes = fileBytesMax
            return
        }
        reserveBytes =
            configuration.diskReserveBytes
            ?? min(total / Self.reserveShare, Self.defaultReserveBytesMax)
        let steps = max(1, total / shardCount / Self.journalFileShare / Self.journalFileBytesMin)
        journalFileBytes = min(fileBytesMax, steps * Self.journalFileBytesMin)
    }

    /// A repair writes a segment again, which must fit into the reserve above the floor for segments.
    var segmentBytes: Int {
        let bytesMax = SegmentSettings().segmentBytes
        guard reserveBytes > 0 else { return bytesMax }
        return min(bytesMax, max(Self.segmentBytesMin, reserveBytes / Self.segmentsPerReserve))
    }

    var segmentFloor: SystemDisk.SpaceFloor {
        SystemDisk.SpaceFloor(
            byteCount: ShardSettings.segmentFloorBytes(reserveBytes: reserveBytes),
            fileSuffix: ".log"
        )
    }
}

extension NodeConfiguration {
    /// The size of the file system that the data directory is on, or will be created on; zero if it has none.
    func fileSystemBytes() throws(CLIError) -> Int {
        do throws(FileError) {
            return try FileSystem.space(at: FileSystem.nearestExisting(dataDirectory)).totalBytes
        } catch {
            // Opening the directory fails too, and explains why.
            if error.isUnreachable { return 0 }
            throw CLIError(reading: error)
        }
    }
}
