internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

/// Connects one shard's forwarding components to peer notes, timers and keyspace moves.
final class ForwardingService {
    let inbound: InboundLinks
    let inspector: KeyspaceInspector
    let migrator: CallMigrator

    private let context: ShardContext
    private let dispatcher: CallDispatcher
    private let sender: NoteSender

    init(_ dispatcher: CallDispatcher, _ sender: NoteSender, _ inspector: KeyspaceInspector) {
        self.dispatcher = dispatcher
        self.sender = sender
        self.inspector = inspector
        context = sender.context
        migrator = CallMigrator(dispatcher, sender)
        inbound = InboundLinks(dispatcher, sender)
        context.shard.controlPlane.inbox.localNoteKinds.append(ForwardingMessage.kind.rawValue)
        sender.peers.handle(ForwardingMessage.self) { [context] note, node in
            context.router.send(to: context.owner(of: note.group)) {
                $0.forwarding.receive(note, from: node)
            }
        }
    }

    func tick() {
        migrator.tick()
        inbound.tick()
    }

    func flush() { sender.peers.flush() }

    private func receive(_ note: ForwardingMessage, from node: NodeID) {
        // A proposal's timestamp must not be older than its request, or a lease would end early.
        context.readClock()
        switch note.body {
        case .link(let signal, let isFromOrigin):
            let (group, links) = (note.group.number, dispatcher.forwarder.links)
            let key = LinkKey(peer: node, channel: group, id: note.id, isOrigin: !isFromOrigin)
            if isFromOrigin { return inbound.receive(signal, on: key) }
            links.receive(signal, on: key, from: note.holderState)
        case .query(let isLinearizable):
            inspector.answer(note, isLinearizable: isLinearizable, from: node)
        case .released: migrator.release(node, from: note.group, in: note.id)
        case .report: sender.peers.pending.deliver(note, from: node, to: note.id)
        }
    }
}
