internal import MartletBytes
internal import MartletController
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletKeyspaceModel
internal import MartletModel

/// The Keyspaces service, which runs on the home shard and is limited to the caller's tenant.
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
            guard let request: CreateKeyspaceRequest = calls.decode(call, message),
                let name = authorize(.create, request.name, call)
            else { return }
            propose(call, .keyspaceCreated(name))
        case .dropKeyspace:
            guard let request: DropKeyspaceRequest = calls.decode(call, message),
                let name = authorize(.delete, request.name, call)
            else { return }
            propose(call, .keyspaceDropped(name))
        case .createPlacedKeyspace:
            guard let request: CreatePlacedKeyspaceRequest = calls.decode(call, message),
                let name = authorize(.create, request.name, call),
                let policy = validate(request.policy ?? KeyspacePolicy(), call)
            else { return }
            propose(call, .placedKeyspaceCreated(name, policy))
        case .setKeyspacePolicy:
            guard var request: SetKeyspacePolicyRequest = calls.decode(call, message),
                let name = authorize(.alter, request.name, call)
            else { return }
            request.name = name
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
            list(call)
        case .metadataChanged(.keyspace(let keyspace)):
            let name = calls.authority(of: call).visibleName(
                of: keyspace.name,
                in: context.access.tenancy
            )
            KeyspaceSurvey.run([keyspace], context) { [unowned self] states in
                let summary = states.first?.summary.with(keyspace, named: name ?? "")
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

    /// Returns the keyspace's stored name, or fails the call and returns nil.
    private func authorize(_ operation: ACLOperation, _ name: String, _ call: Call) -> String? {
        let (authority, tenancy) = (calls.authority(of: call), context.access.tenancy)
        let local = tenancy.hasHadTenants ? TenantName.localName(of: name) : name
        guard KeyspaceName.isUsable(local) else {
            calls.fail(call, ErrorMapping.malformed(name))
            return nil
        }
        calls.audit(call, changing: "keyspace \(name)")
        // As for Kafka's topics, the right to create in the cluster covers every name.
        let isAllowed =
            authority.allows(operation, .keyspace(local))
            || operation == .create && authority.allows(.create, .cluster)
        guard isAllowed, let stored = authority.storedName(of: name, in: tenancy) else {
            calls.fail(call, ErrorMapping.permissionDenied)
            return nil
        }
        return stored
    }

    private func list(_ call: Call) {
        let (authority, tenancy) = (calls.authority(of: call), context.access.tenancy)
        let all = context.shard.metadata.map { Array($0.keyspaces) } ?? []
        let visible = all.compactMap { record -> (record: KeyspaceRecord, name: String)? in
            guard let name = authority.visibleName(of: record.name, in: tenancy),
                authority.allows(.describe, .keyspace(name))
            else { return nil }
            return (record, name)
        }
        KeyspaceSurvey.run(visible.map(\.record), context) { [unowned self] states in
            let byGroup = Dictionary(states.map { ($0.summary.group, $0.summary) }) { $1 }
            let summaries = visible.compactMap {
                byGroup[$0.record.group.number]?.with($0.record, named: $0.name)
            }
            responses.reply(call, ListKeyspacesResponse(keyspaces: summaries))
        }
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
        propose(call, .keyspacePolicySet(request.name, policy))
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

    private func propose(_ call: Call, _ record: ClusterRecord) {
        context.shard.propose(record, for: call.waiter)
        calls.tracer.didPropose(call, to: .control)
        context.requestTurn()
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
