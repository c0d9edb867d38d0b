internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

/// The links from this shard to the holders of its keyspaces: holder selection, failover and expiry.
///
/// A keyspace has at most one current link, which takes new calls. A link whose holder is no longer the
/// right choice is retired: it keeps its calls and closes after the last one.
final class OutboundLinks {
    typealias Link = ServiceLink<State>

    /// What the origin keeps for a link.
    struct State {
        /// The calls that were sent on the link and have not ended.
        var callCount = 0
        fileprivate let charge: LinkCharge

        /// The best rank that the holder has had; the link is retired when it gets worse.
        fileprivate var rank: KeyspaceLocator.Rank

        /// The holders that have failed just before this one was tried.
        fileprivate var failedHolders: [NodeID]
        fileprivate var usedAt: Instant

        /// The last leader's term when the holder was chosen, or when it last had a leader.
        fileprivate var term: Term
        fileprivate var leaderlessSince: Instant?

        /// Since when this node has known a leader while the holder has reported none.
        fileprivate var cutOffSince: Instant?
    }

    /// The group has a new current link.
    var onConnect: (GroupID) -> Void = { _ in }
    var onResponse: (ForwardedResponse, Link) -> Void = { _, _ in }

    /// The link was closed with calls on it, whose outcome is unknown.
    var onFailure: (Link) -> Void = { _ in }

    private let context: ShardContext
    private let locator: KeyspaceLocator
    private let table: LinkTable<State>
    private var current: [GroupID: Link] = [:]

    /// Keyspaces whose holders have all failed; they are tried again after the next tick.
    private var exhausted: Set<GroupID> = []

    init(_ sender: NoteSender) {
        context = sender.context
        locator = KeyspaceLocator(context)
        table = sender.makeLinks()
        table.onEstablish = { [unowned self] link in
            link.state.rank = locator.rank(of: link.holder, for: link.group)
            onConnect(link.group)
        }
        table.onClose = { [unowned self] link, _ in
            link.state.charge.settle(link)
            retire(link)
            if link.state.callCount > 0 { onFailure(link) }
        }
    }

    var count: Int { table.count }

    /// The link for a new call; if there is none yet, it starts to connect and returns nil.
    func link(to group: GroupID) -> Link? {
        guard let link = current[group] else {
            connect(to: group, avoiding: [], usedAt: context.now)
            return nil
        }
        link.state.usedAt = context.now
        guard link.phase == .established else { return nil }
        // A write that is sent to a holder that has just died would have an unknown outcome.
        return retireIfOutranked(link) ? nil : link
    }

    /// Handles a holder's signal; a segment comes with the holder's state.
    func receive(_ signal: LinkSignal, on key: LinkKey, from state: HolderState?) {
        table.receive(
            signal,
            on: key,
            deliver: { messages, link in
                switch state {
                case .serving: (link.state.leaderlessSince, link.state.failedHolders) = (nil, [])
                case .leaderless:
                    link.state.leaderlessSince = link.state.leaderlessSince ?? context.now
                case .draining: retire(link)
                case nil: break
                }
                link.state.charge.settle(link)
                context.requestTurn()
                for bytes in messages { onResponse(try ForwardedResponse(decoding: bytes), link) }
            }
        )
    }

    /// Stops sending new calls on the link, and connects to another holder.
    func retire(_ link: Link) {
        guard current[link.group] === link else { return }
        current[link.group] = nil
        // Those that failed for lack of a leader may have elected one since.
        let failed = hasMissedElection(link) ? [] : link.state.failedHolders
        connect(to: link.group, avoiding: failed + [link.holder], usedAt: link.state.usedAt)
    }

    /// Sends new calls to `leader`, which must be an established holder, even if it has failed before.
    func prefer(_ leader: NodeID, for group: GroupID) {
        guard current[group]?.holder != leader else { return }
        exhausted.remove(group)
        connect(to: group, avoiding: [], usedAt: context.now)
    }

    /// Whether the link's holder has fallen silent or disconnected since it was chosen.
    func hasLostHolder(_ link: Link) -> Bool {
        link.state.rank != .unreachable
            && locator.rank(of: link.holder, for: link.group) == .unreachable
    }

    /// Whether another node has won an election of which the link's holder reports nothing.
    func hasMissedElection(_ link: Link) -> Bool {
        guard link.state.leaderlessSince != nil, let leader = context.shard.leader(of: link.group)
        else {
            return false
        }
        return leader.node != link.holder && leader.term > link.state.term
    }

    func tick() {
        exhausted.removeAll()
        table.tick(keeping: review)
    }

    private func connect(to group: GroupID, avoiding failed: [NodeID], usedAt: Instant) {
        guard !exhausted.contains(group) else { return }
        let all = locator.holders(of: group)
        let reachable = all.filter { locator.rank(of: $0, for: group) != .unreachable }
        let candidates = reachable.isEmpty ? all : reachable
        // Waiting for a holder that is down would delay the next attempt with those that are up.
        let holder = candidates.first { !failed.contains($0) && !context.shard.isDown($0) }
        guard let holder else {
            exhausted.insert(group)
            return
        }
        let state = State(
            charge: LinkCharge(budget: context.budgets.requests, holder: context.holder(of: group)),
            rank: locator.rank(of: holder, for: group),
            failedHolders: failed,
            usedAt: usedAt,
            term: context.shard.lastTerm(of: group)
        )
        current[group] = table.open(to: holder, channel: group.number, state)
    }

    /// Returns whether the link stays open.
    private func review(_ link: Link) -> Bool {
        let now = context.now
        if link.state.callCount > 0 {
            link.state.usedAt = now
        } else if current[link.group] !== link {
            return false
        } else if now >= link.state.usedAt + Limits.linkIdleNanoseconds {
            current[link.group] = nil
            return false
        }
        guard link.phase == .established else { return true }
        if link.hasTimedOut(in: context) || isCutOff(link) { return false }
        if let since = link.state.leaderlessSince {
            if now >= since + context.settings.leaderlessNanoseconds || hasMissedElection(link) {
                retire(link)
            }
        } else {
            link.state.term = context.shard.lastTerm(of: link.group)
        }
        return true
    }

    /// Whether the keyspace goes on without the holder, which would leave its watches behind.
    ///
    /// During a long election this node may still know the former leader, or learn of the next one before
    /// the holder reports it. The disagreement must therefore outlast a leader's announcement.
    private func isCutOff(_ link: Link) -> Bool {
        guard link.state.leaderlessSince != nil,
            let leader = context.shard.leader(of: link.group)?.node,
            leader != link.holder
        else {
            link.state.cutOffSince = nil
            return false
        }
        let since = link.state.cutOffSince ?? context.now
        link.state.cutOffSince = since
        return context.now >= since + 3 * context.settings.leaderlessNanoseconds
    }

    private func retireIfOutranked(_ link: Link) -> Bool {
        let rank = locator.rank(of: link.holder, for: link.group)
        guard rank > link.state.rank else {
            link.state.rank = rank
            return false
        }
        retire(link)
        return true
    }
}

extension ServiceLink<OutboundLinks.State> {
    var holder: NodeID { key.peer }
    var seemsCutOff: Bool { state.cutOffSince != nil }

    func send(_ content: ForwardedRequest.Content, of call: Call) {
        send(ForwardedRequest(call: call.id.number, content: content).encoded)
        state.charge.settle(self)
    }
}
