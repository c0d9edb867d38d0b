internal import MartletCacheStore
internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
internal import MartletModel
internal import MartletSessions

/// Runs a node's part in assigning the partitions, on its home shard (ADR 52).
///
/// It joins and leaves the cache, renews the node's lease and releases the partitions that it has lost.
/// On the control group's leader it also removes the members that are silent or cannot renew their leases.
final class OwnershipKeeper {
    private static let renewalNanoseconds: UInt64 = 250_000_000
    private static let proposalNanoseconds: UInt64 = 250_000_000

    /// How long a member stays after it has missed an election timeout's heartbeats.
    private static let silenceNanoseconds: UInt64 = 500_000_000

    /// How many renewals a member without a lease attempts before it asks to be removed.
    private static let renewalsWithoutLeaseMax = 4
    private static let internalUseNanoseconds: UInt64 = 60_000_000_000

    private let shard: Shard
    private let peers: PeerRPC
    private let node: CacheNode
    private var followedVersion: UInt64?
    private var tenancyVersion: UInt64 = 0
    private var ownership = CacheOwnership()
    private var announcedEpoch: UInt64 = 0
    private var nextRenewal = Instant.zero
    private var nextProposal = Instant.zero
    private var usedUntil = Instant.zero
    private var silentSince: [NodeID: Instant] = [:]
    private var renewalsWithoutLease = 0

    /// The members that have flushed their delayed writes, so that this node can join.
    private var flushedMembers: Set<NodeID> = []

    /// Since when this node has led the control group without a stall; nil if it does not lead.
    private var leadingSince: Instant?
    private var lastTick = Instant.zero

    /// An epoch with departed nodes, and when their leases will have expired.
    private var settlement: (epoch: UInt64, due: Instant)?

    init(_ context: FrontContext, node: CacheNode) {
        shard = context.shard
        peers = context.peers
        self.node = node
    }

    private var isMember: Bool { ownership.members.contains(shard.node) }

    /// Keeps a lease for a while on a node that holds no partitions.
    func noteUse() { usedUntil = node.now().instant + Self.internalUseNanoseconds }

    func tick() {
        guard node.settings.holdsPartitions || ownership.epoch > 0 else { return }
        let moment = node.now()
        let now = moment.instant
        if node.settings.holdsPartitions || isMember || now < usedUntil { renew(at: moment) }
        let (awaited, hasLease) = node.state.withLock { state in
            state.leases.advance(to: now)
            state.store.maintain(now: moment.milliseconds)
            return (state.leases.awaitedNodes, state.hasLease(at: moment))
        }
        if hasLease { renewalsWithoutLease = 0 } else { flushedMembers = [] }
        if hasStalled(at: now) { leadingSince = nil }
        lastTick = now
        leadingSince = shard.servingTerm(.control) == nil ? nil : leadingSince ?? now
        for other in awaited { peers.send(CacheMessage.releaseWanted, to: other) }
        announceNewRelease()
        let changes =
            (hasLease ? ownChanges() : []) + supervise(at: now)
        guard !changes.isEmpty, now >= nextProposal else { return }
        nextProposal = now + Self.proposalNanoseconds
        for change in changes { shard.propose(.cacheChanged(change)) }
    }

    /// Ends and begins tenures as the metadata says; it does not call the shard, which may be in a step.
    func followMetadata() {
        guard followedVersion != shard.metadataVersion, let image = shard.metadata else { return }
        followedVersion = shard.metadataVersion
        if tenancyVersion != image.tenancy.version {
            tenancyVersion = image.tenancy.version
            node.retainTenants(in: image.tenancy)
        }
        guard image.cache != ownership else { return }
        let (latest, now, wasMember) = (image.cache, node.now().instant, isMember)
        let skipsEpochs = latest.epoch > ownership.epoch + 1
        (ownership, flushedMembers) = (latest, [])
        // A node that was away may have missed a change of the rules.
        if isMember, !wasMember || skipsEpochs { node.suspendRules() }
        let lost = node.state.withLock { state in
            state.earlyFlush.release()
            let lost = state.leases.follow(latest, at: now)
            for partition in lost {
                state.counters.moved += UInt64(state.store.drop(partition: partition))
                state.lostWrites.noteTenureEnded(of: partition)
            }
            return lost
        }
        guard !lost.isEmpty else { return }
        Runtime.task { [node, backings = node.backings] in
            await Backing.drain(backings)
            node.state.withLock { $0.leases.finishHandovers(of: lost, lostIn: latest.epoch) }
        }
    }

    /// Handles a peer's message, unless it belongs to a link.
    func receive(_ message: CacheMessage, from peer: NodeID) {
        switch message {
        case .releaseWanted: announceRelease(to: peer)
        case .released(let epoch): noteRelease(upTo: epoch, by: peer)
        case .leaseLost: noteLostLease(of: peer)
        case .flushWanted:
            guard !ownership.members.contains(peer), node.flushEarly() else { return }
            peers.send(CacheMessage.flushed, to: peer)
        case .flushed: flushedMembers.insert(peer)
        case .link: return
        }
    }

