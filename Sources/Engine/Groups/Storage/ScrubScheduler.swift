internal import MartletModel
internal import MartletStorage

/// Has a shard's cold data verified at a bounded rate, and replaces what is corrupt.
///
/// A running node has the correct state in memory, so it writes a snapshot and the corrupt file is deleted.
/// Records and values that have left memory are for `RecordRepair` and `ValueRepair`.
final class ScrubScheduler {
    private enum State {
        case betweenPasses(until: Tick)

        /// Waits for the journal's list of cold files.
        case listing

        case reading
        case betweenSteps(until: Tick)
    }

    private let engine: ReplicationEngine
    private let keyspaces: KeyspaceService
    private let partitions: PartitionService
    private let output: EffectBuffer
    private let bytesPerSecond: Int
    private let pauseTicks: Int
    private var state = State.betweenPasses(until: .zero)

    init(
        _ engine: ReplicationEngine,
        _ keyspaces: KeyspaceService,
        _ partitions: PartitionService,
        output: EffectBuffer,
        settings: ShardSettings
    ) {
        self.engine = engine
        self.keyspaces = keyspaces
        self.partitions = partitions
        self.output = output
        // The rate is for the whole node.
        let shardCount = partitions.resources.shardCount
        bytesPerSecond = (settings.scrubBytesPerSecond + shardCount - 1) / shardCount
        pauseTicks = settings.scrubPauseTicks
    }

    func tick() {
        guard bytesPerSecond > 0 else { return }
        switch state {
        case .betweenPasses(let until) where engine.context.tick >= until:
            state = .listing
            output.submit(JournalJob.listColdFiles)
        case .betweenSteps(let until) where engine.context.tick >= until: read(nil)
        case .betweenPasses, .listing, .reading, .betweenSteps: return
        }
    }

    /// Reads the next part; `files` begins a new pass.
    func read(_ files: [ColdJournalFile]?) {
        state = .reading
        output.submit(snapshotJob: .scrub(byteCount: bytesPerSecond, files: files))
    }

    func didRead(_ report: ScrubReport) {
        let context = engine.context
        let ticksPerSecond = max(1, Int(clamping: 1_000_000_000 / context.settings.tickNanoseconds))
        // A segment is read in one piece, so a large one is followed by a longer pause.
        let seconds = max(1, report.byteCount / max(1, bytesPerSecond))
        state =
            report.isPassDone
            ? .betweenPasses(until: context.tick + pauseTicks)
            : .betweenSteps(until: context.tick + ticksPerSecond * seconds)
        context.counters.scrubbedBytes += UInt64(report.byteCount)
        if let finding = report.finding { repair(finding) }
    }

    func repair(_ finding: ScrubFinding) {
        engine.context.counters.scrubDamages += 1
        engine.context.report(.corruptionFound(finding.damage))
        switch finding {
        case .snapshot(let group, _): engine.replicas[group].map(engine.snapshots.request)
        case .journal: replaceJournalFiles()
        case .segment(let group, let offset, _):
            guard let segment = partitions.segments(of: group)?.segment(holding: offset) else {
                return
            }
            partitions.repairs.suspect(segment, of: group)
        case .valueFile(let group, let number, _):
            keyspaces.repairs.suspect(file: number, of: group)
        }
    }

    /// A transfer could not read the file.
    func repair(unsent file: BundledFile, of group: GroupID) {
        switch file {
        case .segment(let segment):
            partitions.repairs.suspect(segment, of: group, blocksTransfer: true)
        case .valueFile(let number): keyspaces.repairs.suspect(file: number, of: group)
        }
    }

    /// No group needs the corrupt file once all have snapshots.
    private func replaceJournalFiles() {
        let unsaved = engine.replicas.filter(\.hasUnsavedEntries)
        for replica in unsaved { engine.snapshots.request(replica) }
        // Otherwise no later release would delete the file.
        if unsaved.isEmpty { output.submit(JournalJob.release(.control, upTo: .zero)) }
    }
}
