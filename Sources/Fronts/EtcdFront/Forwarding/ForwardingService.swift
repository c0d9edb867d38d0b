internal import MartletBytes
internal import MartletGroups
internal import MartletModel
internal import MartletSessions

/// Connects one shard's forwarding components to peer notes, timers and keyspace moves.
final class ForwardingService {
    let inbound: InboundLinks
    let inspector: KeyspaceInspector

    private let context: ShardContext
    private let dispatcher: CallDispatcher
    private let sender: NoteSender
    private let locator: KeyspaceLocator

    /// The replicas that a move is going to remove and that may still have calls.
    private var departing: [GroupID] = []
    private var seenMetadataVersion: UInt64 = 0

    init(_ dispatcher: CallDispatcher, _ sender: NoteSender, _ inspector: KeyspaceInspector) {
        self.dispatcher = dispatcher
        self.sender = sender
        self.inspector = inspector
        context = sender.context
        locator = KeyspaceLocator(context)
        inbound = InboundLinks(dispatcher, sender)
        sender.peers.handle(ForwardingNote.self) { [context] note, node in
            context.router.send(to: context.owner(of: note.group)) {
                $0.forwarding.receive(note, from: node)
            }
        }
    }

    /// Ends the calls of dropped replicas whose keyspace still exists on other nodes.
    func endCalls(ofMoved groups: [GroupID]) { endCalls(in: groups.filter(locator.isPlaced)) }

    func tick() {
        inbound.tick()
        if seenMetadataVersion != context.shard.metadataVersion {
            seenMetadataVersion = context.shard.metadataVersion
            departing = locator.departingGroups
        }
        guard !departing.isEmpty else { return }
        // A removed replica hears of no more writes, so its watches would stall until it is deleted.
        let removed = departing.filter { !locator.hasUsableReplica(of: $0) }
        departing.removeAll(where: removed.contains)
        endCalls(in: removed)
    }

    func flush() { sender.peers.flush() }

    private func receive(_ note: ForwardingNote, from node: NodeID) {
        // A proposal's timestamp must not be older than its request, or a lease would end early.
        context.readClock()
        switch note.body {
        case .connect, .request, .close: inbound.receive(note, from: node)
        case .accept, .refuse, .response, .reset:
            dispatcher.forwarder.links.receive(note, from: node)
        case .query(let isLinearizable):
            inspector.answer(note, isLinearizable: isLinearizable, from: node)
        case .report: sender.peers.pending.deliver(note, from: node, to: note.id)
        }
    }

    private func endCalls(in groups: [GroupID]) {
        guard !groups.isEmpty else { return }
        for call in dispatcher.calls.all
        where groups.contains(call.group) && call.role != .forwarding && call.method.needsReplica {
            dispatcher.calls.end(call, ErrorMapping.keyspaceMoved)
        }
    }
}
