internal import MartletModel
internal import MartletRaftCore
internal import MartletStorage

/// On the home shard, publishes the cluster view and group changes to the other shards.
///
/// A publication waits until the journal has synced the control entries that it reflects. Answers to control
/// reads follow the view that makes them true.
final class ViewPublisher {
    private struct Publication {
        var view: ClusterView
        var changes: [GroupChanges]
        var urgentLeaders: [GroupID]
        var reads: [(shard: ShardID, number: UInt64)]
    }

    /// What decides whether the view has changed.
    private struct Stamp: Equatable {
        var appliedIndex: LogIndex
        var configurationIndex: LogIndex
        var local: NodeKnowledge
    }

    private let cluster: ClusterState
    private let output: any ControlPlaneOutput

    /// Waits for the journal; later changes accumulate behind it, so that a busy log cannot starve it.
    private var staged: Publication?
    private var lastStamp: Stamp?

    /// Indexed by shard.
    private var changes: [GroupChanges]
    private var urgentLeaders: [GroupID] = []
    private var reads: [(shard: ShardID, number: UInt64)] = []

    init(_ cluster: ClusterState, output: any ControlPlaneOutput) {
        self.cluster = cluster
        self.output = output
        changes = cluster.map.shards.map { _ in GroupChanges() }
    }

    func add(_ change: GroupChanges.Change, for shard: ShardID) {
        changes[shard.number].add(change)
    }

    func compareImage(from index: LogIndex) {
        for shard in changes.indices { changes[shard].compareImage(from: index) }
    }

    func add(urgentLeaders groups: [GroupID]) { urgentLeaders += groups }

    func completeRead(_ number: UInt64, of shard: ShardID) { reads.append((shard, number)) }

    /// Called at the end of each turn.
    func flush() {
        sendIfDurable()
        guard staged == nil else { return }
        let stamp = Stamp(
            appliedIndex: cluster.appliedIndex,
            configurationIndex: cluster.controlReplica?.raft.configurationIndex ?? .zero,
            local: cluster.local
        )
        guard stamp != lastStamp || changes.contains(where: { !$0.isEmpty }) else {
            send(reads)
            return reads.removeAll()
        }
        lastStamp = stamp
        staged = Publication(
            view: cluster.makeView(),
            changes: changes,
            urgentLeaders: urgentLeaders,
            reads: reads
        )
        changes = changes.map { _ in GroupChanges() }
        urgentLeaders = []
        reads = []
        sendIfDurable()
    }

    private func sendIfDurable() {
        let durableIndex = cluster.controlReplica?.raft.durableIndex ?? .zero
        guard let publication = staged, publication.view.appliedIndex <= durableIndex else {
            return
        }
        staged = nil
        for shard in cluster.map.shards.dropFirst() {
            let changes = publication.changes[shard.number]
            output.send(
                .view(publication.view, changes, urgentLeaders: publication.urgentLeaders),
                to: shard
            )
        }
        send(publication.reads)
    }

    private func send(_ reads: [(shard: ShardID, number: UInt64)]) {
        for (shard, number) in reads {
            output.send(.controlReadCompleted(number, .readable), to: shard)
        }
    }
}
