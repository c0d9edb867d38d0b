internal import MartletCacheStore
internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

/// Runs a node's part in assigning the partitions, on its home shard (docs/design/cache.md).
///
/// It joins and leaves the cache, renews the node's lease and hands over the partitions that it has lost.
/// On the control group's leader it also removes the members that are silent or cannot renew their leases.
final class OwnershipKeeper {
    private static let renewalNanoseconds: UInt64 = 250_000_000
    private static let proposalNanoseconds: UInt64 = 250_000_000

    /// How long a member stays after it has missed an election timeout's heartbeats.
    private static let silenceNanoseconds: UInt64 = 1_000_000_000

    /// How many renewals a member without a lease attempts before it asks to be removed.
    private static let renewalsWithoutLeaseMax = 4
    private static let internalUseNanoseconds: UInt64 = 60_000_000_000

    /// How long a removal waits for the node to send its keys.
    private static let sendingNanosecondsMax: UInt64 = 300_000_000_000

    private let shard: Shard
    private let peers: PeerRPC
    private let node: CacheNode
    private let handover: KeyHandover

    /// True of this node and of a slow or paused one, but not of one that has ended.
    private let isConnected: (NodeID) -> Bool
    private var followedVersion: UInt64?
    private var tenancyVersion: UInt64 = 0
    private var ownership = CacheOwnership()

    /// Whether a node that runs 0.2.0 may serve, whose keys are spread over all partitions.
    private var abstains = false

    /// The nodes whose last notice was not that of 0.2.0.
    private var upgradedPeers: Set<NodeID> = []
    private var announcedEpoch: UInt64 = 0
    private var nextRenewal = Instant.zero
    private var nextProposal = Instant.zero
    private var usedUntil = Instant.zero
    private var silentSince: [NodeID: Instant] = [:]
    private var renewalsWithoutLease = 0

    /// The members that are ready for this node to join or leave, and since when it has wanted to leave.
    private var readyMembers: Set<NodeID> = []
    private var leavingSince: Instant?
    private var isProposing = false

    /// The nodes that have asked to join or leave in this epoch.
    private var askers: Set<NodeID> = []

    /// On the first member: the one node that may join or leave now, so that no handover overtakes another.
    private var turn: (node: NodeID, until: Instant)?

    /// Since when this node has led the control group without a stall or a lost lease; nil if it does not lead.
    private var leadingSince: Instant?
    private var lastTick = Instant.zero

    /// An epoch with departed nodes, and when their leases will have expired.
    private var settlement: (epoch: UInt64, due: Instant)?

    init(_ context: FrontContext, node: CacheNode) {
        shard = context.shard
        peers = context.peers
        self.node = node
        isConnected = { [own = context.shard.node, host = context.host] in
            $0 == own || host.isConnected(to: $0)
        }
        handover = KeyHandover(on: node, over: peers, isConnected: isConnected)
    }

    private var isMember: Bool { ownership.members.contains(shard.node) }

    /// Keeps a lease for a while on a node that holds no partitions.
    func noteUse() { usedUntil = node.now().instant + Self.internalUseNanoseconds }

    func tick() {
        guard node.settings.holdsPartitions || ownership.epoch > 0 else { return }
        let moment = node.now()
        let now = moment.instant
        if node.settings.holdsPartitions || isMember || now < usedUntil { renew(at: moment) }
        handover.tick(at: now)
        let isSending: Bool = handover.isSending
        let awaitsTurn: Bool = leavingSince != nil && !isProposing
        let reachesHeirs: Bool =
            isSending
            || isMajority(where: isConnected)
                && ownership.members.contains { $0 != shard.node && isConnected($0) }
        let isInDoubt: Bool = mayMissRollback
        let (awaited, hasLease) = node.state.withLock { state in
            if isInDoubt { state.leases.endLease() }
            state.reachesHeirs = reachesHeirs
            if state.leavingAt != nil, isSending || awaitsTurn && state.hasLease(at: moment) {
                state.leavingAt = now
            }
            state.leases.advance(to: now)
            state.store.maintain(now: moment.milliseconds)
            return (state.leases.awaitedNodes, state.hasLease(at: moment))
        }
        if hasLease || isInDoubt { renewalsWithoutLease = 0 }
        if !hasLease { readyMembers = [] }
        if hasStalled(at: now) { leadingSince = nil }
        lastTick = now
        leadingSince = shard.servingTerm(.control) == nil ? nil : leadingSince ?? now
        for other in awaited { send(.releaseWanted, to: other) }
        announceNewRelease()
        let own = hasLease ? ownChanges(at: now) : []
        isProposing = !own.isEmpty
        let changes = own + supervise(at: now)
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
        let latest = image.cache
        let hasOldMembers = latest.members.contains(where: isOld)
        let mustAbstain = hasOldMembers || latest.departed.map(\.node).contains(where: isOld)
        node.state.withLock { $0.hasOldMembers = hasOldMembers }
        guard latest != ownership || mustAbstain != abstains else { return }
        let (former, now, wasMember) = (
            abstains ? CacheOwnership() : ownership, node.now().instant, isMember
        )
        let (isNewEpoch, skipsEpochs) = (
            latest.epoch > ownership.epoch, latest.epoch > ownership.epoch + 1
        )
        let (senders, nextEpoch) = (plannedSenders(before: latest), ownership.epoch + 1)
        (ownership, abstains) = (latest, mustAbstain)
        if isNewEpoch { (readyMembers, askers, turn) = ([], [], nil) }
        // A node that was away may have missed a change of the rules.
        if isMember, !wasMember || skipsEpochs { node.suspendRules() }
        let lost = node.state.withLock { state in
            if isNewEpoch { state.earlyFlush.release() }
            // Until the handover has seen the change, a stopping node must not seem to have sent everything.
            state.leases.unsentEpoch = state.leases.unsentEpoch ?? nextEpoch
            let lost = state.leases.follow(latest, abstains: mustAbstain, at: now)
            for partition in lost { state.lostWrites.noteTenureEnded(of: partition) }
            return lost
        }
        if !senders.isEmpty { handover.expectKeys(from: senders, in: nextEpoch, at: now) }
        handover.follow(from: former, to: abstains ? CacheOwnership() : latest)
        readRules(ofTenantsGainedSince: former, in: image)
        guard !lost.isEmpty else { return }
        Runtime.task { [node, backings = node.backings] in
            await Backing.drain(backings.filter { lost.contains($0.tenant.cachePartition) })
            node.state.withLock { $0.leases.finishHandovers(of: lost, lostIn: latest.epoch) }
        }
    }

