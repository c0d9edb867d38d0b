internal import MartletCacheStore
internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations

/// Carries batches to the owners of their keys and the results back, over the peer connections.
///
/// A batch is executed at most once. A link carries nothing until the other node has confirmed it, so a
/// restarted node never takes a retransmission for a new batch. A newer link ends the one before it, so a
/// batch that was given up cannot overtake a later one. Each shard has its own links, which the shard
/// with the same number serves, modulo the other node's shard count.
final class PeerLinks {
    typealias Completion = (BatchResult) -> Void

    /// How long a link to a member of the cache may stall, and stay unused.
    private static let stalledNanoseconds: UInt64 = 3_000_000_000
    private static let idleNanoseconds: UInt64 = 60_000_000_000

    fileprivate struct State {
        /// At the origin, the batches without a result.
        var pending: [UInt64: Completion] = [:]
        var usedAt = Instant.zero

        /// Whether it has led to a durable partition, whose node need not be a member of the cache.
        var isToLeader = false

        /// At the target, the claims of large results, and where each of those ends in the stream.
        var undelivered: [(claim: BufferQueue.Claim, end: Int)] = []
    }

    private typealias Link = ServiceLink<State>

    private let context: FrontContext

    /// A link's channel is the shard that has opened it.
    private let links: LinkTable<State>

    init(_ context: FrontContext) {
        self.context = context
        links = LinkTable(.request, over: context.peers) { signal, key in
            // Only the target closes a link with a note, and it ignores a request that it refuses.
            if signal == .refuse || key.isOrigin && signal == .close() { return nil }
            let shard = UInt8(key.channel)
            return CacheMessage.link(key.id, signal, shard: shard, isFromOrigin: key.isOrigin)
                .encoded
        }
        links.isExclusive = true
        // Batches that have waited for longer than the lease that authorized them are dispatched again.
        links.handshakeNanoseconds = PartitionLeases.leaseNanoseconds
        links.onClose = { link, outcome in
            link.releaseDelivered()
            for completion in exchange(&link.state.pending, with: [:]).valuesByKey {
                completion(outcome == .notExecuted ? .rejected : .unknown)
            }
        }
    }

    func send(_ batch: Batch, to peer: NodeID, completion: @escaping Completion) {
        guard context.host.isConnected(to: peer) else { return completion(.rejected) }
        let shard = UInt64(context.shard.id.number)
        let link =
            links.current(to: peer, channel: shard) ?? links.open(to: peer, channel: shard, State())
        let number = context.peers.pending.makeID()
        var writer = ByteWriter(capacity: batch.byteCount + 32 * batch.units.count + 64)
        writer.varint(number)
        batch.write(to: &writer)
        link.send(writer.slice)
        link.state.pending[number] = completion
        link.state.usedAt = context.clock.now
        if batch.durable != nil { link.state.isToLeader = true }
    }

    func receive(_ signal: LinkSignal, on key: LinkKey, for front: CacheFront) {
        links.receive(signal, on: key) {
            State()
        } deliver: { messages, link in
            link.releaseDelivered()
            for message in messages {
                var reader = ByteReader(message)
                let number = try reader.varint()
                if key.isOrigin {
                    let result = try BatchResult(from: &reader)
                    link.state.pending.removeValue(forKey: number)?(result)
                } else {
                    let batch = try Batch(from: &reader)
                    admit(batch, number: number, of: message.count, from: link, for: front)
                }
            }
        }
    }

    func tick(at now: Instant) {
        links.tick { link in
            guard link.key.isOrigin else {
                return !link.hasStalled(for: 2 * Self.stalledNanoseconds)
            }
            let (peer, state) = (link.key.peer, link.state)
            let isIdle = state.pending.isEmpty && now >= state.usedAt + Self.idleNanoseconds
            let hasLeft =
                context.shard.metadata?.cache.members.contains(peer) != true
                && (!state.isToLeader || context.shard.controlPlane.monitor.isSilent(peer))
            return !isIdle && context.host.isConnected(to: peer)
                && !link.hasStalled(for: Self.stalledNanoseconds, isPeerAway: hasLeft)
        }
    }

    /// Serves a batch once this node has the memory for it, and for the replies that its sender has reserved.
    private func admit(
        _ received: Batch,
        number: UInt64,
        of byteCount: Int,
        from link: Link,
        for front: CacheFront
    ) {
        let holder = context.shard.metadata?.tenancy.holder(of: received.tenant) ?? .soleTenant
        let claim = BufferQueue.Claim(on: front.peerBuffers, for: holder)
        var batch = received
        let replyBytes = batch.allowance.map { $0.isStrict ? $0.bytes : 0 } ?? 0
        let wanted = Limits.transitCopies * (byteCount + replyBytes)
        // The sender's buffers may have filled since, with the replies to its other batches.
        batch.allowance?.isStrict = true
        let respond = { (result: BatchResult) in
            var writer = ByteWriter(capacity: 64)
            writer.varint(number)
            result.write(to: &writer)
            let isLarge = writer.count > Limits.smallBatchBytes
            isLarge ? claim.settle(reserved: writer.count) : claim.release()
            link.send(writer.slice, under: isLarge ? claim : nil)
        }
        let mustRun = batch.durable?.mustNotWaitForMemory == true
        if mustRun { claim.settle(reserved: wanted) }
        guard !claim.reserve(wanted) else { return front.serve(batch, completion: respond) }
        claim.settle(reserved: 0, unreserved: byteCount)
        let deadline = context.clock.now + Limits.admissionNanoseconds
        claim.onGrant = { [unowned front, batch] in
            guard link.phase != .closed, front.context.clock.now < deadline else {
                return respond(batch.allowance == nil ? .rejected : .needsMemory(bytes: 0))
            }
            front.serve(batch, completion: respond)
        }
    }
}

extension ServiceLink<PeerLinks.State> {
    /// The claim lasts until the peer has the message.
    fileprivate func send(_ message: ByteSlice, under claim: BufferQueue.Claim?) {
        send(message)
        if let claim { state.undelivered.append((claim, sentBytes)) }
        releaseDelivered()
    }

    fileprivate func releaseDelivered() {
        while let first = state.undelivered.first, first.end <= releasedBytes {
            state.undelivered.removeFirst().claim.release()
        }
    }
}
