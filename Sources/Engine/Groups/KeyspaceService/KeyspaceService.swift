internal import MartletController
public import MartletEnvironment
public import MartletKeyspace
public import MartletModel
internal import MartletRaftCore
public import MartletStorage

/// Collects the effects of a shard's keyspaces.
///
/// No method may call back into the shard.
public protocol KeyspaceOutput: AnyObject {
    var watchDeliveries: [WatchDelivery] { get set }

    func complete(_ waiter: Waiter, with result: Result<KeyspaceResponse, KeyspaceError>)

    /// Deletes files that no snapshot needs, after the snapshot jobs submitted so far.
    func deleteValueFiles(_ numbers: [UInt64], of group: GroupID)
}

public struct KeyspaceSettings: Sendable {
    /// The size at which a keyspace raises the `NOSPACE` alarm; nil for no limit.
    public var quotaBytes: Int?

    /// The history that each keyspace keeps; nil for all of it, until a client compacts.
    public var historyRetention: HistoryRetention?

    /// The most lease time that a change of leader or a restart may lose.
    public var advanceTimeTicks: Int

    public var values = ValueSettings()

    /// The interval at which awake groups log their time, and at which a shard saves that of sleeping ones.
    ///
    /// A restart can lose one interval of the former and one and a half of the latter.
    public var checkpointTicks: Int { max(1, advanceTimeTicks * 2 / 5) }

    public init(quotaBytes: Int?, historyRetention: HistoryRetention?, advanceTimeTicks: Int) {
        self.quotaBytes = quotaBytes
        self.historyRetention = historyRetention
        self.advanceTimeTicks = advanceTimeTicks
    }
}

/// Runs the keyspaces of one shard: commands, watches, lease expiry, quotas and automatic compaction.
public final class KeyspaceService {
    let engine: ReplicationEngine
    let settings: KeyspaceSettings
    let output: any KeyspaceOutput
    private var machines = ReplicaStates<KeyspaceMachine>()
    var handoffAllowance = HandoffAllowance()
    var pins = HistoryPins()
    let plane: ControlPlane

    /// Without one, revisions are not dated.
    public var wallClock: (any WallClock)?

    /// Without one, no value leaves memory and every command is applied on the shard.
    public var host: OffloadHost?
    let cache: ValueCache
    public private(set) lazy var repairs = ValueRepair(self)

    private(set) var isShortOfSpace = false

    /// The node's budget for keys; without one, they are not limited.
    public let memory: KeyMemory?

    /// The version of the metadata that `memory` was last given.
    private var followedVersion: UInt64?

    /// Two seconds.
    private static let ticksBetweenSurveys: UInt64 = 40

    /// The lowest `filesFromBytes` since the last survey; sleeping keyspaces of that size have been woken.
    private var wokenFromBytes = Int.max

    let historyPolicy: HistoryPolicy?

    /// Whether all nodes measure the sleep of their replicas, as of the last tick.
    private(set) var letsLeasesSleep = false

    public init(
        _ engine: ReplicationEngine,
        plane: ControlPlane,
        memory: KeyMemory?,
        settings: KeyspaceSettings,
        output: any KeyspaceOutput
    ) {
        self.plane = plane
        self.memory = memory
        plane.membership.keyMemory = memory
        cache = ValueCache(
            settings: settings.values,
            shardCount: plane.cluster.map.count,
            in: engine.context.settings.pools.caches
        )
        self.engine = engine
        self.settings = settings
        self.output = output
        historyPolicy = settings.historyRetention.map {
            HistoryPolicy($0, tickNanoseconds: engine.context.settings.tickNanoseconds)
        }
        plane.inbox.receiveValueRepair = { [unowned self] (note, node) throws(DecodeError) in
            try repairs.receive(note, from: node)
        }
    }

    public func makeMachine(_ stored: KeyspaceReplica) -> any ReplicatedStateMachine {
        KeyspaceMachine(stored, service: self)
    }

    /// The size at which a keyspace raises `NOSPACE`.
    ///
    /// A durable prefix's partition has none, and neither has a service, whose deletions the alarm would reject.
    public func quotaBytes(of group: GroupID) -> Int? {
        guard let record = plane.cluster.image.keyspace(of: group) else {
            return settings.quotaBytes
        }
        let isOfService = KeyspaceName.isOfService(TenantName.localName(of: record.name))
        return record.partition == nil && !isOfService ? settings.quotaBytes : nil
    }

    /// Whether a node is under disk pressure, or has used a quarter of its memory for keys.
    ///
    /// From that share on, one of several tenants may be half full.
    public var isShortOfRoom: Bool {
        (memory?.usedSixteenths ?? 0) >= 4 || isShortOfSpace
            || plane.monitor.hasPeerUnderDiskPressure
    }

    public var valueUsage: ValueUsage { cache.usage }

    /// Whether snapshots at a clean stop would make the next start much faster.
    public var needsCheckpoint: Bool { cache.storedBytes > settings.values.checkpointBytesMin }

    /// A snapshot with these files is durable; it does nothing unless the replica is a keyspace's.
    public func didSave(_ files: ValueManifest, in replica: Replica) {
        machines[replica]?.didSave(files)
    }

    public func didDeleteFiles(_ numbers: [UInt64], of group: GroupID) {
        self[group]?.values.storage.retired.didDelete(numbers)
    }

    public func didFailToDeleteFiles(of group: GroupID) {
        let retryAt = engine.context.tick + engine.context.settings.storageRetryTicks
        self[group]?.values.storage.retired.retryDeleting(at: retryAt)
    }

