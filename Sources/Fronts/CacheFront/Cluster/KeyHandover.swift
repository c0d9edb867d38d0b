internal import MartletCacheStore
internal import MartletController
internal import MartletModel
internal import MartletNodeRuntime

/// Moves the volatile keys of tenants from their former owner to the next, on the home shard.
///
/// Keys go only to the tenure that directly follows theirs, and only before it has served, so they are
/// never older than another write. A handover that stalls or is overtaken loses the remaining keys.
/// The nodes have agreed on a planned one, and so wait much longer for each other while they are connected.
final class KeyHandover {
    private static let pageBytes = 256 << 10
    private static let bufferedBytesMax = 2 * ReliableStream.windowBytes

    /// A link whose ID is the epoch, and whose state is the tenants that still have keys to send.
    private typealias Transfer = ServiceLink<[TenantID]>

    private let node: CacheNode
    private let isConnected: (NodeID) -> Bool
    private let transfers: LinkTable<[TenantID]>

    /// The latest planned change: its epoch, the nodes that give up partitions, and when they must have begun.
    private var plan: (epoch: UInt64, senders: [NodeID], until: Instant)?

    init(on node: CacheNode, over peers: PeerRPC, isConnected: @escaping (NodeID) -> Bool) {
        self.node = node
        self.isConnected = isConnected
        transfers = LinkTable(.request, over: peers) { signal, key in
            signal.segment.map { CacheMessage.keys(epoch: key.id, $0).encoded }
        }
        transfers.onClose = { [unowned self] transfer, _ in
            for tenant in transfer.state { node.state.withLock { $0.dropKeys(of: tenant) } }
            withholdRelease()
        }
    }

    var isSending: Bool { transfers.all.contains(where: \.key.isOrigin) }

    /// Whether keys of a planned change may be on their way between any two nodes.
    func isPlanUnderWay(at now: Instant) -> Bool {
        guard let plan, now < plan.until else { return false }
        return plan.senders.contains { sender in
            isConnected(sender)
                && node.state.read { $0.leases.releasedEpoch(of: sender) < plan.epoch }
        }
    }

    /// Holds back the tenures that a planned change has begun, until their former owners release them.
    func expectKeys(from senders: [NodeID], in epoch: UInt64, at now: Instant) {
        let until: Instant = now + PartitionLeases.patienceNanoseconds
        plan = (epoch, senders, until)
        node.state.withLock { state in
            for sender in senders where sender != state.leases.node {
                _ = state.leases.awaitKeys(from: sender, in: epoch, until: until)
            }
        }
    }

    /// Sends or drops the keys of the tenants whose tenures differ; no node has one in an empty ownership.
    func follow(from former: CacheOwnership, to latest: CacheOwnership) {
        let (own, tenants) = node.state.withLock { ($0.leases.node, $0.store.tenants) }
        for tenant in tenants {
            let (old, new) = (former.owner(of: tenant), latest.owner(of: tenant))
            guard old != new else { continue }
            for transfer in transfers.all { transfer.state.removeAll { $0 == tenant } }
            if old?.node == own, let new, new.node != own, new.since == former.epoch + 1 {
                let known = transfer(with: new.node, in: new.since)
                (known ?? transfers.open(to: new.node, id: new.since, [])).state.append(tenant)
            } else {
                node.state.withLock { $0.dropKeys(of: tenant) }
            }
        }
        withholdRelease()
    }

    /// A node that asks for a release knows of its new tenures, and so accepts their keys.
    func noteWaiting(_ peer: NodeID) {
        for transfer in transfers.all where transfer.key.peer == peer && transfer.phase == .opening
        {
            transfers.receive(.accept(), on: transfer.key)
        }
    }

    func receive(_ segment: ReliableStream.Segment, in epoch: UInt64, from peer: NodeID) {
        let now = node.now()
        let until: Instant = now.instant + stallLimit(with: peer, in: epoch)
        let isAwaited =
            !segment.payload.isEmpty
            && node.state.withLock { $0.leases.awaitKeys(from: peer, in: epoch, until: until) }
        let key =
            transfer(with: peer, in: epoch)?.key ?? LinkKey(peer: peer, id: epoch, isOrigin: false)
        if isAwaited { transfers.receive(.open, on: key, accepting: { [] }) }
        transfers.receive(
            .segment(segment),
            on: key,
            deliver: { pages, transfer in
                for page in pages {
                    let keys = try KeyPage(decoding: page)
                    node.state.withLock { $0.restore(keys, in: epoch, at: now) }
                }
                send(transfer)
            }
        )
    }

    func tick(at now: Instant) {
        for sender in plan?.senders ?? [] where !isConnected(sender) {
            let deadline: Instant = now + PartitionLeases.handoverNanoseconds
            node.state.withLock { $0.leases.stopAwaitingKeys(from: sender, by: deadline) }
        }
        transfers.tick { transfer in
            send(transfer)
            let isDone: Bool =
                transfer.key.isOrigin
                ? transfer.state.isEmpty && transfer.bufferedBytes == 0
                : !node.state.read { $0.leases.isAcquiring }
            let limit: UInt64 = stallLimit(with: transfer.key.peer, in: transfer.key.id)
            guard isDone || transfer.hasStalled(for: limit) else { return true }
            transfer.sendHeartbeat()
            transfer.flush()
            return false
        }
    }

    private func stallLimit(with peer: NodeID, in epoch: UInt64) -> UInt64 {
        plan?.epoch == epoch && isConnected(peer)
            ? PartitionLeases.patienceNanoseconds : PartitionLeases.handoverNanoseconds
    }

    private func transfer(with peer: NodeID, in epoch: UInt64) -> Transfer? {
        transfers.all.first { $0.key.peer == peer && $0.key.id == epoch }
    }

    private func send(_ transfer: Transfer) {
        while let tenant = transfer.state.last,
            transfer.bufferedBytes < Self.bufferedBytesMax
        {
            let now = node.now()
            let page = node.state.withLock {
                $0.takeKeys(of: tenant, byteCount: Self.pageBytes, at: now)
            }
            guard let page else { return }
            if page.isLast { transfer.state.removeLast() }
            guard !page.keys.isEmpty else { continue }
            transfer.send(page.encoded)
        }
    }

    private func withholdRelease() {
        let epoch = transfers.all.filter(\.key.isOrigin).map(\.key.id).min()
        node.state.withLock { $0.leases.unsentEpoch = epoch }
    }
}
