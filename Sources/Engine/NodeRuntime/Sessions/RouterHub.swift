public import MartletModel

/// A batch of closures for the front of one type on one shard.
public struct FrontWork: Sendable {
    private let runIfAddressed: @Sendable (any ProtocolFront) -> Bool

    public init<Front: ProtocolFront>(_ type: Front.Type, _ messages: [@Sendable (Front) -> Void]) {
        runIfAddressed = { candidate in
            guard let front = candidate as? Front else { return false }
            for message in messages { message(front) }
            front.flush()
            return true
        }
    }

    /// Runs the closures in order and flushes the front, which must be among `fronts`.
    public func run(on fronts: [any ProtocolFront]) {
        let isDelivered = fronts.contains(where: runIfAddressed)
        precondition(isDelivered, "every shard must have the same fronts")
    }
}

/// The way into a shard's fronts from any thread.
public protocol FrontMailbox: Sendable {
    /// Queues `work`, which runs later on the shard's thread, in the order of posting.
    func post(_ work: FrontWork)
}

/// Connects the routers of one shard to the mailboxes of all shards.
public final class RouterHub {
    let shard: ShardID
    private let mailboxes: [any FrontMailbox]
    private let requestFlush: () -> Void

    /// The flush functions of the routers that have buffered messages.
    private var pending: [() -> Void] = []

    /// `mailboxes` is indexed by shard; `requestFlush` must cause a later call of ``flush()``.
    public init(shard: ShardID, mailboxes: [any FrontMailbox], requestFlush: @escaping () -> Void) {
        precondition(mailboxes.indices.contains(shard.number), "shard \(shard) has no mailbox")
        self.shard = shard
        self.mailboxes = mailboxes
        self.requestFlush = requestFlush
    }

    var shardCount: Int { mailboxes.count }

    func mailbox(of shard: ShardID) -> any FrontMailbox { mailboxes[shard.number] }

    func scheduleFlush(_ flush: @escaping () -> Void) {
        pending.append(flush)
        if pending.count == 1 { requestFlush() }
    }

    /// Posts every buffered message to its target's mailbox.
    public func flush() {
        guard !pending.isEmpty else { return }
        for flush in pending { flush() }
        pending.removeAll(keepingCapacity: true)
    }

    /// Drops the unsent messages of a shard that has stopped, whose routers retain the hub.
    public func close() { pending = [] }
}
