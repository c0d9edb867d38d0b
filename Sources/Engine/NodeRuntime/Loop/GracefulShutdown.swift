internal import MartletGroups
internal import Synchronization

/// One shard's progress through a graceful shutdown, advanced by its ticks.
///
/// The node first transfers its leaderships while it still serves, so that no client waits for an
/// election, and then answers the pending requests. A connection on one shard uses groups on the others,
/// so each stage ends only when all shards have finished it.
struct GracefulShutdown {
    private enum Stage {
        case running
        case transferring(ticksLeft: Int)
        case awaitingTransfers
        case draining(ticksLeft: Int)
        case saving(ShutdownCheckpoint)
        case drained
    }

    /// A second; clients that do not read their responses are not waited for any longer.
    private static let drainTicks = 20

    /// Requests that are still pending this many ticks before the end are failed.
    private static let finalTicks = 4

    private var stage = Stage.running

    mutating func tick(
        _ shard: Shard,
        fronts: [any ProtocolFront],
        storage: any ShardStorage,
        barrier: ShutdownBarrier
    ) {
        if case .running = stage, let transfersLeadership = barrier.request {
            stage = .transferring(ticksLeft: transfersLeadership ? shard.handoverTicks : 0)
        }
        if case .transferring(let ticksLeft) = stage {
            if ticksLeft > 0, shard.resignForShutdown() {
                return stage = .transferring(ticksLeft: ticksLeft - 1)
            }
            barrier.finishTransfers()
            stage = .awaitingTransfers
        }
        switch stage {
        case .awaitingTransfers where barrier.areTransfersFinished:
            for front in fronts { front.beginShutdown() }
            stage = .draining(ticksLeft: Self.drainTicks)
        case .draining(let ticksLeft):
            stage = .draining(ticksLeft: ticksLeft - 1)
            shard.engine.journal.recordCommits()
            if ticksLeft == Self.finalTicks {
                for front in fronts { front.finishShutdown() }
            }
            guard ticksLeft == 0 || fronts.allSatisfy({ $0.connectionCount == 0 }) else { return }
            guard let checkpoint = ShutdownCheckpoint(shard, storage: storage) else {
                return finish(barrier)
            }
            stage = .saving(checkpoint)
        case .saving(var checkpoint):
            shard.engine.journal.recordCommits()
            if checkpoint.tick(shard) { stage = .saving(checkpoint) } else { finish(barrier) }
        case .running, .transferring, .awaitingTransfers, .drained: return
        }
    }

    private mutating func finish(_ barrier: ShutdownBarrier) {
        stage = .drained
        barrier.finishDraining()
    }
}

/// Counts the shards that have finished each stage of a ``GracefulShutdown``.
final class ShutdownBarrier: Sendable {
    private struct State {
        var transfersLeadership: Bool?
        var completion: (@Sendable () -> Void)?
        var transferringShards: Int
        var drainingShards: Int
    }

    private let state: Mutex<State>

    init(shardCount: Int) {
        state = Mutex(State(transferringShards: shardCount, drainingShards: shardCount))
    }

    /// Whether to transfer leadership first; nil until a shutdown is requested.
    var request: Bool? { state.withLock { $0.transfersLeadership } }

    var areTransfersFinished: Bool { state.withLock { $0.transferringShards == 0 } }

    func begin(transfersLeadership: Bool, completion: @escaping @Sendable () -> Void) {
        state.withLock { state in
            precondition(state.transfersLeadership == nil, "the node is already shutting down")
            state.transfersLeadership = transfersLeadership
            state.completion = completion
        }
    }

    func finishTransfers() { state.withLock { $0.transferringShards -= 1 } }

    /// The last shard's call runs the completion.
    func finishDraining() {
        let completion = state.withLock { state in
            state.drainingShards -= 1
            return state.drainingShards == 0 ? state.completion : nil
        }
        completion?()
    }
}
