internal import MartletCacheStore
internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

/// Follows the batches that one shard has sent to the leaders of partitions on other nodes.
///
/// If a link or a leader fails, a batch that may write is sent again under its `Delivery`, until some leader has
/// executed it or returned its receipt. One that only reads is rejected, so that its caller routes it anew.
final class Forwarder {
    typealias Completion = (BatchResult) -> Void

    /// Hands a batch to a node, which may be this one.
    typealias Transport = (Batch, NodeID, @escaping Completion) -> Void

    private final class Call {
        var batch: Batch
        let group: GroupID
        let mayWrite: Bool
        let completion: Completion

        /// Until when it may be sent again.
        var deadline: Instant

        /// Where the latest attempt has gone; nil once that has failed.
        var leader: NodeID?

        /// Only the latest attempt counts, since an earlier one may have left no receipt.
        var attempt = 0

        init(
            _ batch: Batch,
            to group: GroupID,
            until deadline: Instant,
            _ completion: @escaping Completion
        ) {
            (self.batch, self.group, self.deadline) = (batch, group, deadline)
            // A move repeats its steps itself, and their replies are too large for receipts.
            let isMove = if case .move? = batch.durable?.action { true } else { false }
            (mayWrite, self.completion) = (batch.mayWriteRows && !isMove, completion)
        }
    }

    private let context: FrontContext
    private let transport: Transport
    private lazy var sender = context.random.next()
    private var lastNumber: UInt64 = 0
    private var slots: [Call?] = []

    /// The last one is used first, so that there are few receipts.
    private var freeSlots: [Int] = []

    init(_ context: FrontContext, transport: @escaping Transport) {
        (self.context, self.transport) = (context, transport)
    }

    func send(
        _ batch: Batch,
        to leader: NodeID,
        of group: GroupID,
        _ completion: @escaping Completion
    ) {
        let deadline = context.clock.now + Delivery.retentionNanoseconds / 2
        let call = Call(batch, to: group, until: deadline, completion)
        if call.mayWrite, context.shard.metadata?.level ?? .newest < .safeDefaults {
            return transport(batch, leader, completion)
        }
        let slot = freeSlots.popLast() ?? slots.count
        if slot == slots.count { slots.append(call) } else { slots[slot] = call }
        if call.mayWrite {
            lastNumber += 1
            call.batch.durable?.delivery = Delivery(sender: sender, slot: slot, number: lastNumber)
        }
        attempt(call, in: slot, at: leader)
    }

    func tick() {
        guard freeSlots.count < slots.count else { return }
        for slot in slots.indices {
            guard let call = slots[slot] else { continue }
            let leader = context.shard.seekLeader(of: call.group)?.node
            let isReplaced = leader != nil && leader != call.leader
            guard isReplaced || call.leader == nil else { continue }
            if !call.mayWrite {
                finish(slot, with: .rejected)
            } else if context.clock.now >= call.deadline {
                if call.leader == nil { finish(slot, with: .unknown) }
            } else if let leader {
                call.batch.durable?.delivery?.isRepeated = true
                attempt(call, in: slot, at: leader)
            }
        }
    }

    private func attempt(_ call: Call, in slot: Int, at leader: NodeID) {
        call.leader = leader
        call.attempt += 1
        transport(call.batch, leader) { [weak self, attempt = call.attempt] result in
            guard let self, slots[slot] === call, call.attempt == attempt else { return }
            let isDefinite = result != .unknown && (result != .rejected || attempt == 1)
            guard !isDefinite, call.mayWrite else {
                return finish(slot, with: result == Delivery.neverExecuted ? .rejected : result)
            }
            call.leader = nil
            call.deadline = min(call.deadline, context.clock.now + Limits.commandNanoseconds)
        }
    }

    private func finish(_ slot: Int, with result: BatchResult) {
        freeSlots.append(slot)
        slots[slot].take()?.completion(result)
    }
}
