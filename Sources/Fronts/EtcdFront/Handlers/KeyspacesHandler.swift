internal import Bytes
internal import Controller
internal import EtcdWire
internal import Groups
internal import KeyspaceModel
internal import Model

/// The Keyspaces service, which runs on the home shard.
///
/// A call is answered only after a `KeyspaceSurvey`, so its result then holds on every shard.
final class KeyspacesHandler: CallHandler {
    private let calls: ActiveCalls
    private let context: ShardContext
    private let responses: ResponseWriter

    init(_ calls: ActiveCalls, _ responses: ResponseWriter) {
        self.calls = calls
        self.responses = responses
        context = calls.context
    }

    func receive(_ call: Call, _ message: ByteSlice) {
        switch call.method {
        case .createKeyspace:
            guard let request: CreateKeyspaceRequest = calls.decode(call, message) else { return }
            propose(call, .keyspaceCreated(request.name), name: request.name)
        case .dropKeyspace:
            guard let request: DropKeyspaceRequest = calls.decode(call, message) else { return }
            propose(call, .keyspaceDropped(request.name), name: request.name)
        case .listKeyspaces: calls.requestRead(call, of: .control)
        default: preconditionFailure("\(call.method) is not a Keyspaces method")
        }
    }

    func complete(_ call: Call, _ result: CompletionResult) {
        switch result {
        case .readable:
            let keyspaces = context.shard.metadata.map { Array($0.keyspaces) } ?? []
            KeyspaceSurvey.run(keyspaces, context) { [unowned self] states in
                let byGroup = Dictionary(states.map { ($0.summary.group, $0.summary) }) { $1 }
                let summaries = keyspaces.compactMap { byGroup[$0.group.number] }
                responses.reply(call, ListKeyspacesResponse(keyspaces: summaries))
            }
        case .metadataChanged(.keyspace(let keyspace)):
            KeyspaceSurvey.run([keyspace], context) { [unowned self] states in
                calls.reply(call, CreateKeyspaceResponse(keyspace: states.first?.summary))
            }
        case .metadataChanged(.keyspaceDropped):
            KeyspaceSurvey.run([], context) { [unowned self] _ in
                calls.reply(call, DropKeyspaceResponse())
            }
        case .metadataChanged(.unchanged):
            // Only creating the default keyspace changes nothing.
            let keyspace = KeyspaceRecord(name: KeyspaceName.ofDefault, group: .defaultKeyspace)
            calls.fail(call, ErrorMapping.status(of: .nameTaken(keyspace)))
        default: calls.fail(call, ifFailed: result)
        }
    }

    private func propose(_ call: Call, _ record: ClusterRecord, name: String) {
        guard KeyspaceName.isSound(name) else {
            return calls.fail(call, ErrorMapping.malformed(name))
        }
        context.shard.propose(record, for: call.waiter)
        context.requestTurn()
    }
}
