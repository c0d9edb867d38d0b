public import MartletEnvironment
public import MartletModel

/// Runs closures on the instances of one front type, wherever their shards are.
///
/// A message for the own shard is a direct call. Messages for another shard are buffered and cross
/// together, with one lock and at most one wake-up, before the sender's next turn or at the end of the
/// current one. Delivery is reliable until the node stops, and ordered per pair of shards. A message
/// arrives after everything that the sending shard emitted in earlier turns, such as a metadata update.
public final class Router<Front: ProtocolFront> {
    public typealias Message = @Sendable (Front) -> Void

    private let hub: RouterHub

    /// The owner of this router.
    private unowned var front: Front?

    /// The buffered messages, indexed by target shard.
    private var outboxes: [[Message]]
    private var isFlushScheduled = false

    public init(_ hub: RouterHub) {
        self.hub = hub
        outboxes = Array(repeating: [], count: hub.shardCount)
    }

    /// Sets the target of direct calls; a front calls it at the end of its initializer.
    public func attach(_ front: Front) { self.front = front }

    /// The shard that this router belongs to.
    public var shard: ShardID { hub.shard }

    public var shardCount: Int { outboxes.count }

    /// All shards of the node, in order.
    public var shards: [ShardID] { outboxes.indices.map { ShardID($0) } }

    /// Runs `message` on the front of `target`: before returning if that is this shard, otherwise later.
    public func send(to target: ShardID, _ message: @escaping Message) {
        guard target != shard else { return message(attachedFront) }
        outboxes[target.number].append(message)
        guard !isFlushScheduled else { return }
        isFlushScheduled = true
        hub.scheduleFlush { [self] in flush() }
    }

    /// Runs `message` on the front of every other shard.
    public func broadcast(_ message: @escaping Message) {
        for number in outboxes.indices where number != shard.number {
            send(to: ShardID(number), message)
        }
    }

    /// Runs `work` on a worker thread, then `completion` on this shard.
    ///
    /// - Returns: A ticket for `Workers.cancel`, or nil if the job was rejected and neither closure runs.
    public func offload<Value: Sendable>(
        to workers: any Workers,
        as standing: JobAdmission = .fresh,
        _ work: @escaping @Sendable () -> Value,
        completion: @escaping @Sendable (Front, Value) -> Void
    ) -> WorkTicket? {
        let mailbox = hub.mailbox(of: shard)
        return workers.submit(standing) {
            let value = work()
            mailbox.post(FrontWork(Front.self, [{ completion($0, value) }]))
        }
    }

    /// Returns a function that any thread can call to run a message on this shard's front later.
    public var poster: @Sendable (@escaping Message) -> Void {
        let mailbox = hub.mailbox(of: shard)
        return { mailbox.post(FrontWork(Front.self, [$0])) }
    }

    private var attachedFront: Front {
        guard let front else { preconditionFailure("the router of \(Front.self) is not attached") }
        return front
    }

    private func flush() {
        isFlushScheduled = false
        for number in outboxes.indices where !outboxes[number].isEmpty {
            let work = FrontWork(Front.self, outboxes[number])
            outboxes[number] = []
            hub.mailbox(of: ShardID(number)).post(work)
        }
    }
}