    /// The nodes that give up partitions, if a node has joined or left after asking for it.
    private func plannedSenders(before latest: CacheOwnership) -> [NodeID] {
        ownership.members.filter { member in
            latest.members.contains(member)
                ? askers.contains { latest.members.contains($0) && !ownership.members.contains($0) }
                : askers.contains(member)
        }
    }

    /// The former owner may have served under newer rules, and backed keys must expire even without clients.
    private func readRules(ofTenantsGainedSince former: CacheOwnership, in image: MetadataImage) {
        for tenant in image.tenancy.tenants {
            guard let owner = ownership.owner(of: tenant.id), owner.node == shard.node,
                owner != former.owner(of: tenant.id),
                image.keyspace(named: tenant.qualify(SystemKeyspaceName.cache.rawValue)) != nil
            else { continue }
            node.suspendRules(of: tenant.id)
            node.refreshRules(of: tenant.id)
        }
    }

    /// Handles a peer's message, unless it belongs to a link.
    func receive(_ message: CacheMessage, from peer: NodeID) {
        if case .keys(let epoch, let segment) = message {
            handover.receive(segment, in: epoch, from: peer)
        }
        guard case .notice(let notice, let senderEpoch) = message else { return }
        // A node that was rolled back asks before it joins or serves, and gets its answer only after this.
        if senderEpoch == nil
            ? upgradedPeers.remove(peer) != nil : upgradedPeers.insert(peer).inserted
        {
            followedVersion = nil
            followMetadata()
        }
        switch notice {
        case .releaseWanted:
            handover.noteWaiting(peer)
            announceRelease(to: peer)
        case .released(let epoch): noteRelease(upTo: epoch, by: peer)
        case .leaseLost: noteLostLease(of: peer)
        case .flushWanted:
            if senderEpoch == ownership.epoch { askers.insert(peer) }
            if senderEpoch ?? ownership.epoch == ownership.epoch, isReady(for: peer) {
                send(.flushed, to: peer)
            }
        case .flushed: if senderEpoch == ownership.epoch { readyMembers.insert(peer) }
        }
    }

    private func send(_ notice: CacheMessage.Notice, to peer: NodeID) {
        peers.send(CacheMessage.notice(notice, senderEpoch: ownership.epoch), to: peer)
    }

    /// Whether a node may run 0.2.0; the metadata cannot tell while the feature level is held.
    private func isOld(_ id: NodeID) -> Bool {
        id != shard.node && !upgradedPeers.contains(id)
            && shard.metadata?.node(id)?.level ?? .newest < .safeDefaults
    }

    /// Whether a member could have restarted as 0.2.0 without this node hearing of it.
    ///
    /// It would serve its share of every tenant after the takeover time, which is longer than it takes to fall silent.
    private var mayMissRollback: Bool {
        isMember && !abstains
            && ownership.members.contains { id in
                id != shard.node && shard.controlPlane.monitor.isSilent(id)
                    && shard.metadata?.node(id)?.level ?? .newest < .safeDefaults
            }
    }

    private func announceRelease(to other: NodeID) {
        let epoch = node.state.read { $0.leases.releasedEpoch }
        send(.released(epoch: epoch), to: other)
    }

    private func noteRelease(upTo epoch: UInt64, by other: NodeID) {
        let now = node.now().instant
        node.state.withLock { $0.leases.noteRelease(upTo: epoch, by: other, at: now) }
    }

