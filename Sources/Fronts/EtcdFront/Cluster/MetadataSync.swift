internal import MartletGroups
internal import MartletModel

/// Brings a shard's metadata up to date, for calls that depend on a change made through another node.
final class MetadataSync {
    private struct Pending {
        let deadline: Instant
        let completion: (GRPCStatus?) -> Void
    }

    private unowned let context: ShardContext
    private var pending = SlotTable<Pending>()

    init(_ context: ShardContext) { self.context = context }

    /// Calls `completion` once the metadata has all completed changes, or when that is not possible now.
    ///
    /// It waits for at most one election timeout, and not at all if the control group has no leader.
    func refresh(completion: @escaping () -> Void) { confirm { _ in completion() } }

    /// Like ``refresh(completion:)``, and passes the reason if the metadata may still be out of date.
    func confirm(completion: @escaping (GRPCStatus?) -> Void) {
        context.ask(.home) { front, reply in
            reply(front.context.shard.status(.control)?.leader != nil)
        } completion: { [unowned self] (hasLeader: Bool) in
            guard hasLeader, pending.count < Limits.metadataWaitersMax else {
                return completion(ErrorMapping.noLeader)
            }
            let deadline = context.now + context.settings.connectTimeoutNanoseconds
            let id = pending.insert(Pending(deadline: deadline, completion: completion))
            let waiter = Waiter(client: WaiterClient.metadata, request: id.number)
            context.shard.read(.control, for: waiter)
            context.requestTurn()
        }
    }

    /// Handles the outcome of a read.
    func complete(_ id: SlotID, _ result: CompletionResult) {
        guard let read = pending.remove(id) else { return }
        if case .readable = result { return read.completion(nil) }
        read.completion(ErrorMapping.noLeader)
    }

    func tick() {
        for id in pending.ids where pending[id].map({ context.now >= $0.deadline }) == true {
            pending.remove(id)?.completion(ErrorMapping.noLeader)
        }
    }

    func discardCallbacks() { pending = SlotTable() }
}
