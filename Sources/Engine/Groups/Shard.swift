public import MartletController
public import MartletModel
internal import MartletPeerWire
internal import MartletRaftCore
public import MartletStorage
public import MartletStreams

/// The Raft groups of one core: the replication engine, the control plane and the services, put together.
///
/// A driver passes in requests, frames, messages from other shards, storage completions and the time, and then
/// calls `turn` to collect the effects. A shard does no I/O, knows no threads and is not `Sendable`, so the
/// simulator drives the same class as production.
///
/// Requests for a group must be made on its `owner`; any other shard refuses them with `unknownGroup`.
public final class Shard {
    public let node: NodeID
    public let engine: ReplicationEngine
    public let controlPlane: ControlPlane
    public let keyspaces: KeyspaceService
    public let partitions: PartitionService

    /// Updated by a driver that runs the shard on a real thread.
    public var load = ShardLoad()

    var pauses = PauseCheck()

    private let settings: ShardSettings

    public var pools: MemoryPools { settings.replication.pools }
    private let output = EffectBuffer()
    private let manager: ReplicaManager
    private let scrubber: ScrubScheduler
    private let storage: StorageDispatcher

    /// Creates a shard from what recovery found.
    ///
    /// - Parameters:
    ///   - node: The node's ID.
    ///   - peers: The other nodes, until the metadata names the members.
    ///   - boots: The number of times that the node has started.
    ///   - settings: The same for all shards of the node.
    ///   - recovered: The groups that a cluster begins with; empty except on the home shard.
    ///   - held: All other groups in this shard's storage.
    ///   - watermark: The watermark of this shard's journal. If it is unknown, peers are not asked to confirm it.
    ///   - seed: A random number that differs for every start.
    ///   - id: This shard's number.
    ///   - map: The node's shards.
    ///   - resources: One object for all shards of the node; nil for a node with one shard.
    public init(
        node: NodeID,
        peers: [NodeID],
        boots: UInt64,
        settings: ShardSettings,
        recovered: [RecoveredReplica],
        held: HeldReplicas = HeldReplicas(),
        watermark: DiskWatermark = .unknown,
        seed: UInt64,
        id: ShardID = .home,
        map: ShardMap = .single,
        resources: NodeResources? = nil
    ) {
        (self.node, self.settings) = (node, settings)
        engine = ReplicationEngine(
            node: node,
            boots: boots,
            settings: settings.replication,
            seed: seed,
            output: output
        )
        controlPlane = ControlPlane(
            engine,
            start: .init(
                shard: id,
                map: map,
                peers: peers,
                level: settings.level,
                watermark: watermark,
                nonce: seed
            ),
            catalog: MachineFactory.catalog(with: settings.machines),
            output: output
        )
        keyspaces = KeyspaceService(
            engine,
            plane: controlPlane,
            memory: resources?.keyMemory,
            settings: settings.keyspaces,
            output: output
        )
        partitions = PartitionService(
            engine,
            plane: controlPlane,
            resources: resources ?? NodeResources(settings, shardCount: 1),
            settings: settings.partitions,
            output: output
        )
        let factory = MachineFactory(
            plane: controlPlane,
            keyspaces: keyspaces,
            partitions: partitions,
            registrations: settings.machines,
            output: output
        )
        manager = ReplicaManager(engine, factory: factory, held: held, settings: settings)
        scrubber = .init(engine, keyspaces, partitions, output: output, settings: settings)
        storage = StorageDispatcher(
            engine: engine,
            plane: controlPlane,
            keyspaces: keyspaces,
            partitions: partitions,
            manager: manager,
            scrubber: scrubber,
            eraser: .init(engine, partitions: partitions, output: output, settings: settings)
        )
        open(recovered, slept: held.sleepRecords)
    }

    private func open(_ recovered: [RecoveredReplica], slept: [SleepReport.Record]) {
        engine.sleep.restore(slept)
        for replica in recovered { manager.open(replica) }
        let control = recovered.first { $0.id == .control }
        controlPlane.didRecover(controlLog: control?.restored.entries ?? [])
    }

