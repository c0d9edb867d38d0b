internal import MartletGroups
internal import MartletModel
internal import MartletPeerWire
internal import MartletStorage

/// The virtual nanoseconds that each unit of work takes.
///
/// The defaults are orders of magnitude, not measurements.
struct WorkCosts: Sendable {
    var turn = 2_000
    /// A peer's frame or a client's bytes that pass through a socket.
    var frame = 5_000
    var connection = 200_000
    /// A byte that is received, sent or handed to the journal.
    var byte = 1
    /// A byte that the journal's thread writes.
    var diskByte = 1
    /// What the first node's disk adds to that, so that it can be the last under load.
    var slowDiskByte = 0
    /// A group's message that is sent or received.
    var message = 1_000
    /// An entry or a vote that is handed to the journal.
    var record = 2_000
    /// A tick of one awake replica.
    var tick = 500
    /// The news of a group's leader, for a node without a replica.
    var announcement = 100
    /// The factor on the last four costs, by which one group loads a shard like many.
    var groupWeight = 1

    /// What its sender and its receiver each pay for a frame.
    func cost(ofFrame bytes: ByteSlice) -> Int {
        var cost = frame + bytes.count * byte
        guard var reader = try? PeerFrameReader(bytes, isSound: true) else { return cost }
        while let item = try? reader.next() {
            switch item {
            case .nodeHeartbeat, .watermark, .note: continue
            case .leads: cost += announcement * groupWeight
            // These groups have a replica on every member, and a cluster of any size has one of each.
            case .raft(.control, _), .raft(.defaultKeyspace, _): cost += message
            default: cost += message * groupWeight
            }
        }
        return cost
    }

    func cost(of batch: JournalBatch) -> Int {
        (batch.entries.count + batch.states.count) * record * groupWeight
            + Self.payloadBytes(of: batch) * byte
    }

    func diskTime(of job: JournalJob, on node: SimulatedNode) -> UInt64 {
        guard case .append(let batch) = job else { return 0 }
        return UInt64(
            Self.payloadBytes(of: batch) * (diskByte + (node.index == 0 ? slowDiskByte : 0))
        )
    }

    private static func payloadBytes(of batch: JournalBatch) -> Int {
        batch.entries.reduce(0) { $0 + $1.payload.count }
    }
}

/// The core that runs one shard; it is never busy unless the run has `SimulationContext.costs`.
///
/// Work is computed at once and paid for afterwards: the shard's clock and its outputs are ahead by
/// the `backlog`, and its next task waits until that has passed.
final class SimulatedCPU: SimulationComponent {
    let context: SimulationContext
    /// All that was charged.
    private(set) var busyNanoseconds: UInt64 = 0
    private var busyUntil: UInt64 = 0
    /// The cost of the frames in the mailbox.
    private var unreadCost = 0
    private var chargedTick = Tick.zero
    private var sample: (start: UInt64, busy: UInt64)

    init(_ context: SimulationContext) {
        self.context = context
        sample = (context.now, 0)
    }

    /// The nanoseconds until the work that was charged is done.
    var backlog: UInt64 { busyUntil > now ? busyUntil - now : 0 }

    func charge(_ cost: (WorkCosts) -> Int) {
        guard let costs = context.costs else { return }
        let nanoseconds = UInt64(cost(costs))
        busyUntil = max(busyUntil, now) + nanoseconds
        busyNanoseconds += nanoseconds
    }

    /// Notes a frame that the next turn to read the mailbox pays for.
    func noteUnread(_ frame: ByteSlice) { unreadCost += context.costs?.cost(ofFrame: frame) ?? 0 }

    /// Charges a turn, except for the frames that it sends.
    func chargeTurn(_ effects: ShardEffects, of shard: Shard, hasReadMailbox: Bool) {
        charge { costs in
            var cost = costs.turn
            if hasReadMailbox { cost += exchange(&unreadCost, with: 0) }
            let tick = shard.engine.context.tick
            if exchange(&chargedTick, with: tick) != tick {
                cost += shard.engine.replicas.awakeCount * costs.tick * costs.groupWeight
            }
            for case .append(let batch) in effects.journalJobs { cost += costs.cost(of: batch) }
            return cost
        }
    }

    /// The share of the time since the last call for which the core was busy, from 0 to 1.
    func measureShare() -> Double {
        defer { sample = (now, busyNanoseconds) }
        let busy = busyNanoseconds - sample.busy
        return Double(busy) / Double(max(1, busy, now - sample.start))
    }
}