    /// Removes a member that still sends heartbeats but cannot serve, as when its peer port is blocked.
    ///
    /// A leader that is new or has stalled waits, because all members lose their leases while none responds.
    /// It removes one at a time, so that each can hand over its keys.
    private func noteLostLease(of other: NodeID) {
        let now = node.now().instant
        guard let leadingSince, ownership.members.contains(other), !hasStalled(at: now),
            now >= leadingSince + PartitionLeases.leaseNanoseconds, !isSpared(other, at: now),
            ownership.departed.isEmpty
        else { return }
        self.leadingSince = now
        shard.propose(.cacheChanged(.left(other)))
    }

    /// Whether a slow member stays for now, because its removal would overtake a planned handover.
    private func isSpared(_ member: NodeID, at now: Instant) -> Bool {
        isConnected(member) && handover.isPlanUnderWay(at: now)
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
                send(.leaseLost, to: peer)
            }
        }
        // The answer tells a node's version.
        for peer in shard.controlPlane.cluster.peers where isOld(peer) {
            send(.releaseWanted, to: peer)
        }
        renewalsWithoutLease += 1
        shard.controlPlane.requests.readControl { [weak self] outcome in
            guard outcome == .readable, let self else { return }
            followMetadata()
            if !mayMissRollback { node.state.withLock { $0.renewLease(readStartedAt: now) } }
        }
    }

    private func ownChanges(at now: Instant) -> [CacheChange] {
        let image = shard.controlPlane.cluster.image
        let removal = image.leavingMembers.first { $0.id == shard.node }
        let (isStopping, hasOldMembers) = node.state.read {
            ($0.leavingAt != nil, $0.hasOldMembers)
        }
        let wantsPartitions =
            node.settings.holdsPartitions && removal == nil && !isStopping && !hasOldMembers
        leavingSince = isMember && !wantsPartitions ? leavingSince ?? now : nil
        guard wantsPartitions != isMember, image.member(shard.node) != nil else { return [] }
        guard let leavingSince else {
            return !handover.isSending && askMembers() ? [.joined(shard.node)] : []
        }
        // Only a forced removal gives up the writes that cannot be flushed.
        if let removal, !(node.flushEarly() && (removal.isForced || node.unflushedCount == 0)) {
            return []
        }
        // Leaving out of turn overtakes only the handovers to this node.
        let isOverdue: Bool =
            now >= leavingSince + PartitionLeases.patienceNanoseconds
            && !node.state.read { $0.leases.isAcquiring }
        return hasOldMembers || askMembers() || isOverdue ? [.left(shard.node)] : []
    }

    /// Returns whether all members are ready for this node to join or leave; a silent one returns or is removed.
    private func askMembers() -> Bool {
        askers.insert(shard.node)
        for member in ownership.members {
            if member != shard.node {
                send(.flushWanted, to: member)
            } else if isReady(for: member) {
                readyMembers.insert(member)
            }
        }
        return readyMembers.isSuperset(of: ownership.members)
    }

    /// A node that leaves may take a keyspace's majority with it, so all members flush for that too.
    private func isReady(for other: NodeID) -> Bool {
        let now = node.now().instant
        if ownership.members.first == shard.node {
            if let turn, turn.node != other, now < turn.until, isConnected(turn.node) {
                return false
            }
            turn = (other, now + PartitionLeases.patienceNanoseconds)
        }
        return node.flushEarly() && !handover.isSending
            && !node.state.read { $0.leases.isAcquiring }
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
            if !isSpared(member, at: now) { changes.append(.left(member)) }
        }
        if let latest = ownership.departed.last?.since {
            if settlement?.epoch != latest {
                settlement = (latest, now + PartitionLeases.takeoverNanoseconds)
            }
            if let settlement, now >= settlement.due,
                !awaitsDeparted(since: settlement.due, at: now)
            {
                changes.append(.settled(epoch: latest))
            }
        }
        guard !changes.isEmpty, shard.servingTerm(.control) != nil, hearsMajority else { return [] }
        return changes
    }

    /// Whether a node that has left is still sending keys, which the end of its removal would cut short.
    private func awaitsDeparted(since due: Instant, at now: Instant) -> Bool {
        guard shard.servingTerm(.control) != nil, now < due + Self.sendingNanosecondsMax else {
            return false
        }
        let leaving = shard.controlPlane.cluster.image.leavingMembers.map(\.id)
        let senders = ownership.departed.filter { former in
            leaving.contains(former.node)
                && (former.node == shard.node || !shard.controlPlane.monitor.isSilent(former.node)
                    || isSpared(former.node, at: now))
                && node.state.read { $0.leases.releasedEpoch(of: former.node) < former.since }
        }
        for sender in senders where sender.node != shard.node {
            send(.releaseWanted, to: sender.node)
        }
        return !senders.isEmpty
    }

    /// Whether a majority of the control group's voters is not silent.
    ///
    /// A removal that is proposed without one would commit only when the silent node is back.
    private var hearsMajority: Bool {
        isMajority { $0 == shard.node || !shard.controlPlane.monitor.isSilent($0) }
    }

    private func isMajority(where isCounted: (NodeID) -> Bool) -> Bool {
        let voters = shard.controlPlane.cluster.image.controlVoters
        return voters.count(where: isCounted) > voters.count / 2
    }
}