    /// Whether a turn would do anything.
    public var hasWork: Bool { engine.hasWork || controlPlane.hasWork || !output.effects.isEmpty }

    /// Steps every touched group, and replaces `effects` with what is to be done.
    public func turn(into effects: inout ShardEffects) {
        engine.step()
        manager.followMetadata()
        controlPlane.flush()
        engine.flush()
        effects.removeAll()
        swap(&output.effects, &effects)
    }

    /// Updates the clock that timestamps commands, without running a tick.
    ///
    /// The driver calls it after it has received requests or frames and before it passes them on. A lease would
    /// end early if its timestamp were older than its request.
    public func noteTime(_ now: Instant) { engine.noteTime(now) }

    /// Updates the clock, and runs a tick if one is due.
    ///
    /// Call it at least every `tickNanoseconds`.
    public func advance(to now: Instant) {
        guard engine.beginTick(at: now) else { return }
        controlPlane.tick()
        confirmMetadataAfterPause()
        scrubber.tick()
        storage.eraser?.tick()
        manager.tick()
        partitions.tick()
        keyspaces.follow(diskPressure)
        keyspaces.tickMemory()
        keyspaces.followCluster()
        if let report = engine.sleep.takeReport(everyTicks: settings.keyspaces.checkpointTicks) {
            output.submit(snapshotJob: .saveSleep(report))
        }
        let rate = partitions.resources.snapshotRate(
            of: id,
            isSending: engine.snapshotSender.isActive,
            nodeBytesPerSecond: copyBytesPerSecond
        )
        let isStarved = controlPlane.monitor.isStarved && !load.isWorking
        engine.finishTick(snapshotBytesPerSecond: rate, isStarved: isStarved)
    }

    /// Handles a peer's frame, and passes on the items that belong to other shards.
    ///
    /// Its checksum is verified unless it `isSound`.
    public func receive(_ frame: ByteSlice, from node: NodeID, isSound: Bool = false) {
        controlPlane.inbox.receive(frame, from: node, isVerified: isSound)
    }

    /// Handles a message from another shard of this node.
    public func receive(_ message: ShardMessage, from shard: ShardID) {
        controlPlane.receive(message, from: shard)
        // The home shard follows its own control group at the end of the turn.
        if id != .home { manager.followMetadata() }
    }

    public func completed(_ completion: StorageCompletion) { storage.dispatch(completion) }

    public var id: ShardID { controlPlane.cluster.shard }

    public var map: ShardMap { controlPlane.cluster.map }

    /// The shard that holds the group's replica, if this node has one.
    public func owner(of group: GroupID) -> ShardID { controlPlane.cluster.owner(of: group) }

    /// Whether the shard has metadata.
    ///
    /// It must not serve clients before.
    public var isReady: Bool { controlPlane.cluster.isReady }

    /// Whether the shard has stopped for good; a `ShardEvent` gave the reason.
    public var isStopped: Bool { engine.context.isStopped }

    public var boots: UInt64 { engine.context.boots }

    public var counters: ShardCounters { engine.context.counters }

    public var tickNanoseconds: UInt64 { engine.context.settings.tickNanoseconds }

    /// The size limit of each keyspace, if there is one.
    public var quotaBytes: Int? { settings.quotaBytes }

    /// The rate at which this node sends snapshots, over all shards.
    public var copyBytesPerSecond: Int {
        controlPlane.cluster.image.throttle(of: node).map { Int(clamping: $0) }
            ?? settings.snapshotBytesPerSecond
    }

    /// The cluster's metadata as this shard has it; nil until it `isReady`.
    public var metadata: MetadataImage? { isReady ? controlPlane.cluster.image : nil }

    /// Increases with every change of `metadata`; the numbers are the same on all shards of a node.
    public var metadataVersion: UInt64 { controlPlane.cluster.version }

    /// Nil unless the group is a keyspace on this shard.
    public func keyspace(_ group: GroupID) -> KeyspaceMachine? { keyspaces[group] }

