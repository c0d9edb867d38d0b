internal import MartletBytes
internal import MartletGroups
internal import MartletModel
internal import MartletSessions

/// The links from this shard to the holders of its keyspaces: holder selection, failover and expiry.
///
/// A keyspace has at most one current link, which takes new calls. A link whose holder is no longer the
/// right choice is retired: it keeps its calls and closes after the last one.
final class OutboundLinks {
    /// The origin's end of a link, from its first `connect` on.
    final class Link {
        /// The calls that were sent on the link and have not ended.
        var callCount = 0

        fileprivate let id: UInt64
        fileprivate let group: GroupID
        let holder: NodeID
        fileprivate let createdAt: Instant

        /// Nil until the holder has accepted.
        fileprivate var transport: ForwardingLink?

        /// The best rank that the holder has had; the link is retired when it gets worse.
        fileprivate var rank: KeyspaceLocator.Rank

        /// The holders that have failed just before this one was tried.
        fileprivate var failedHolders: [NodeID]
        fileprivate var usedAt: Instant
        fileprivate var leaderlessSince: Instant?

        /// Since when this node has known a leader while the holder has reported none.
        fileprivate var cutOffSince: Instant?

        /// The last leader's term when the holder was chosen, or when it last had a leader.
        fileprivate var term = Term.zero

        fileprivate init(
            id: UInt64,
            group: GroupID,
            holder: NodeID,
            rank: KeyspaceLocator.Rank,
            failedHolders: [NodeID],
            createdAt: Instant,
            usedAt: Instant
        ) {
            self.id = id
            self.group = group
            self.holder = holder
            self.rank = rank
            self.failedHolders = failedHolders
            self.createdAt = createdAt
            self.usedAt = usedAt
        }

        var seemsCutOff: Bool { cutOffSince != nil }
        var bufferedBytes: Int { transport?.bufferedBytes ?? 0 }
        var throttle: LinkThrottle? { transport?.throttle }

        func send(_ content: ForwardedRequest.Content, of call: Call) {
            transport?.send(ForwardedRequest(call: call.id.number, content: content).encoded)
        }
    }

    /// The group has a new current link.
    var onConnect: (GroupID) -> Void = { _ in }
    var onResponse: (ForwardedResponse, Link) -> Void = { _, _ in }

    /// The link was closed with calls on it, whose outcome is unknown.
    var onFailure: (Link) -> Void = { _ in }

    private let context: ShardContext
    private let sender: NoteSender
    private let locator: KeyspaceLocator
    private var byID: [UInt64: Link] = [:]
    private var current: [GroupID: Link] = [:]

    /// All links in order of creation; closed ones stay until the next tick.
    private var ordered: [Link] = []

    /// Keyspaces whose holders have all failed; they are tried again after the next tick.
    private var exhausted: Set<GroupID> = []

    init(_ sender: NoteSender) {
        self.sender = sender
        context = sender.context
        locator = KeyspaceLocator(context)
    }

    var count: Int { byID.count }

    /// The link for a new call; if there is none yet, it starts to connect and returns nil.
    func link(to group: GroupID) -> Link? {
        guard let link = current[group] else {
            connect(to: group, avoiding: [], usedAt: context.now)
            return nil
        }
        link.usedAt = context.now
        guard link.transport != nil else { return nil }
        // A write that is sent to a holder that has just died would have an unknown outcome.
        return retireIfOutranked(link) ? nil : link
    }

    /// Handles a holder's note about a link.
    func receive(_ note: ForwardingMessage, from node: NodeID) {
        let link = byID[note.id].flatMap { $0.holder == node && $0.group == note.group ? $0 : nil }
        switch note.body {
        case .accept(let token):
            guard let link else { return sender.reply(.close(token: token), to: note, of: node) }
            if link.transport == nil { establish(link, note, token: token) }
        case .refuse: if let link, link.transport == nil { fail(link) }
        case .reset(let token): if let link, link.transport?.token == token { fail(link) }
        case .response(let token, let state, let segment):
            if let link, link.transport?.token == token { return receive(segment, state, on: link) }
            // A heartbeat may overtake the `accept` of a link that is still connecting.
            guard link == nil || link?.transport != nil else { return }
            sender.reply(.close(token: token), to: note, of: node)
        case .connect, .request, .close, .query, .report, .released: return
        }
    }

    /// Stops sending new calls on the link, and connects to another holder.
    func retire(_ link: Link) {
        guard current[link.group] === link else { return }
        current[link.group] = nil
        // Those that failed for lack of a leader may have elected one since.
        let failed = hasMissedElection(link) ? [] : link.failedHolders
        connect(to: link.group, avoiding: failed + [link.holder], usedAt: link.usedAt)
    }

