internal import MartletBytes
internal import MartletController
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletKeyspace
internal import MartletKeyspaceModel
internal import MartletModel

/// The Lock and Election services.
///
/// Calls with several steps run as a `Recipe`.
final class ConcurrencyHandler: CallHandler {
    private let calls: ActiveCalls
    private let proposer: CommandProposer
    private let runner: RecipeRunner

    /// The election that each `Leader` call inspects once its linearizable read completes.
    private var pendingLeaderQueries = SlotMap<ByteSlice>()

    /// The key that each `Unlock` call deletes once its linearizable read completes.
    private var pendingUnlocks = SlotMap<ByteSlice>()

    init(_ calls: ActiveCalls, _ runner: RecipeRunner) {
        self.calls = calls
        self.runner = runner
        proposer = CommandProposer(calls)
    }

    private var allNodesClaim: Bool {
        calls.context.shard.controlPlane.cluster.commonLevel >= .fencing
    }

    func receive(_ call: Call, _ message: ByteSlice) {
        switch call.method {
        case .lock:
            guard let request: LockRequest = calls.decode(call, message) else { return }
            let access = TxnRequest.queueing(for: request.name, lease: request.lease)
            let recipe = QueueRecipe(request, allNodesClaim: allNodesClaim)
            start(.queue(recipe), call, needing: access)
        case .campaign:
            guard let request: CampaignRequest = calls.decode(call, message) else { return }
            let access = TxnRequest.queueing(for: request.name, lease: request.lease)
            let recipe = QueueRecipe(request, allNodesClaim: allNodesClaim)
            start(.queue(recipe), call, needing: access)
        case .proclaim: proclaim(call, message)
        case .observe:
            guard let request: LeaderRequest = calls.decode(call, message) else { return }
            // It may be long before there is a leader to report.
            calls.sendHeaders(call)
            start(.observe(ObserveRecipe(request)), call, needing: .looking(at: request.name))
        case .unlock:
            guard let request: UnlockRequest = calls.decode(call, message) else { return }
            pendingUnlocks.insert(request.key, for: call.id)
            calls.requestRead(call, of: call.group)
        case .resign:
            guard let request: ResignRequest = calls.decode(call, message) else { return }
            guard let leader = request.leader else { return calls.fail(call, .leaderKeyMissing) }
            let leave = TxnRequest.leave(leader.key, createRevision: leader.rev)
            propose(call, .txn, leave, Keyspace.check)
        case .leader:
            guard let request: LeaderRequest = calls.decode(call, message) else { return }
            pendingLeaderQueries.insert(request.name, for: call.id)
            calls.requestRead(call, of: call.group)
        default: preconditionFailure("\(call.method) is not a Lock or Election method")
        }
    }

    func complete(_ call: Call, _ result: CompletionResult) {
        switch result {
        case .applied(.success(.deleteRange(var response))):
            calls.completeHeader(&response.header, call)
            calls.reply(call, UnlockResponse(header: response.header))
        case .applied(.success(.txn(var response))):
            calls.completeHeader(&response.header, call)
            if call.method == .unlock {
                return calls.reply(call, UnlockResponse(header: response.header))
            }
            calls.reply(call, ResignResponse(header: response.header))
        case .readable:
            if let key = pendingUnlocks.remove(call.id) { unlock(key, call) }
            if let name = pendingLeaderQueries.remove(call.id) { replyWithLeader(of: name, call) }
        default: calls.fail(call, ifFailed: result)
        }
    }

    func resume(_ call: Call) { runner.setWritable(call, true) }

    func shutDown(_ call: Call) {
        if runner.isRunning(for: call) { calls.end(call, ErrorMapping.stopped) }
    }

    func release(_ call: Call) {
        pendingLeaderQueries.remove(call.id)
        pendingUnlocks.remove(call.id)
        runner.cancel(call)
    }

    /// Deletes the key only as it exists now.
    ///
    /// The proposal can outlive the call, and by then the client may have unlocked through another
    /// node and locked again.
    private func unlock(_ key: ByteSlice, _ call: Call) {
        guard let machine = calls.requireMachine(call) else { return }
        let read = RangeRequest(key: key)
        let current = try? machine.keyspace.range(read).kvs.first
        // A comparison needs read permission. Unlock does not, but every caller of Lock has it.
        if machine.isGuarded, (try? machine.keyspace.authorize(read, by: call.login)) == nil {
            return propose(call, .deleteRange, DeleteRangeRequest(key: key), Keyspace.check)
        }
        let leave = TxnRequest.leave(key, createRevision: current?.createRevision ?? 0)
        propose(call, .txn, leave, Keyspace.check)
    }

    private func proclaim(_ call: Call, _ message: ByteSlice) {
        guard let request: ProclaimRequest = calls.decode(call, message) else { return }
        guard let leader = request.leader else { return calls.fail(call, .leaderKeyMissing) }
        let access = TxnRequest.proclaim(
            leader.key,
            createRevision: leader.rev,
            value: .empty,
            lease: leader.lease
        )
        start(.proclaim(ProclaimRecipe(leader, value: request.value)), call, needing: access)
    }

    private func propose<Request: WireMessage>(
        _ call: Call,
        _ kind: CommandKind,
        _ request: Request,
        _ validate: (Request) throws(KeyspaceError) -> Void
    ) {
        do throws(KeyspaceError) {
            try validate(request)
            proposer.propose(call, kind, request)
        } catch {
            calls.fail(call, error)
        }
    }

    private func replyWithLeader(of name: ByteSlice, _ call: Call) {
        guard authorize(call, .looking(at: name)) else { return }
        switch calls.machine(call)?.keyspace.first(of: RecipeKeys.prefix(of: name)) {
        case .first(let leader?, let revision):
            let header = calls.header(call, revision: revision)
            calls.reply(call, LeaderResponse(header: header, kv: leader))
        case .first(nil, _): calls.fail(call, .noElectedLeader)
        default: calls.fail(call, .tooManyInQueue)
        }
    }

    /// Authorizes the recipe up front.
    ///
    /// Its commands then run as the server, so it can always undo them.
    private func start(_ recipe: Recipe, _ call: Call, needing access: TxnRequest) {
        if authorize(call, access) { runner.start(recipe, for: call) }
    }

    /// Fails the call and returns false unless its login may execute the transaction.
    private func authorize(_ call: Call, _ request: TxnRequest) -> Bool {
        guard let machine = calls.machine(call), machine.isGuarded else { return true }
        do throws(KeyspaceError) {
            try machine.keyspace.authorize(request, by: call.login)
            return true
        } catch {
            calls.fail(call, error)
            return false
        }
    }
}
