internal import MartletController
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

/// Sends one shard's forwarding notes.
struct NoteSender {
    let context: ShardContext
    let peers: PeerRPC

    func send(_ body: ForwardingMessage.Body, id: UInt64, about group: GroupID, to node: NodeID) {
        peers.send(ForwardingMessage(group: group, id: id, body: body), to: node)
    }

    /// Answers a note of `node`.
    func reply(_ body: ForwardingMessage.Body, to note: ForwardingMessage, of node: NodeID) {
        send(body, id: note.id, about: note.group, to: node)
    }

    /// Makes the table for one end of the links, each of which joins an origin to a replica of a keyspace.
    func makeLinks<State>() -> LinkTable<State> {
        let links = LinkTable<State>(.token, over: peers) { [context] in
            context.now
        } encode: { [context] signal, key in
            let (group, isOrigin) = (GroupID(key.channel), key.isOrigin)
            return ForwardingMessage(
                group: group,
                id: key.id,
                body: .link(signal, isFromOrigin: isOrigin),
                holderState: isOrigin || signal.segment == nil
                    ? nil : context.holderState(of: group)
            ).encoded
        }
        links.handshakeNanoseconds = context.settings.connectTimeoutNanoseconds
        links.linksMax = Limits.inboundLinksMax
        return links
    }
}

extension PeerStream {
    /// The keyspace of a forwarding link.
    var group: GroupID { GroupID(key.channel) }

    /// Whether a forwarding link has stalled for too long; less is allowed if the peer is known to be away.
    func hasTimedOut(in context: ShardContext) -> Bool {
        hasStalled(
            for: context.settings.forwardingTimeoutNanoseconds,
            isPeerAway: context.shard.isDown(key.peer) || !context.isConnected(to: key.peer)
        )
    }
}

/// Counts a link's unacknowledged messages against a node-wide budget.
struct LinkCharge {
    let budget: SharedBudget
    let holder: BudgetHolder
    let unread = UnreadBytes()

    /// It must be called after the link has sent, received or closed.
    func settle(_ link: PeerStream) {
        let change = link.bufferedBytes - unread.count
        budget.add(change, for: holder)
        unread.add(change)
    }
}
