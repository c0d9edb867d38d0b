public import MartletModel
internal import MartletRaftCore

/// Keeps live followers on the log when writers saturate the cluster (docs/design/raft.md).
///
/// Raft commits at the pace of the fastest majority, so the other voters fall behind without bound. This
/// measures their lag in the awake groups that the shard leads, and applies a `FlowPolicy`.
public final class FlowControl {
    /// A committed entry that a follower lacked at `since`.
    private struct Probe {
        let group: GroupID
        let index: LogIndex
        let since: Tick
    }

    private struct Lag {
        let replica: Replica
        let follower: ReplicaID
        let byteCount: Int
    }

    /// Half of what the transport queues for a peer before it drops frames.
    static let windowBytesMax = 32 << 20

    /// A follower needs this much work to stay busy until the next tick resumes the writers.
    private static let windowBytesMin = 8 << 20

    /// A keyspace or coordinator with less lag is never delayed.
    private static let heldLagBytesMin = 1 << 20

    /// The bulk groups whose writers should pause, with their lag; empty unless followers are awaited.
    public private(set) var congestedGroups: [(group: GroupID, byteCount: Int)] = []

    /// Changes whenever `congestedGroups` may have.
    public private(set) var version: UInt64 = 0

    private let context: ReplicationContext
    private var policy = FlowPolicy()
    private var probes: [ReplicaID: Probe] = [:]

    /// The leaders that were awake at the last tick, and those that have ticked since.
    private var leaders: [Replica] = []
    private var nextLeaders: [Replica] = []

    /// The leaders that do not replicate new entries for now.
    private var held: [Replica] = []
    private var unmeasuredBytes = 0

    init(_ context: ReplicationContext) { self.context = context }

    /// Sizes the window so that a node's shards retain at most `byteCount` bytes, or twice a small count.
    public func limitMemory(to byteCount: Int, shardCount: Int) {
        let share = byteCount / shardCount / FlowPolicy.retainedWindowsMax
        let floor = min(byteCount / shardCount / 2, Self.windowBytesMin)
        policy.windowBytes = min(max(share, floor), Self.windowBytesMax)
    }

    /// Measures again if much was committed since the last time; one tick can commit several windows.
    func noteCommitted(byteCount: Int) {
        unmeasuredBytes += byteCount
        if unmeasuredBytes > policy.windowBytes / 4 { throttle() }
    }

    func tick(_ replica: Replica) {
        if replica.isLeader {
            nextLeaders.append(replica)
        } else {
            replica.raft.retainLog(except: [])
        }
    }

    func finishTick() {
        swap(&leaders, &nextLeaders)
        nextLeaders.removeAll(keepingCapacity: true)
        let decision = throttle()
        policy.passTick(under: decision)
        if !decision.awaited.isEmpty { context.counters.flowControlTicks += 1 }
        for replica in leaders { replica.raft.retainLog(except: decision.released) }
    }

    @discardableResult
    private func throttle() -> FlowPolicy.Decision {
        let (backlogs, lags) = measure()
        let decision = policy.decide(backlogs)
        let awaited = lags.filter { decision.awaited.contains($0.follower) }
        // Records and keys do not wait for a backlog that is mostly the other's.
        func causes(isBulk: Bool) -> [Lag] {
            let part = awaited.filter { ($0.replica.bulkMachine != nil) == isBulk }
            return part.reduce(0) { $0 + $1.byteCount } > policy.windowBytes / 2 ? part : []
        }
        congestedGroups = causes(isBulk: true).map { ($0.replica.id, $0.byteCount) }
        version += 1
        hold(causes(isBulk: false).filter { $0.byteCount >= Self.heldLagBytesMin }.map(\.replica))
        return decision
    }

    private func hold(_ replicas: [Replica]) {
        for replica in held {
            replica.awaitsFollowers = false
            context.replicas.touch(replica)
        }
        held = replicas.filter { $0.id != .control }
        for replica in held { replica.awaitsFollowers = true }
    }

    private func measure() -> ([FollowerBacklog], [Lag]) {
        unmeasuredBytes = 0
        let earlier = exchange(&probes, with: [:])
        var (backlogs, lags) = ([FollowerBacklog](), [Lag]())
        for replica in leaders where replica.isLeader && !replica.isClosed {
            for voter in replica.raft.configuration.voters
            where voter != context.replicaID && lacks(replica.raft.commitIndex, voter, in: replica)
            {
                let position = backlogs.firstIndex { $0.follower == voter } ?? backlogs.count
                if position == backlogs.count {
                    backlogs.append(beginBacklog(of: voter, probe: earlier[voter]))
                }
                if let lag = add(replica, to: &backlogs[position]) { lags.append(lag) }
            }
        }
        return (backlogs, lags)
    }

    /// Keeps the follower's probe while the log has yet to deliver its entry.
    private func beginBacklog(of follower: ReplicaID, probe: Probe?) -> FollowerBacklog {
        let isSilent = context.cluster.isSilent(NodeID(follower.number))
        guard !isSilent, let probe, let replica = context.replicas[probe.group],
            lacks(probe.index, follower, in: replica), replica.raft.firstIndex <= probe.index
        else { return FollowerBacklog(follower: follower, isStalled: isSilent) }
        probes[follower] = probe
        let isOverdue = context.tick >= probe.since + FlowPolicy.lagTicksMax
        return FollowerBacklog(follower: follower, isStalled: isOverdue)
    }

    private func add(_ replica: Replica, to backlog: inout FollowerBacklog) -> Lag? {
        guard !backlog.isStalled else { return nil }
        let (follower, committed) = (backlog.follower, replica.raft.commitIndex)
        guard let lag = replica.raft.lag(of: follower) else {
            backlog.lostGroupCount += 1
            return nil
        }
        backlog.laggingGroupCount += 1
        backlog.byteCount += lag.byteCount
        backlog.retainedByteCount += lag.retainedByteCount
        if replica.raft.writtenIndex > committed {
            backlog.uncommittedByteCount += replica.raft.uncommittedBytes
        }
        if probes[follower] == nil {
            probes[follower] = Probe(group: replica.id, index: committed, since: context.tick)
        }
        return Lag(replica: replica, follower: follower, byteCount: lag.byteCount)
    }

    private func lacks(_ index: LogIndex, _ follower: ReplicaID, in replica: Replica) -> Bool {
        replica.raft.heldIndex(of: follower).map { $0 < index } ?? false
    }
}