    private func announceRelease(to other: NodeID) {
        let epoch = node.state.read { $0.leases.releasedEpoch }
        peers.send(CacheMessage.released(epoch: epoch), to: other)
    }

    private func noteRelease(upTo epoch: UInt64, by other: NodeID) {
        let now = node.now().instant
        node.state.withLock { $0.leases.noteRelease(upTo: epoch, by: other, at: now) }
    }

    /// Removes a member that still sends heartbeats but cannot serve, as when its peer port is blocked.
    ///
    /// A leader that is new or has stalled waits, because all members lose their leases while none responds.
    private func noteLostLease(of other: NodeID) {
        let now = node.now().instant
        guard let leadingSince, ownership.members.contains(other), !hasStalled(at: now),
            now >= leadingSince + PartitionLeases.leaseNanoseconds
        else { return }
        shard.propose(.cacheChanged(.left(other)))
    }

    /// Whether a whole lease has passed since the last tick.
    private func hasStalled(at now: Instant) -> Bool {
        now >= lastTick + PartitionLeases.leaseNanoseconds
    }

    private func announceNewRelease() {
        let epoch = node.state.read { $0.leases.releasedEpoch }
        guard epoch > announcedEpoch else { return }
        announcedEpoch = epoch
        for other in ownership.members where other != shard.node { announceRelease(to: other) }
    }

    /// Reads overlap, so that one which went to a dead leader delays nothing.
    private func renew(at now: Moment) {
        guard now.instant >= nextRenewal else { return }
        nextRenewal = now.instant + Self.renewalNanoseconds
        if isMember || node.settings.holdsPartitions,
            renewalsWithoutLease >= Self.renewalsWithoutLeaseMax
        {
            // A node that receives nothing knows neither the leader nor whether it has joined.
            for peer in shard.controlPlane.cluster.peers {
                peers.send(CacheMessage.leaseLost, to: peer)
            }
        }
        renewalsWithoutLease += 1
        shard.controlPlane.requests.readControl { [weak self] outcome in
            guard outcome == .readable, let self else { return }
            followMetadata()
            node.state.withLock { $0.renewLease(readStartedAt: now) }
        }
    }

    private func ownChanges() -> [CacheChange] {
        let cluster = shard.controlPlane.cluster
        let removal = cluster.image.leavingMembers.first { $0.id == shard.node }
        let wantsPartitions =
            node.settings.holdsPartitions && removal == nil
            && node.state.read { $0.stage != .leaving }
        guard wantsPartitions != isMember, cluster.image.member(shard.node) != nil else {
            return []
        }
        if isMember {
            if let removal, !hasFlushed(for: removal) { return [] }
            return [.left(shard.node)]
        }
        return askMembersToFlush() ? [.joined(shard.node)] : []
    }

    /// Only a forced removal gives up the writes that cannot be flushed.
    private func hasFlushed(for removal: LeavingMember) -> Bool {
        node.flushEarly() && (removal.isForced || node.unflushedCount == 0)
    }

    /// Returns whether all members that are not silent have flushed.
    private func askMembersToFlush() -> Bool {
        let heard = ownership.members.filter { !shard.controlPlane.monitor.isSilent($0) }
        for member in heard { peers.send(CacheMessage.flushWanted, to: member) }
        return flushedMembers.isSuperset(of: heard)
    }

    /// Every node keeps the timers, so that a new leader can act at once.
    private func supervise(at now: Instant) -> [CacheChange] {
        var changes: [CacheChange] = []
        let absent = ownership.members.filter {
            $0 != shard.node
                && (shard.controlPlane.monitor.isSilent($0)
                    || shard.controlPlane.cluster.image.member($0) == nil)
        }
        silentSince = Dictionary(absent.map { ($0, silentSince[$0] ?? now) }) { first, _ in first }
        for member in absent where now >= (silentSince[member] ?? now) + Self.silenceNanoseconds {
            changes.append(.left(member))
        }
        if let latest = ownership.departed.last?.since {
            if settlement?.epoch != latest {
                settlement = (latest, now + PartitionLeases.takeoverNanoseconds)
            }
            if let settlement, now >= settlement.due { changes.append(.settled(epoch: latest)) }
        }
        guard !changes.isEmpty, shard.servingTerm(.control) != nil, hearsMajority else { return [] }
        return changes
    }

    /// Whether a majority of the control group's voters is not silent.
    ///
    /// A removal that is proposed without one would commit only when the silent node is back.
    private var hearsMajority: Bool {
        let voters = shard.controlPlane.cluster.image.controlVoters
        let heard = voters.filter { $0 == shard.node || !shard.controlPlane.monitor.isSilent($0) }
        return heard.count > voters.count / 2
    }
}
