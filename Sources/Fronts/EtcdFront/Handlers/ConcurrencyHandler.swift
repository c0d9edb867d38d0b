internal import MartletController
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel

/// The Lock and Election services.
///
/// Calls with several steps run as a `Recipe`.
final class ConcurrencyHandler: MovableCallHandler {
    private let calls: ActiveCalls
    private let responses: ResponseWriter
    private let proposer: CommandProposer
    private let runner: RecipeRunner

    /// The election that each `Leader` call inspects once its linearizable read completes.
    private var pendingLeaderQueries = SlotMap<ByteSlice>()

    /// An `Unlock` or `Resign` call, which reads its key and then deletes it.
    private struct Release {
        let key: ByteSlice

        /// Nil until an `Unlock` has read the key.
        var createRevision: Int64?
        var attempts = 0
    }

    private var releases = SlotMap<Release>()

    init(_ calls: ActiveCalls, _ responses: ResponseWriter, _ runner: RecipeRunner) {
        self.calls = calls
        self.responses = responses
        self.runner = runner
        proposer = CommandProposer(calls)
    }

    func receive(_ call: Call, _ message: ByteSlice) {
        switch call.method {
        case .lock, .campaign: enqueue(call, message, inheriting: nil)
        case .proclaim: proclaim(call, message)
        case .observe:
            guard let request: LeaderRequest = calls.decode(call, message) else { return }
            // It may be long before there is a leader to report.
            calls.sendHeaders(call)
            start(.observe(ObserveRecipe(request)), call, needing: .looking(at: request.name))
        case .unlock:
            guard let request: UnlockRequest = calls.decode(call, message) else { return }
            releases.insert(Release(key: request.key), for: call.id)
            calls.requestRead(call, of: call.group)
        case .resign:
            guard let request: ResignRequest = calls.decode(call, message) else { return }
            guard let leader = request.leader else { return calls.fail(call, .leaderKeyMissing) }
            releases.insert(Release(key: leader.key, createRevision: leader.rev), for: call.id)
            calls.requestRead(call, of: call.group)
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
            if !response.succeeded, releases[call.id] != nil {
                return calls.requestRead(call, of: call.group)
            }
            calls.completeHeader(&response.header, call)
            if call.method == .unlock {
                return calls.reply(call, UnlockResponse(header: response.header))
            }
            calls.reply(call, ResignResponse(header: response.header))
        case .readable:
            if let release = releases.remove(call.id) { deleteKey(of: release, call) }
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
        releases.remove(call.id)
        runner.cancel(call)
        // As in etcd, a release that was lost with a leader must not end the client's next hold.
        if call.method == .unlock || call.method == .resign {
            calls.context.shard.abandonProposal(to: call.group, for: call.waiter)
        }
    }

    func handOver(_ call: Call) -> CallHandoff? {
        runner.handOver(call).map { CallHandoff(state: $0) }
    }

    func takeOver(_ call: Call, state: ByteSlice) {
        do throws(DecodeError) {
            if call.method == .observe {
                return runner.start(.observe(try ObserveRecipe(resuming: state)), for: call)
            }
            let handoff = try QueueHandoff(decoding: state)
            enqueue(call, handoff.request, inheriting: handoff.inheritance)
        } catch {
            calls.end(call, ErrorMapping.keyspaceMoved)
        }
    }

    /// Starts a Lock or Campaign call; one that finds its key keeps its place in the queue.
    private func enqueue(
        _ call: Call,
        _ message: ByteSlice,
        inheriting place: QueueHandoff.Inheritance?
    ) {
        let recipe: QueueRecipe
        let access: TxnRequest
        if call.method == .lock {
            guard let request: LockRequest = calls.decode(call, message) else { return }
            access = .queueing(for: request.name, lease: request.lease)
            recipe = QueueRecipe(request)
        } else {
            guard let request: CampaignRequest = calls.decode(call, message) else { return }
            access = .queueing(for: request.name, lease: request.lease)
            recipe = QueueRecipe(request)
        }
        if authorize(call, access) { runner.start(.queue(recipe), for: call, inheriting: place) }
    }

    /// Deletes the key only as it exists now.
    ///
    /// The proposal can outlive the call, and by then the client may have locked again, which writes
    /// the key. After such a write, only a call whose client still waits makes another attempt.
    private func deleteKey(of release: Release, _ call: Call) {
        guard let machine = calls.requireMachine(call) else { return }
        let (key, read) = (release.key, RangeRequest(key: release.key))
        let current = machine.keyspace.metadata(of: key)
        // A comparison needs read permission. Unlock does not, but every caller of Lock has it.
        if call.method == .unlock, machine.isGuarded,
            (try? machine.keyspace.authorize(read, by: call.login)) == nil
        {
            return propose(call, .deleteRange, DeleteRangeRequest(key: key), Keyspace.check)
        }
        let created = release.createRevision ?? current?.createRevision ?? 0
        // A leader that keeps proclaiming must still be able to resign.
        guard let current, current.createRevision == created, release.attempts < Limits.adoptionsMax
        else {
            return propose(
                call,
                .txn,
                TxnRequest.leave(key, createRevision: created),
                Keyspace.check
            )
        }
        let next = Release(key: key, createRevision: created, attempts: release.attempts + 1)
        releases.insert(next, for: call.id)
        runner.stopSharing(claim: current.modRevision, in: call.group)
        propose(call, .txn, TxnRequest.withdraw(key, claim: current.modRevision), Keyspace.check)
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
        calls.findFirst(of: RecipeKeys.prefix(of: name), for: call) { [unowned self] first in
            switch first {
            case .first(let leader?, let revision):
                let header = calls.header(call, revision: revision)
                responses.reply(call, LeaderResponse(header: header, kv: leader))
            case .first(nil, _): calls.fail(call, .noElectedLeader)
            default: calls.fail(call, .tooManyInQueue)
            }
        }
    }

    /// Authorizes the recipe up front, because most of its commands run as the server.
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
