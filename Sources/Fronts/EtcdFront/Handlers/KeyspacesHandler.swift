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

    /// Policy changes that wait for a linearizable read of the policy that they amend.
    private var amendments = SlotMap<SetKeyspacePolicyRequest>()

    /// The policies that are proposed, for the responses.
    private var policies = SlotMap<PlacementPolicy>()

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
        case .createPlacedKeyspace:
            guard let request: CreatePlacedKeyspaceRequest = calls.decode(call, message),
                let policy = validate(request.policy ?? KeyspacePolicy(), call)
            else { return }
            propose(call, .placedKeyspaceCreated(request.name, policy), name: request.name)
        case .setKeyspacePolicy:
            guard let request: SetKeyspacePolicyRequest = calls.decode(call, message) else {
                return
            }
            amendments.insert(request, for: call.id)
            calls.requestRead(call, of: .control)
        case .listKeyspaces: calls.requestRead(call, of: .control)
        default: preconditionFailure("\(call.method) is not a Keyspaces method")
        }
    }

    func complete(_ call: Call, _ result: CompletionResult) {
        switch result {
        case .readable:
            if let request = amendments.remove(call.id) { return amend(call, request) }
            let keyspaces = context.shard.metadata.map { Array($0.keyspaces) } ?? []
            KeyspaceSurvey.run(keyspaces, context) { [unowned self] states in
                let byGroup = Dictionary(states.map { ($0.summary.group, $0.summary) }) { $1 }
                let summaries = keyspaces.compactMap {
                    byGroup[$0.group.number]?.withPlacement(of: $0)
                }
                responses.reply(call, ListKeyspacesResponse(keyspaces: summaries))
            }
        case .metadataChanged(.keyspace(let keyspace)):
            KeyspaceSurvey.run([keyspace], context) { [unowned self] states in
                let summary = states.first?.summary.withPlacement(of: keyspace)
                calls.reply(call, CreateKeyspaceResponse(keyspace: summary))
            }
        case .metadataChanged(.policyChanged):
            let policy = policies[call.id].map { KeyspacePolicy($0) }
            calls.reply(call, SetKeyspacePolicyResponse(policy: policy))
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

    func release(_ call: Call) {
        amendments.remove(call.id)
        policies.remove(call.id)
    }

    private func amend(_ call: Call, _ request: SetKeyspacePolicyRequest) {
        let current = context.shard.metadata?.keyspace(named: request.name)?.policy
        let given = request.policy ?? KeyspacePolicy()
        var amended = KeyspacePolicy(current ?? PlacementPolicy())
        if request.setReplicas { amended.replicas = given.replicas }
        if request.setRegions { amended.regions = given.regions }
        if request.setLeaderRegion { amended.leaderRegion = given.leaderRegion }
        guard let policy = validate(amended, call) else { return }
        policies.insert(policy, for: call.id)
        propose(call, .keyspacePolicySet(request.name, policy), name: request.name)
    }

    /// Returns the policy for a record, or fails the call and returns nil.
    private func validate(_ policy: KeyspacePolicy, _ call: Call) -> PlacementPolicy? {
        guard calls.requireBalancer(call) else { return nil }
        do throws(GRPCStatus) {
            return try policy.validated()
        } catch {
            calls.fail(call, error)
            return nil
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

extension KeyspaceSummary {
    fileprivate func withPlacement(of record: KeyspaceRecord) -> KeyspaceSummary {
        var summary = self
        summary.replicas = record.placed?.replicas.map(\.number) ?? []
        summary.policy = record.policy == PlacementPolicy() ? nil : KeyspacePolicy(record.policy)
        return summary
    }
}
