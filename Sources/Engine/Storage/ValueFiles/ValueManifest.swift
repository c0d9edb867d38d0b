public import MartletKeyspace
internal import MartletModel

/// The value files of a keyspace and of its unfinished import, as of one snapshot; a copy pins them.
public struct ValueManifest: Sendable, Equatable {
    /// A file, and the versions that the snapshot takes from it.
    public struct Entry: Sendable, Equatable {
        public let file: ValueFile

        /// Never empty in a manifest.
        public internal(set) var retained = PositionSet()

        /// The share of `file.versionBytes` that is retained.
        public internal(set) var liveBytes = 0

        public var deadBytes: Int { file.versionBytes - liveBytes }

        /// The retained versions whose values the file lacks.
        public var missing: [ChangePosition] {
            guard !file.missing.isEmpty else { return [] }
            var retained = retained.makeIterator()
            return file.missing.filter { retained.seek(to: $0) }
        }

        mutating func retain(_ version: IndexRecord) {
            retained.append(version.record.position)
            liveBytes += version.versionBytes
        }
    }

    struct History: Sendable, Equatable {
        let id: HistoryID

        /// The compaction that the entries reflect.
        ///
        /// Nil for an unfinished import, whose end removes versions without another compaction.
        var compactRevision: Revision?

        /// Ascending; the bounds of their retained positions do not overlap.
        var entries: [Entry] = []

        var flushedEnd: ChangePosition { entries.last?.retained.bounds.upperBound ?? .init() }
    }

    var histories: [History] = []

    /// Above the number of every file that this replica has listed so far.
    public internal(set) var nextNumber: UInt64 = 0

    /// Whether cleaning stopped at its limit for one job, so that another snapshot would continue it.
    public internal(set) var hasMoreToClean = false

    public init() {}

    /// The keyspace's entries in position order, and then the import's.
    public var entries: [Entry] { histories.flatMap(\.entries) }
    public var files: [ValueFile] { entries.map(\.file) }
    public var isEmpty: Bool { histories.allSatisfy(\.entries.isEmpty) }

    /// The size of the files on disk.
    public var byteCount: Int { sum(\.file.byteCount) }

    /// The memory of the files' tables of value blocks, which can have an entry for each value, even a dead one.
    public var tableBytes: Int {
        sum(\.file.directory.valueBlocks.count) * MemoryLayout<BlockLocation>.stride
    }

    /// The size of the retained versions, and of the others, before compression.
    public var liveBytes: Int { sum(\.liveBytes) }
    public var deadBytes: Int { sum(\.deadBytes) }

    /// Every retained version before this position is in a file.
    ///
    /// It moves back when the last flushed versions are compacted away.
    public func flushedEnd(of history: HistoryID) -> ChangePosition {
        self[history]?.flushedEnd ?? ChangePosition()
    }

    /// The file that has the value, if its version is retained.
    public func file(holding handle: ValueHandle) -> ValueFile? {
        let entry = self[handle.history]?.entries
            .lastOfPrefix { $0.retained.bounds.lowerBound <= handle.position }
        return entry?.retained.bounds.contains(handle.position) == true ? entry?.file : nil
    }

    /// Whether `KeyspaceReplica.cleansFilesBelow` has work left.
    public func hasDeadData(inFilesBelow number: UInt64) -> Bool {
        entries.contains { $0.file.number < number && $0.deadBytes > 0 }
    }

    subscript(id: HistoryID) -> History? { histories.first { $0.id == id } }

    private func sum(_ measure: (Entry) -> Int) -> Int {
        histories.lazy.flatMap(\.entries).reduce(0) { $0 + measure($1) }
    }
}
