internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
internal import MartletModel

/// On the control leader, plans the cluster's placement on a worker and proposes the moves in batches.
///
/// It keeps nothing that matters: the moves are in the metadata, and the next leader plans again.
final class PlacementReconciler {
    /// The interval between batches: a quarter of a second.
    private static let ticksPerRound = 5

    /// The age at which a plan is replaced, so that it follows new topics and sizes: 10 seconds.
    private static let planLifetimeRounds = 40

    /// The groups that a worker can plan within a round while using a small part of a core.
    private static let groupsPerRound = 20_000

    /// The inputs whose change makes the rest of a plan unsafe or pointless.
    private struct Premises: Equatable {
        var term: Term
        var members: [MemberRecord]
        var leaving: [LeavingMember]
        var placement: PlacementState?
        var down: [NodeID]
        var dead: [NodeID]
        var full: [NodeID]
    }

    private let load: LoadMonitor
    private let workers: any Workers
    private let mailbox: ShardMailbox
    private let observer: (any ShardObserver)?
    private var scheduler = MoveScheduler()

    /// What the current or pending plan was made from.
    private var basis: (premises: Premises, version: UInt64)?
    private var isPlanning = false

    /// A finished plan, until the next round has checked its premises.
    private var result: PlacementPlan?

    /// The moves proposed since the node started; the usual reasons start at zero, so that they have a rate.
    private var startedMoves: [MoveReason: UInt64] = [
        .replicaBalance: 0, .leaderBalance: 0, .deadNode: 0,
    ]
    private var ticks = 0
    private var planAgeRounds = 0

    /// The load history's interval at the last plan.
    private var plannedInterval = 0

    /// The log index that must be applied before the next round, so that it sees the last batch.
    private var awaitedIndex: LogIndex? = .zero

    init(
        load: LoadMonitor,
        workers: any Workers,
        mailbox: ShardMailbox,
        observer: (any ShardObserver)?
    ) {
        self.load = load
        self.observer = observer
        self.workers = workers
        self.mailbox = mailbox
    }

    func tick(_ shard: Shard) {
        ticks += 1
        guard let status = shard.status(.control) else { return }
        let index = awaitedIndex ?? status.lastIndex
        awaitedIndex = index
        guard ticks % Self.ticksPerRound == 0, !isPlanning else { return }
        guard let term = shard.servingTerm(.control), let image = shard.metadata,
            image.isPlacementEnabled, !BalancerSettings(image).isPaused
        else {
            (basis, result, scheduler, awaitedIndex) = (nil, nil, MoveScheduler(), .zero)
            return
        }
        if status.appliedIndex >= min(index, status.lastIndex) { runRound(shard, image, term) }
    }

    func receive(_ plan: PlacementPlan) { (result, isPlanning) = (plan, false) }

    func writeMetrics(into page: inout Exposition) {
        page.write(.movesStarted) { samples in
            for (reason, count) in startedMoves.sorted(by: { $0.key < $1.key }) {
                samples.add(Exposition.labels([("reason", reason.text)]), count)
            }
        }
    }

    private func runRound(_ shard: Shard, _ image: MetadataImage, _ term: Term) {
        let liveness = shard.livenessObservations
        let premises = Premises(
            term: term,
            members: image.members,
            leaving: image.leavingMembers,
            placement: image.placement,
            down: liveness.down,
            dead: liveness.dead,
            full: liveness.full
        )
        planAgeRounds += 1
        guard premises == basis?.premises else { return plan(shard, image, premises) }
        if let plan = result.take() {
            scheduler = MoveScheduler(plan)
            if let voters = plan.controlVoters { propose(.controlVotersChosen(voters), to: shard) }
        }
        let batch = scheduler.nextBatch(in: image)
        for planned in batch { startedMoves[planned.reason, default: 0] += 1 }
        load.history.noteStarted(batch)
        if let first = batch.first {
            observer?.report(.movesStarted(count: batch.count, reason: first.reason.text))
            return propose(.movesStarted(batch.map(\.move)), to: shard)
        }
        let pause = (image.partitionCount + image.keyspaces.count) / Self.groupsPerRound
        let isOutdated =
            scheduler.isEmpty && (shard.metadataVersion != basis?.version || hasNewLoad)
            && planAgeRounds > pause
        // An idle cluster spends the same share of a core on planning at any size.
        let lifetime = Self.planLifetimeRounds * (scheduler.isEmpty ? 1 + pause : 1)
        if isOutdated || planAgeRounds > lifetime { plan(shard, image, premises) }
    }

    private var hasNewLoad: Bool {
        load.history.intervalCount != plannedInterval && load.history.hasLoad
    }

    private func plan(_ shard: Shard, _ image: MetadataImage, _ premises: Premises) {
        for node in premises.dead where basis?.premises.dead.contains(node) != true {
            observer?.report(.nodeDead(image.node(node)?.name ?? node.hex))
        }
        (result, scheduler, planAgeRounds) = (nil, MoveScheduler(), 0)
        var observations = shard.observations
        if hasNewLoad { observations.load = load.history }
        plannedInterval = load.history.intervalCount
        let ticket = workers.submit(.continuation) { [observations, mailbox] in
            let plan = PlacementPlanner.plan(image, observations)
            mailbox.post(.task { $0.reconciler?.receive(plan) })
        }
        isPlanning = ticket != nil
        basis = isPlanning ? (premises, shard.metadataVersion) : nil
    }

    private func propose(_ record: ClusterRecord, to shard: Shard) {
        shard.propose(record)
        awaitedIndex = nil
    }
}
