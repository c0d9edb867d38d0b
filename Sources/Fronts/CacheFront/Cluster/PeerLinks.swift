internal import MartletBytes
internal import MartletCacheStore
internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
internal import MartletModel
internal import MartletSessions

/// Carries batches to the owners of their keys and the results back, over the peer connections.
///
/// A batch is executed at most once. A link carries nothing until the other node has confirmed it, so a
/// restarted node never takes a retransmission for a new batch. A newer link ends the one before it, so a
/// batch that was given up cannot overtake a later one.
final class PeerLinks {
    typealias Completion = (BatchResult) -> Void

    /// How long a link may stall, if its node has left the cache and otherwise.
    private static let departedNanoseconds = 2 * ReliableStream.heartbeatNanoseconds
    private static let stalledNanoseconds: UInt64 = 3_000_000_000
    private static let idleNanoseconds: UInt64 = 60_000_000_000

    private final class Outbound {
        let id: UInt64
        var stream: ReliableStream
        var isOpen = false
        var pending: [UInt64: Completion] = [:]
        var usedAt: Instant

        init(id: UInt64, at now: Instant) {
            self.id = id
            stream = ReliableStream(at: now)
            usedAt = now
        }
    }

    private final class Inbound {
        let id: UInt64

        /// Nil once the link has ended; its ID is kept, to reject earlier ones.
        var stream: ReliableStream?

        init(id: UInt64, at now: Instant) {
            self.id = id
            stream = ReliableStream(at: now)
        }
    }

    private let context: FrontContext
    private let node: CacheNode
    private let post: @Sendable (@escaping Router<CacheFront>.Message) -> Void
    private var outbound: [NodeID: Outbound] = [:]
    private var inbound: [NodeID: Inbound] = [:]
    private var lastNumber: UInt64
    private var hasOutput = false

    init(
        _ context: FrontContext,
        node: CacheNode,
        post: @escaping @Sendable (@escaping Router<CacheFront>.Message) -> Void
    ) {
        self.context = context
        self.node = node
        self.post = post
        // The boot count makes the links of this process newer than those of the last.
        lastNumber = context.shard.boots << 40
    }

    func send(_ batch: Batch, to peer: NodeID, completion: @escaping Completion) {
        guard context.host.isConnected(to: peer) else { return completion(.rejected) }
        let now = context.clock.now
        lastNumber += 1
        let link = outbound[peer] ?? Outbound(id: lastNumber, at: now)
        if outbound.updateValue(link, forKey: peer) == nil { send(.open, on: link.id, to: peer) }
        var writer = ByteWriter(capacity: batch.body.count + 2 * batch.units.count + 64)
        writer.varint(lastNumber)
        batch.write(to: &writer)
        link.stream.send(writer.slice)
        link.pending[lastNumber] = completion
        link.usedAt = now
        hasOutput = true
        context.host.requestTurn()
    }

    func receive(_ message: CacheNote.LinkMessage, on id: UInt64, from peer: NodeID) {
        hasOutput = true
        switch message {
        case .open:
            if id > inbound[peer]?.id ?? 0 {
                inbound[peer] = Inbound(id: id, at: context.clock.now)
            }
            inbound[peer]?.stream?.requestHeartbeat()
        case .request(let segment): receiveRequests(segment, on: id, from: peer)
        case .response(let segment): receiveResults(segment, on: id, from: peer)
        case .reset: if outbound[peer]?.id == id { fail(peer) }
        }
    }

    func tick(at now: Instant) {
        guard !outbound.isEmpty || !inbound.isEmpty else { return }
        let members = context.shard.metadata?.cache.members ?? []
        for (peer, link) in outbound {
            let limit = members.contains(peer) ? Self.stalledNanoseconds : Self.departedNanoseconds
            let isIdle = link.pending.isEmpty && now >= link.usedAt + Self.idleNanoseconds
            if isIdle || now >= link.stream.stalledSince + limit
                || !context.host.isConnected(to: peer)
            {
                fail(peer)
            } else if !link.isOpen {
                send(.open, on: link.id, to: peer)
            }
        }
        for link in inbound.values {
            guard let since = link.stream?.stalledSince else { continue }
            if now >= since + 2 * Self.stalledNanoseconds { link.stream = nil }
        }
        hasOutput = true
    }

    /// Sends what the streams' windows allow.
    func transmit() {
        guard hasOutput else { return }
        hasOutput = false
        let now = context.clock.now
        for (peer, link) in outbound where link.isOpen {
            for segment in link.stream.takeSegments(at: now) {
                send(.request(segment), on: link.id, to: peer)
            }
        }
        for (peer, link) in inbound {
            for segment in link.stream?.takeSegments(at: now) ?? [] {
                send(.response(segment), on: link.id, to: peer)
            }
        }
    }

    private func receiveRequests(
        _ segment: ReliableStream.Segment,
        on id: UInt64,
        from peer: NodeID
    ) {
        guard let link = inbound[peer], link.id == id, link.stream != nil else {
            return send(.reset, on: id, to: peer)
        }
        do throws(DecodeError) {
            for message in try link.stream?.receive(segment, at: context.clock.now) ?? [] {
                var reader = ByteReader(message)
                let number = try reader.varint()
                let result = node.execute(try Batch(from: &reader)) { [post] in
                    { result in post { $0.links?.respond(result, to: number, on: id, of: peer) } }
                }
                if let result { respond(result, to: number, on: id, of: peer) }
            }
        } catch {
            link.stream = nil
            send(.reset, on: id, to: peer)
        }
    }

    private func respond(_ result: BatchResult, to number: UInt64, on id: UInt64, of peer: NodeID) {
        guard let link = inbound[peer], link.id == id else { return }
        var writer = ByteWriter(capacity: 64)
        writer.varint(number)
        result.write(to: &writer)
        link.stream?.send(writer.slice)
        hasOutput = true
    }

    private func receiveResults(_ segment: ReliableStream.Segment, on id: UInt64, from peer: NodeID)
    {
        guard let link = outbound[peer], link.id == id else { return }
        link.isOpen = true
        do throws(DecodeError) {
            for message in try link.stream.receive(segment, at: context.clock.now) {
                var reader = ByteReader(message)
                let (number, result) = try (reader.varint(), BatchResult(from: &reader))
                link.pending.removeValue(forKey: number)?(result)
            }
        } catch {
            fail(peer)
        }
    }

    private func fail(_ peer: NodeID) {
        guard let link = outbound.removeValue(forKey: peer) else { return }
        for completion in link.pending.values { completion(link.isOpen ? .unknown : .rejected) }
    }

    private func send(_ message: CacheNote.LinkMessage, on id: UInt64, to peer: NodeID) {
        context.shard.send(CacheNote.link(id, message).encoded, to: peer)
    }
}
