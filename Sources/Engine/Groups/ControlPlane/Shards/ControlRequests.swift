public import MartletController
internal import MartletModel
public import MartletStorage

/// Reads and writes the control group from any shard, and runs the callbacks of the shard's own reads.
public final class ControlRequests {
    private struct Request {
        var deadline: Tick
        var completion: (ReplicationOutcome) -> Void
    }

    private let engine: ReplicationEngine
    private let cluster: ClusterState
    private let output: any ControlPlaneOutput
    private var pending: [UInt64: Request] = [:]
    private var lastNumber: UInt64 = 0

    /// Every request up to this number has completed.
    private var completedNumber: UInt64 = 0

    init(_ engine: ReplicationEngine, cluster: ClusterState, output: any ControlPlaneOutput) {
        self.engine = engine
        self.cluster = cluster
        self.output = output
    }

    /// Calls `completion` once: with `.readable` when this shard's metadata is at least as new as the call.
    ///
    /// The shard owns the closure, so it must not capture a component strongly.
    public func readControl(completion: @escaping (ReplicationOutcome) -> Void) {
        guard cluster.isHome else { return output.send(.readControl(add(completion)), to: .home) }
        guard let control = cluster.controlReplica else {
            return completion(.refused(.unknownGroup))
        }
        read(control, completion: completion)
    }

    /// Proposes a record whose outcome nobody awaits.
    public func propose(_ record: ClusterRecord) {
        guard cluster.isHome else { return output.send(.propose(record), to: .home) }
        propose(record, for: .none)
    }

    func propose(_ record: ClusterRecord, for waiter: Waiter) {
        guard let control = cluster.controlReplica else {
            return engine.context.refuse(waiter, .unknownGroup)
        }
        let (kind, body) = record.command
        let payload = body.withUnsafeBytes {
            engine.proposals.prepare(kind, body: $0, in: control)
        }
        engine.proposals.propose(payload, in: control, for: waiter)
    }

    /// A linearizable read of one of this shard's replicas.
    func read(_ replica: Replica, completion: @escaping (ReplicationOutcome) -> Void) {
        engine.reads.read(replica, for: .internalRequest(add(completion)))
    }

    func complete(_ number: UInt64, _ outcome: ReplicationOutcome) {
        pending.removeValue(forKey: number)?.completion(outcome)
    }

    /// Expires requests; the home shard does not answer other shards while its journal is stuck.
    func tick() {
        while completedNumber < lastNumber {
            if let request = pending[completedNumber + 1] {
                guard request.deadline < engine.context.tick else { return }
                complete(completedNumber + 1, .refused(.timedOut))
            }
            completedNumber += 1
        }
    }

    private func add(_ completion: @escaping (ReplicationOutcome) -> Void) -> UInt64 {
        lastNumber += 1
        pending[lastNumber] = Request(
            deadline: engine.context.requestDeadline,
            completion: completion
        )
        return lastNumber
    }
}
