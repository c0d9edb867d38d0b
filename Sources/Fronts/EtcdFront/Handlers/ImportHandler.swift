internal import MartletBytes
internal import MartletController
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletKeyspace
internal import MartletKeyspaceModel
internal import MartletModel
internal import MartletSessions

/// The Imports service, which proposes each step of an import to the selected keyspace.
///
/// The state machine validates the content, so that every replica reaches the same verdict.
final class ImportHandler: CallHandler {
    private let calls: ActiveCalls
    private let context: ShardContext

    init(_ calls: ActiveCalls) {
        self.calls = calls
        context = calls.context
    }

    func receive(_ call: Call, _ message: ByteSlice) {
        guard let request: ImportKeyspaceRequest = calls.decode(call, message),
            let keyspace = calls.requireMachine(call)?.keyspace
        else { return }
        let name = context.shard.metadata?.keyspace(of: call.group)?.name ?? KeyspaceName.ofDefault
        let owner = context.access.tenancy.owner(of: name)
        if let step = request.step?.auditedName {
            let isOwn = owner?.id == call.request.identity.tenant
            let resource = isOwn ? calls.auditor.keyspace(call.group) : "keyspace \(name)"
            calls.audit(call, changing: "\(resource) (\(step))")
        }
        do throws(KeyspaceError) {
            try check(request, of: call, against: keyspace, ownedBy: owner)
        } catch {
            return calls.fail(call, error)
        }
        let isRestore =
            call.request.identity.isBackup
            && context.shard.controlPlane.cluster.commonLevel >= .fencing
        let kind: CommandKind = isRestore ? .restoreKeyspace : .importKeyspace
        // A chunk may exceed `--max-request-bytes` by its framing, as it may hold the largest value.
        context.shard.propose(kind, body: message, to: call.group, for: call.waiter)
        calls.tracer.didPropose(call, to: call.group)
        context.requestTurn()
    }

    func complete(_ call: Call, _ result: CompletionResult) {
        guard case .applied(.success(.imported(let response))) = result else {
            return calls.fail(call, ifFailed: result)
        }
        calls.reply(call, response)
    }

    private func check(
        _ request: ImportKeyspaceRequest,
        of call: Call,
        against keyspace: Keyspace,
        ownedBy owner: TenantRecord?
    ) throws(KeyspaceError) {
        // The end of an import may be repeated without a login, as it may have enabled authentication.
        guard keyspace.isUntouched || keyspace.hasFinishedImport(request.id) else {
            try keyspace.authorizeAll(by: call.login)
            throw .importing(.notEmpty)
        }
        guard case .chunk(let chunk) = request.step else { return }
        let itemCount = chunk.leases.count + chunk.access.count + chunk.versions.count
        guard itemCount <= Limits.importChunkItemsMax else { throw .requestTooLarge }
        if case .running(let pending) = keyspace.importState, chunk.sequence < pending.chunkCount {
            return
        }
        // No alarm is raised: the import cannot finish, and aborting it frees the space.
        let size = keyspace.byteCount + Keyspace.cost(of: request)
        if let quota = context.shard.quotaBytes, size > quota { throw .noSpace }
        guard let owner, let limit = owner.quotas[.storageBytes] else { return }
        let isFull = context.quotas.isStorageExceeded(for: Identity(tenant: owner.id, user: nil))
        if isFull || size > limit { throw .noSpace }
    }
}

extension ImportKeyspaceRequest.Step {
    /// The step in the audit log; nil for a chunk, as an import has thousands.
    fileprivate var auditedName: String? {
        switch self {
        case .begin: "begin import"
        case .chunk: nil
        case .finish: "finish import"
        case .abort: "abort import"
        }
    }
}
