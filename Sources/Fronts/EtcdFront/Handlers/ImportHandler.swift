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
        guard var request: ImportKeyspaceRequest = calls.decode(call, message),
            let keyspace = calls.requireMachine(call)?.keyspace
        else { return }
        let name = context.shard.metadata?.keyspace(of: call.group)?.name ?? KeyspaceName.ofDefault
        let owner = context.access.tenancy.owner(of: name)
        if let step = request.step?.auditedName {
            let isOwn = owner?.id == call.request.identity.tenant
            let resource = isOwn ? calls.auditor.keyspace(call.group) : "keyspace \(name)"
            guard calls.beginChange(call, of: "\(resource) (\(step))") else { return }
        }
        do throws(KeyspaceError) {
            try check(request, of: call, against: keyspace, ownedBy: owner)
        } catch {
            return calls.fail(call, error)
        }
        var message = message
        // An abort that is delayed must not end a later import.
        if case .abort = request.step, request.id == 0,
            case .running(let pending) = keyspace.importState
        {
            request.id = pending.id
            message = request.encoded
        }
        let kind = kind(of: request, by: call.request.identity, in: keyspace)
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

    private func kind(
        of request: ImportKeyspaceRequest,
        by identity: Identity,
        in keyspace: Keyspace
    ) -> CommandKind {
        let level = context.shard.controlPlane.cluster.commonLevel
        if level >= .recovery {
            if identity == .replacement { return .replaceKeyspace }
            if case .abort = request.step, request.id != 0 || keyspace.isBeingReplaced {
                return .replaceKeyspace
            }
        }
        return identity.isBackup && level >= .fencing ? .restoreKeyspace : .importKeyspace
    }

    private func check(
        _ request: ImportKeyspaceRequest,
        of call: Call,
        against keyspace: Keyspace,
        ownedBy owner: TenantRecord?
    ) throws(KeyspaceError) {
        // The end of an import may be repeated without a login, as it may have enabled authentication.
        let identity = call.request.identity
        guard
            keyspace.isUntouched || keyspace.hasFinishedImport(request.id)
                || identity == .replacement
        else {
            try keyspace.authorizeAll(by: call.login)
            if case .abort = request.step, keyspace.isBeingReplaced { return }
            throw .importing(.notEmpty)
        }
        guard case .chunk(let chunk) = request.step else { return }
        let itemCount = chunk.leases.count + chunk.access.count + chunk.versions.count
        guard itemCount <= Limits.importChunkItemsMax else { throw .requestTooLarge }
        if case .running(let pending) = keyspace.importState, chunk.sequence < pending.chunkCount {
            return
        }
        // No alarm is raised: the import cannot finish, and aborting it frees the space.
        let size = keyspace.importedByteCount + Keyspace.cost(of: request)
        // A keyspace may have been backed up above its quota, which must still protect the node's memory.
        let counted = identity.isBackup ? size / 2 : size
        if let quota = context.shard.quotaBytes, counted > quota { throw .noSpace }
        guard !identity.isBackup, let owner, let limit = owner.quotas[.storageBytes] else { return }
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