    /// Sends new calls to `leader`, which must be an established holder, even if it has failed before.
    func prefer(_ leader: NodeID, for group: GroupID) {
        guard current[group]?.holder != leader else { return }
        exhausted.remove(group)
        connect(to: group, avoiding: [], usedAt: context.now)
    }

    /// Whether the link's holder has fallen silent or disconnected since it was chosen.
    func hasLostHolder(_ link: Link) -> Bool {
        link.rank != .unreachable && locator.rank(of: link.holder, for: link.group) == .unreachable
    }

    /// Whether another node has won an election of which the link's holder reports nothing.
    func hasMissedElection(_ link: Link) -> Bool {
        guard link.leaderlessSince != nil, let leader = context.shard.leader(of: link.group) else {
            return false
        }
        return leader.node != link.holder && leader.term > link.term
    }

    func tick() {
        exhausted.removeAll()
        guard !ordered.isEmpty else { return }
        ordered.removeAll { byID[$0.id] == nil }
        for link in ordered where byID[link.id] != nil { tick(link) }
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
        let link = Link(
            id: sender.makeID(),
            group: group,
            holder: holder,
            rank: locator.rank(of: holder, for: group),
            failedHolders: failed,
            createdAt: context.now,
            usedAt: usedAt
        )
        link.term = context.shard.lastTerm(of: group)
        byID[link.id] = link
        current[group] = link
        ordered.append(link)
        sender.send(.connect, id: link.id, about: group, to: holder)
    }

    private func establish(_ link: Link, _ note: ForwardingMessage, token: UInt64) {
        link.rank = locator.rank(of: link.holder, for: link.group)
        link.transport = ForwardingLink(
            to: link.holder,
            for: note,
            token: token,
            sender: sender,
            budget: context.budgets.requests
        ) { .request(token: token, $0) }
        onConnect(link.group)
    }

    private func receive(_ segment: ReliableStream.Segment, _ state: HolderState, on link: Link) {
        switch state {
        case .serving: (link.leaderlessSince, link.failedHolders) = (nil, [])
        case .leaderless: link.leaderlessSince = link.leaderlessSince ?? context.now
        case .draining: retire(link)
        }
        do throws(DecodeError) {
            for message in try link.transport?.receive(segment) ?? [] {
                onResponse(try ForwardedResponse(decoding: message), link)
            }
        } catch {
            fail(link)
        }
    }

    private func tick(_ link: Link) {
        let now = context.now
        if link.callCount > 0 {
            link.usedAt = now
        } else if current[link.group] !== link || now >= link.usedAt + Limits.linkIdleNanoseconds {
            return close(link)
        }
        guard let transport = link.transport else {
            let deadline = link.createdAt + context.settings.connectTimeoutNanoseconds
            guard now < deadline else { return fail(link) }
            return sender.send(.connect, id: link.id, about: link.group, to: link.holder)
        }
        if transport.hasTimedOut || isCutOff(link) { return fail(link) }
        if let since = link.leaderlessSince {
            if now >= since + context.settings.leaderlessNanoseconds || hasMissedElection(link) {
                retire(link)
            }
        } else {
            link.term = context.shard.lastTerm(of: link.group)
        }
        transport.flush()
    }

    /// Whether the keyspace goes on without the holder, which would leave its watches behind.
    ///
    /// During a long election this node may still know the former leader, or learn of the next one before
    /// the holder reports it. The disagreement must therefore outlast a leader's announcement.
    private func isCutOff(_ link: Link) -> Bool {
        guard link.leaderlessSince != nil, let leader = context.shard.leader(of: link.group)?.node,
            leader != link.holder
        else {
            link.cutOffSince = nil
            return false
        }
        let since = link.cutOffSince ?? context.now
        link.cutOffSince = since
        return context.now >= since + 3 * context.settings.leaderlessNanoseconds
    }

    private func retireIfOutranked(_ link: Link) -> Bool {
        let rank = locator.rank(of: link.holder, for: link.group)
        guard rank > link.rank else {
            link.rank = rank
            return false
        }
        retire(link)
        return true
    }

    private func fail(_ link: Link) {
        retire(link)
        close(link)
        if link.callCount > 0 { onFailure(link) }
    }

    private func close(_ link: Link) {
        byID[link.id] = nil
        if current[link.group] === link { current[link.group] = nil }
        if let transport = link.transport {
            transport.close(sending: .close(token: transport.token))
        }
    }
}
