public import MartletController
internal import MartletEtcdWire
internal import MartletGroups
public import MartletModel

/// The Keyspaces and Trash services, which run on the home shard and are limited to the caller's tenant.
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
            create(CreateKeyspace(request.name), call)
        case .createPlacedKeyspace:
            guard let request: CreatePlacedKeyspaceRequest = calls.decode(call, message) else {
                return
            }
            create(CreateKeyspace(request.name, policy: request.policy ?? KeyspacePolicy()), call)
        case .dropKeyspace:
            guard let request: DropKeyspaceRequest = calls.decode(call, message) else { return }
            calls.perform(request, call) { [unowned self] _ in
                calls.reply(call, DropKeyspaceResponse())
            }
        case .setKeyspacePolicy:
            guard let request: SetKeyspacePolicyRequest = calls.decode(call, message) else {
                return
            }
            calls.perform(request, call) { [unowned self] in
                calls.reply(call, SetKeyspacePolicyResponse(policy: $0))
            }
        case .listKeyspaces: complete(call, .readable)
        case .listTrash:
            guard let request: ListTrashRequest = calls.decode(call, message) else { return }
            calls.perform(request, call) { [unowned self] in responses.reply(call, $0) }
        case .restoreTrash:
            guard let request: RestoreTrashRequest = calls.decode(call, message) else { return }
            calls.perform(request, call) { [unowned self] in calls.reply(call, $0) }
        case .purgeTrash:
            guard let request: PurgeTrashRequest = calls.decode(call, message) else { return }
            calls.perform(request, call) { [unowned self] in
                calls.reply(call, PurgeTrashResponse(item: $0))
            }
        default: preconditionFailure("\(call.method) is not a Keyspaces method")
        }
    }

    /// Lists the keyspaces; the dispatcher calls this directly on a node without a quorum.
    func complete(_ call: Call, _ result: CompletionResult) {
        calls.perform(ListKeyspacesRequest(), call) { [unowned self] visible in
            context.summarize(visible) { [unowned self] summaries in
                responses.reply(call, ListKeyspacesResponse(keyspaces: summaries))
            }
        }
    }

    private func create(_ operation: CreateKeyspace, _ call: Call) {
        calls.perform(operation, call) { [unowned self] keyspace in
            let name = calls.authority(of: call).visibleName(
                of: keyspace.name,
                in: context.access.tenancy
            )
            KeyspaceSurvey.run([keyspace], context) { [unowned self] states in
                let summary = states.first?.summary.with(keyspace, named: name ?? "")
                calls.reply(call, CreateKeyspaceResponse(keyspace: summary))
            }
        }
    }
}

extension EtcdFront {
    public func summarize(
        _ keyspaces: [(record: KeyspaceRecord, name: String)],
        completion: @escaping ([KeyspaceSummary]) -> Void
    ) {
        context.summarize(keyspaces, completion: completion)
    }
}

extension ShardContext {
    fileprivate func summarize(
        _ keyspaces: [(record: KeyspaceRecord, name: String)],
        completion: @escaping ([KeyspaceSummary]) -> Void
    ) {
        KeyspaceSurvey.run(keyspaces.map(\.record), self) { states in
            let byGroup = Dictionary(states.map { ($0.summary.group, $0.summary) }) { $1 }
            completion(
                keyspaces.compactMap {
                    byGroup[$0.record.group.number]?.with($0.record, named: $0.name)
                }
            )
        }
    }
}

extension KeyspaceSummary {
    fileprivate func with(_ record: KeyspaceRecord, named name: String) -> KeyspaceSummary {
        var summary = self
        summary.name = name
        summary.replicas = record.placed?.replicas.map(\.number) ?? []
        summary.policy = record.policy == PlacementPolicy() ? nil : KeyspacePolicy(record.policy)
        return summary
    }
}
