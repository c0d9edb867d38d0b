/// The storage of one shard: a simulated disk, and the faults that were injected into it.
final class SimulatedVolume {
    /// A file that was corrupted under a running process, whose scrubber must find it.
    struct CorruptedFile {
        let path: String
        let file: SimulatedFile
    }

    /// A segment that was corrupted.
    ///
    /// Recovery does not read segments, so this outlasts restarts.
    struct CorruptedSegment {
        let path: String
        let file: SimulatedFile
        let originalContent: [UInt8]

        /// Whether the damage remains.
        ///
        /// Recovery may truncate it with what no snapshot refers to.
        var isCorrupt: Bool { zip(file.content, originalContent).contains { $0 != $1 } }
    }

    let disk: SimulatedDisk
    /// The factor by which the disk is slower than usual.
    var slowdown: UInt64 = 1
    /// Nanoseconds that are added to the next write.
    var stall: UInt64 = 0
    /// Whether the journal was wiped or rolled back, so that its replicas must never vote again.
    var isOutdated = false
    /// Every path that was ever corrupted.
    ///
    /// A damaged file stays until nothing needs it.
    var corruptedPaths: [String] = []
    var corruptedFiles: [CorruptedFile] = []
    var corruptedSegments: [CorruptedSegment] = []
    /// Recovery reads only the indexes of value files, so these outlast restarts too.
    var corruptedValueFiles: [CorruptedFile] = []

    /// Whether a file was corrupted that segments may refer to, so that any of them may be damaged.
    var mayHaveCorruptRecords = false

    init(disk: SimulatedDisk) { self.disk = disk }

    /// The paths that were corrupted under a running process and have not been replaced since.
    var unrepairedPaths: [String] {
        (corruptedFiles + corruptedValueFiles).filter { disk.file(at: $0.path) === $0.file }.map(
            \.path
        )
            + corruptedSegments.filter { disk.file(at: $0.path) === $0.file && $0.isCorrupt }
            .map(\.path)
    }
}
