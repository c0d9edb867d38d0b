import NodeSettings
import Controller
import Environment
import Groups
import Journal
import Keyspace
import Model
import RaftCore
import Segments
import SystemEnvironment
import Telemetry

/// What a node finds on its disk, and the threads that go on writing there.
struct RecoveredStorage: Sendable {
    let storage: StorageThreads
    let replicas: [RecoveredReplica]
    let held: HeldReplicas
    let boots: UInt64
    let life: NodeLife
    let layout: DiskLayout

    /// What was found damaged, repaired since or not.
    let damages: [StorageError]

    func shard(of configuration: NodeConfiguration) -> Shard {
        var settings = ShardSettings()
        settings.quotaBytes = configuration.quotaBytes
        settings.historyRetention = configuration.historyRetention
        settings.recordMemoryBytes = configuration.recordMemoryBytes
        settings.snapshotBytes = configuration.memory.logBytes
        settings.diskReserveBytes = layout.reserveBytes
        settings.apply(configuration.raftTiming)
        Self.reportRounding(of: configuration)
        return Shard(
            node: configuration.id,
            peers: configuration.firstPeers.map(\.node),
            boots: boots,
            settings: settings,
            recovered: replicas,
            held: held,
            life: life,
            seed: SystemRandomSource().next()
        )
    }

    private static func reportRounding(of configuration: NodeConfiguration) {
        let timing = configuration.raftTiming
        let (heartbeat, election) = (timing.heartbeatMilliseconds, timing.electionMilliseconds)
        guard
            (configuration.heartbeatMilliseconds ?? heartbeat) != heartbeat
                || (configuration.electionMilliseconds ?? election) != election
        else { return }
        let record = LogRecord(
            .warn,
            "rounded the heartbeat interval or election timeout to the timer resolution",
            [.number("heartbeat_ms", UInt64(heartbeat)), .number("election_ms", UInt64(election))]
        )
        configuration.log.open(node: configuration.name).tell(record)
    }

    /// Of shard 0, below the data directory.
    static let groupsFolder = "shard-0/groups"

    /// Opens journal and snapshots of shard 0 on the threads that will own them.
    static func recover(
        for configuration: NodeConfiguration,
        boots: UInt64,
        incarnation: Incarnation
    ) async throws(CLIError) -> RecoveredStorage {
        let root = configuration.dataDirectory
        let layout = DiskLayout(configuration)
        let journal = IOThread<JournalThread<SystemDisk>?>(name: "journal-0", isQuick: true) { nil }
        let snapshots = IOThread<SnapshotThread<SystemDisk>?>(name: "snapshots-0") { nil }
        let seeds = seeds(of: configuration)
        let hasPeers = !configuration.firstPeers.isEmpty
        let replicas: [RecoveredReplica]
        let held: HeldReplicas
        let damages: [StorageError]
        let batch: UInt64
        do {
            // Side by side: the one waits for the disk while the other decodes.
            async let logged = journal.open { thread in
                let (journal, index) = try Journal.scan(
                    on: SystemDisk(root: root),
                    in: "shard-0/journal",
                    settings: journalSettings(layout, hasPeers: hasPeers)
                )
                thread = JournalThread(journal)
                return (index, journal.damages, journal.durableBatchNumber)
            }
            async let loaded = snapshots.open { thread in
                let store = try SnapshotStore(
                    on: SystemDisk(root: root, floor: layout.segmentFloor),
                    in: groupsFolder,
                    settings: JournalSettings()
                )
                thread = SnapshotThread(store, segments: segmentSettings)
                return try Recovery.snapshots(of: seeds, in: store, hasPeers: hasPeers)
            }
            let (index, journalDamages, lastBatch) = try await logged
            let found = try await loaded
            let (groups, replayed) = try await snapshots.open { thread in
                var found = found
                let groups = try thread?.replay(
                    index,
                    over: &found,
                    recordBytes: configuration.recordMemoryBytes,
                    hasPeers: hasPeers
                )
                return (groups ?? [], found)
            }
            damages = journalDamages + replayed.damages
            batch = lastBatch
            let disk = DiskCondition(
                hasPeers: hasPeers,
                isJournalDamaged: !journalDamages.isEmpty
            )
            replicas = try Recovery.replicas(
                of: seeds,
                journal: groups,
                snapshots: replayed.loaded,
                on: disk
            )
            held = HeldReplicas(besides: seeds, journal: groups, snapshots: replayed, on: disk)
        } catch {
            throw CLIError(
                failure: "cannot recover from \(root)",
                cause: "\(error)",
                fix: "do not change the directory; see docs/operations/damaged-data.md"
            )
        }
        return RecoveredStorage(
            storage: StorageThreads(journal: journal, snapshots: snapshots),
            replicas: replicas,
            held: held,
            boots: boots,
            life: NodeLife(incarnation: incarnation, batch: batch),
            layout: layout,
            damages: damages
        )
    }

    private static var segmentSettings: SegmentSettings {
        var settings = SegmentSettings()
        settings.filesOpenMax = Descriptors.budget.openSegments
        return settings
    }

    private static func journalSettings(_ layout: DiskLayout, hasPeers: Bool) -> JournalSettings {
        var settings = JournalSettings()
        // What no client can guess, no client can forge a batch of within a value.
        settings.salt = SystemRandomSource().next()
        settings.fileBytes = layout.journalFileBytes
        settings.isRepairable = hasPeers
        return settings
    }

    /// The groups of a new cluster: its metadata, and one keyspace.
    private static func seeds(of configuration: NodeConfiguration) -> [GroupSeed] {
        let voters = configuration.members.map { ReplicaID($0.id.number) }
        // Who joins a running cluster is told by its leaders who belongs to the groups.
        let group =
            configuration.admission == nil ? GroupConfiguration(voters: voters) : .unknown
        return GroupSeed.ofNewCluster(group)
    }
}

extension IOThread {
    /// Runs `body` on the thread, and hands over what it returns or throws.
    fileprivate func open<Value: Sendable>(
        _ body: @escaping @Sendable (inout State) throws -> Value
    ) async throws -> Value {
        try await withCheckedThrowingContinuation { continuation in
            submit { state in
                continuation.resume(with: Result { try body(&state) })
            }
        }
    }
}
