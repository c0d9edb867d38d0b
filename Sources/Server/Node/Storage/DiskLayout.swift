internal import MartletNodeSettings
internal import MartletGroups
internal import MartletJournal
internal import MartletSegments
internal import MartletSystemEnvironment
internal import MartletTelemetry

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

    init(_ configuration: NodeConfiguration, shardCount: Int) {
        let fileBytesMax = JournalSettings().fileBytes
        let total = Int(clamping: DiskStatistics(of: configuration.dataDirectory)?.totalBytes ?? 0)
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
