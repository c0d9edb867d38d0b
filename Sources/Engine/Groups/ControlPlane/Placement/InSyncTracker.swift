public import MartletController
public import MartletModel
internal import MartletPeerWire
internal import MartletRaftCore
public import MartletStorage

/// Tracks the in-sync replicas of partitions and coordinators, for clients and `min.insync.replicas`.
///
/// Leaders check their followers. The home shard merges all shards' exceptions into one report to the peers.
public final class InSyncTracker {
    private final class Followers {
        var lag = FollowerLag()
    }

    private let engine: ReplicationEngine
    private let cluster: ClusterState
    private let monitor: PeerMonitor
    private let leaders: LeaderDirectory
    private let output: any ControlPlaneOutput
    private var followers = ReplicaStates<Followers>()
    private var reports = InSyncReports()

    /// The slots of the leaders that were awake since the last check, or had a follower behind at it.
    private var unsettled: Set<Int> = []

    /// The latest report of each shard; only the home shard has the others'.
    private var shardReports: [InSyncReport]

    init(
        _ engine: ReplicationEngine,
        cluster: ClusterState,
        monitor: PeerMonitor,
        leaders: LeaderDirectory,
        output: any ControlPlaneOutput
    ) {
        self.engine = engine
        self.cluster = cluster
        self.monitor = monitor
        self.leaders = leaders
        self.output = output
        shardReports = Array(repeating: InSyncReport(), count: cluster.map.count)
    }

    /// The group's replicas that are up, vote and keep up with the leader, in assignment order.
    public func inSyncReplicas(of record: ReplicatedGroup) -> [NodeID] {
        var inSync = record.establishedReplicas
        if let replica = engine.replicas[record.group], replica.isLeader {
            inSync = votersInSync(replica)
        } else if let leader = leaders.leader(of: record.group)?.node {
            let reported =
                leader == engine.context.node
                ? shardReports[cluster.owner(of: record.group).number].nodesByGroup[record.group]
                : reports.replicas(of: record.group, ledBy: leader)
            inSync = reported ?? inSync + [leader]
        }
        return record.holders.filter { inSync.contains($0) && !monitor.isDown($0) }
    }

    /// The voters that are neither lagging behind this leader nor being repaired.
    public func votersInSync(_ replica: Replica) -> [NodeID] {
        replica.raft.configuration.voters.filter { !replica.raft.isRepairing($0) }
            .map { NodeID($0.number) }.filter { followers[replica]?.lag.isLagging($0) != true }
    }

    func noteAwake(_ replica: Replica) {
        if replica.isLeader, replica.placement.replicas != nil { unsettled.insert(replica.slot) }
    }

    func reset(_ replica: Replica) { followers[replica] = nil }

    func receive(_ note: ByteSlice, from node: NodeID) {
        do throws(DecodeError) {
            reports.store(try InSyncReport(decoding: note), from: node, at: engine.context.tick)
        } catch {
            if cluster.isHome { engine.context.report(.malformedFrame(from: node, "\(error)")) }
        }
    }

    func receive(_ report: InSyncReport, from shard: ShardID) {
        shardReports[shard.number] = report
    }

    func tick() {
        let tick = engine.context.tick
        guard tick.number % UInt64(ControlPlaneLimits.ticksBetweenLagChecks) == 0 else { return }
        var report = checkFollowers()
        reports.expire(at: tick)
        guard cluster.isHome else {
            guard report != shardReports[cluster.shard.number] else { return }
            shardReports[cluster.shard.number] = report
            return output.send(.inSyncReplicas(report), to: .home)
        }
        for other in shardReports {
            report.nodesByGroup.merge(other.nodesByGroup) { own, _ in own }
        }
        guard reports.store(report, from: engine.context.node, at: tick)
        else { return }
        let note = report.encoded
        for peer in cluster.peers where !monitor.isDown(peer) {
            engine.peers.send(.note(note), to: peer)
        }
    }

    /// Returns the groups led here that are moving or have a lagging follower.
    private func checkFollowers() -> InSyncReport {
        var report = InSyncReport()
        for slot in exchange(&unsettled, with: []).sorted() {
            guard let replica = engine.replicas[slot: slot], replica.isLeader,
                let holders = replica.placement.replicas,
                replica.isAwake || followers[replica]?.lag.completeIndex != replica.raft.commitIndex
            else { continue }
            unsettled.insert(slot)
            checkLag(of: replica)
            let inSync = votersInSync(replica)
            if replica.placement.move != nil || !holders.allSatisfy(inSync.contains) {
                report.nodesByGroup[replica.id] = inSync
            }
        }
        return report
    }

    private func checkLag(of replica: Replica) {
        let own = engine.context.replicaID
        let samples = replica.raft.configuration.replicas.filter { $0 != own }.map {
            FollowerLag.Sample(
                node: NodeID($0.number),
                matchIndex: replica.raft.heldIndex(of: $0) ?? .zero,
                isDown: monitor.isDown(NodeID($0.number))
            )
        }
        let state = followers[replica] ?? Followers()
        followers[replica] = state
        state.lag.check(samples, commitIndex: replica.raft.commitIndex, at: engine.context.tick)
    }
}