    /// Nil unless the group is a keyspace on this shard.
    public subscript(group: GroupID) -> KeyspaceMachine? {
        engine.replicas[group].flatMap { machines[$0] }
    }

    /// Wakes the keyspaces whose deadlines a change in the cluster has moved; call it at each tick.
    public func followCluster() {
        let maySleep = engine.sleep.isSaved
        if exchange(&letsLeasesSleep, with: maySleep), !maySleep {
            engine.wakeLeaders { $0.machine.keepsTimeAsleep }
        }
        guard !handoffAllowance.isEmpty, !hasSilentMember else { return }
        for slot in handoffAllowance.releaseAll() {
            engine.replicas[slot: slot].map(engine.replicas.touch)
        }
    }

    /// The size from which keyspaces use value files: it halves with each used sixteenth of the memory for keys.
    ///
    /// Otherwise the values of many small keyspaces could fill that memory. It ends at 1/128, or 8 KiB by
    /// default, which is less than the budget has for each replica.
    var filesFromBytes: Int {
        settings.values.filesFromBytes >> min(memory?.usedSixteenths ?? 0, 7)
    }

    var hasSilentMember: Bool {
        plane.cluster.image.members.contains {
            $0.id != engine.context.node && plane.isSilent($0.id)
        }
    }

    /// The group time after its last command at which an awake keyspace with leases logs the time.
    var checkpointMilliseconds: Int64 {
        let ticks = letsLeasesSleep ? settings.checkpointTicks : settings.advanceTimeTicks - 1
        return Int64(ticks) * Int64(engine.context.settings.tickNanoseconds) / 1_000_000
    }

    /// Bounds the cache and, on the home shard, tells `memory` of other nodes and their keyspaces.
    public func tickMemory() {
        tickValues()
        guard let memory, plane.cluster.isHome else { return }
        let isChanged = followedVersion != plane.cluster.version
        let isDue = engine.context.tick.number % Self.ticksBetweenSurveys == 0
        guard isChanged || isDue else { return }
        let image = plane.cluster.image
        if isDue {
            var claims: [GroupID: KeyMemory.Claim] = [:]
            for (group, load) in plane.loads.reported
            where image.keyspace(of: group)?.placed != nil {
                claims[group] = KeyMemory.Claim(load.memoryBytes, of: group, in: image)
                claims[group]?.viewBytes = load.viewBytes
            }
            memory.setReported(claims)
        }
        findBlockedCopies(in: image, memory, examinesMoves: isDue || !image.leavingMembers.isEmpty)
        followedVersion = plane.cluster.version
        if isChanged { memory.follow(image) }
    }

    /// Under pressure, keyspaces also clean files that are not mostly dead.
    public func follow(_ pressure: DiskPressure) {
        guard isShortOfSpace != (pressure != .normal) else { return }
        isShortOfSpace.toggle()
        for (values, replica) in cache.members {
            values.storage.isShortOfSpace = isShortOfSpace
            engine.replicas.touch(replica)
        }
    }

    private func tickValues() {
        guard let host else { return }
        cache.tick(engine, host.ledger)
        repairs.tick()
        let (size, tick) = (filesFromBytes, engine.context.tick.number)
        let isLowered = size < min(wokenFromBytes, settings.values.filesFromBytes)
        if isLowered || tick % Self.ticksBetweenSurveys == 0 { wokenFromBytes = size }
        guard isLowered else { return }
        engine.wakeLeaders { machines[$0]?.needsFiles($0) == true }
    }

    /// Runs `work` on a thread that may wait for the disk, and then `completion` on the shard.
    func offload<Value: Sendable>(
        _ work: @escaping @Sendable () -> Value,
        completion: @escaping @Sendable (KeyspaceService, Value) -> Void
    ) {
        guard let host else { preconditionFailure("value files need a host") }
        host.offload(to: host.values.readers, work, completion: completion)
    }

    /// Passes a result from another thread to a machine and steps it, unless it has been closed.
    func deliver(to slot: Int, _ body: (KeyspaceMachine, Replica) -> Void) {
        guard let replica = engine.replicas[slot: slot], let machine = machines[replica] else {
            return
        }
        body(machine, replica)
        engine.replicas.touch(replica)
    }

    private func findBlockedCopies(
        in image: MetadataImage,
        _ memory: KeyMemory,
        examinesMoves: Bool
    ) {
        let joined = engine.replicas[.defaultKeyspace]?.raft.configuration.replicas ?? []
        let joining = image.members.map(\.id).filter { !joined.contains(ReplicaID($0.number)) }
        guard examinesMoves || !joining.isEmpty else { return }
        guard
            !joining.isEmpty
                || image.keyspaces.contains(where: { $0.placed?.moves.areUnderWay == true })
        else { return memory.setBlocked(moves: [:], members: []) }
        let budget = memory.budget(in: image)
        // A replica that is being repaired knows no members.
        let small = joined.isEmpty ? [] : joining.filter(budget.isTooSmall)
        memory.setBlocked(moves: budget.blockedMoves, members: small)
    }

    func openAccount(of group: GroupID, _ keyspace: Keyspace) -> MemoryAccount? {
        memory.map { MemoryAccount($0, plane.cluster, of: group, keyspace) }
    }

    func register(_ machine: KeyspaceMachine?, for replica: Replica) {
        machines[replica] = machine
    }
}
