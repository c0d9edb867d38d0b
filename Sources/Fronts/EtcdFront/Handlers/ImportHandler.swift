internal import MartletController
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel
internal import MartletNodeRuntime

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
        let identity: Identity = call.request.identity
        let isPartition: Bool = context.shard.metadata?.keyspace(of: call.group)?.partition != nil
        let limit: Int = context.settings.limits.messageBytes
        guard message.count <= limit || isPartition || identity.has(.unmetered) else {
            return calls.fail(call, GRPCStatus(.tooLarge(length: message.count, limit: limit)))
        }
        guard var request: ImportKeyspaceRequest = calls.decode(call, message),
            let keyspace = calls.requireMachine(call)?.keyspace
        else { return }
        guard !isPartition || request.mirror != nil || identity.has(.restore) else {
            return calls.fail(call, DurableGuard.partitionIsReadOnly)
        }
        if request.step == nil, request.mirror == MirrorUpdate() {
            return calls.requestRead(call, of: call.group)
        }
        let name = context.shard.metadata?.keyspace(of: call.group)?.name ?? KeyspaceName.ofDefault
        let owner = context.access.tenancy.owner(of: name)
        if let step = request.mirror?.auditedName ?? request.step?.auditedName {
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
        let kind = kind(of: request, by: identity, in: keyspace)
        let login = request.mirror != nil ? call.login : .none
        // A chunk may exceed `--max-request-bytes` by its framing, as it may hold the largest value.
        context.shard.propose(kind, body: message, to: call.group, by: login, for: call.waiter)
        calls.tracer.didPropose(call, to: call.group)
        context.requestTurn()
    }

    func complete(_ call: Call, _ result: CompletionResult) {
        if case .readable = result, calls.requireRoot(call, in: call.group),
            let machine = calls.machine(call)
        {
            return calls.reply(call, machine.keyspace.importResponse)
        }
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
        if let update = request.mirror {
            return update.emptyRevision == 0 ? .mirrorImport : .mirrorEmptyRevision
        }
        if identity.has(.replace) { return .replaceKeyspace }
        if case .abort = request.step, request.id != 0 || keyspace.isBeingReplaced {
            return .replaceKeyspace
        }
        return identity.has(.restore) ? .restoreKeyspace : .importKeyspace
    }

    private func check(
        _ request: ImportKeyspaceRequest,
        of call: Call,
        against keyspace: Keyspace,
        ownedBy owner: TenantRecord?
    ) throws(KeyspaceError) {
        guard request.id != Keyspace.awaitedRevisionID else {
            throw .importing(.invalid("the import's ID is reserved"))
        }
        // The end of an import may be repeated without a login, as it may have enabled authentication.
        let identity = call.request.identity
        if request.mirror != nil { try keyspace.authorizeAll(by: call.login) }
        guard
            request.mirror != nil || keyspace.isUntouched || keyspace.hasFinishedImport(request.id)
                || identity.has(.replace)
        else {
            try keyspace.authorizeAll(by: call.login)
            if case .abort = request.step, keyspace.isBeingReplaced { return }
            throw .importing(.notEmpty)
        }
        let chunk = request.addedItems
        let itemCount = chunk.leases.count + chunk.access.count + chunk.versions.count
        guard itemCount + (request.mirror?.endedLeases.count ?? 0) <= Limits.importChunkItemsMax
        else { throw .requestTooLarge }
        guard itemCount > 0 else { return }
        let isStaged = request.step != nil
        if isStaged, case .running(let pending) = keyspace.importState,
            chunk.sequence < pending.chunkCount
        {
            return
        }
        // No alarm is raised: the import cannot finish, and aborting it frees the space.
        let size =
            (isStaged ? keyspace.importedByteCount : keyspace.byteCount)
            + Keyspace.cost(of: request)
        // A keyspace may have been backed up above its quota, which must still protect the node's memory.
        let counted = identity.has(.restore) ? size / 2 : size
        if let quota = context.shard.quotaBytes(of: call.group), counted > quota { throw .noSpace }
        guard !identity.has(.unmetered), let owner, let limit = owner.quotas[.storageBytes] else {
            return
        }
        let isFull = context.quotas.isStorageExceeded(for: Identity(tenant: owner.id, user: nil))
        if isFull || size > limit { throw .noSpace }
    }
}

extension MirrorUpdate {
    fileprivate var auditedName: String? {
        if promote || revisionFloor != 0 { return "promote mirror" }
        return expectedCheckpoint.isEmpty && !checkpoint.isEmpty ? "begin mirror" : nil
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