    /// The keyspaces whose replica on this shard is to be removed by a move, sorted.
    public var departingKeyspaces: [GroupID] { manager.departingKeyspaces.sorted() }

    /// Nil unless the group is a coordinator on this shard.
    public func coordinator(_ group: GroupID) -> CoordinatorState? {
        (engine.replicas[group]?.machine as? CoordinatorMachine)?.state
    }
}

// Requests. Each waiter gets exactly one completion.
extension Shard {
    /// Builds a command's payload, which the caller must propose or discard before it prepares another.
    ///
    /// A front can decode and validate the request in place, with `CommandHeader.body(of:)`.
    public func prepare(
        _ kind: CommandKind,
        body: UnsafeRawBufferPointer,
        to group: GroupID,
        by login: Login = .none
    ) -> ByteSlice {
        guard let replica = engine.replicas[group] else { return .empty }
        partitions.willPrepare(kind, in: replica)
        return engine.proposals.prepare(kind, body: body, in: replica, by: login)
    }

    public func prepare(
        _ kind: CommandKind,
        slice: ByteSlice,
        to group: GroupID,
        by login: Login
    ) -> ByteSlice {
        slice.withUnsafeBytes { prepare(kind, body: $0, to: group, by: login) }
    }

    /// Proposes a payload from `prepare`.
    ///
    /// Only a partition's leader can answer before the command is synced; elsewhere `durability` is ignored.
    public func propose(
        _ payload: ByteSlice,
        to group: GroupID,
        for waiter: Waiter,
        once durability: Durability = .synced
    ) {
        guard let replica = replica(group, for: waiter) else { return }
        engine.proposals.propose(payload, in: replica, for: waiter, once: durability)
    }

    /// Prepares and proposes a command.
    public func propose(
        _ kind: CommandKind,
        body: ByteSlice,
        to group: GroupID,
        by login: Login = .none,
        for waiter: Waiter,
        once durability: Durability = .synced
    ) {
        let payload = prepare(kind, slice: body, to: group, by: login)
        propose(payload, to: group, for: waiter, once: durability)
    }

    /// Times out the proposal of `waiter` now; see `ProposalPipeline.abandon`.
    public func abandonProposal(to group: GroupID, for waiter: Waiter) {
        if let replica = engine.replicas[group] {
            engine.proposals.abandon(for: waiter, in: replica)
        }
    }

    /// Proposes a change of the metadata on the home shard; the outcome is `.metadataChanged`.
    public func propose(_ record: ClusterRecord, for waiter: Waiter = .none) {
        controlPlane.propose(record, for: waiter)
    }

    /// Completes `waiter` with `.readable` once a linearizable read can be served.
    ///
    /// Any shard can read the control group; its `metadata` is then current.
    public func read(_ group: GroupID, for waiter: Waiter) {
        if group == .control, id != .home {
            return controlPlane.requests.readControl { [output] in output.complete(waiter, with: $0)
            }
        }
        if let replica = replica(group, for: waiter) { engine.reads.read(replica, for: waiter) }
    }

    /// See `LeadershipTransfers.transfer`.
    public func transferLeadership(of group: GroupID, to node: NodeID, for waiter: Waiter) {
        guard let replica = replica(group, for: waiter) else { return }
        engine.transfers.transfer(replica, to: node, reason: .requested, for: waiter)
    }

    /// Sends a note to the fronts of another node.
    ///
    /// It may be lost, duplicated or late.
    public func send(_ note: ByteSlice, to node: NodeID) {
        controlPlane.disks.send(note, to: node)
    }

    /// Has the next turn serve the keyspace's watches, after a front has changed them.
    public func wakeWatches(of group: GroupID) { engine.replicas[group].map(engine.replicas.touch) }

    private func replica(_ group: GroupID, for waiter: Waiter) -> Replica? {
        let replica = engine.replicas[group]
        if replica == nil { engine.context.refuse(waiter, .unknownGroup) }
        return replica
    }
}
