internal import MartletEnvironment
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel
internal import MartletNodeRuntime

/// Executes the effects of recipes and feeds the results back to them.
///
/// A recipe outlives its call while it removes its key from a queue, so it has its own waiter.
final class RecipeRunner {
    private struct Running {
        var recipe: Recipe
        let call: Call
        var isWatching = false

        /// Its command would exceed the quota, and is rejected once the alarm has been raised.
        var isRaisingAlarm = false
    }

    private let calls: ActiveCalls
    private let context: ShardContext
    private var running = SlotTable<Running>()

    /// The recipe of each active call.
    private var recipeOfCall = SlotMap<SlotID>()

    private var claims: [GroupID: QueueClaims] = [:]

    /// Recipes that retry at `retryAt`, oldest first.
    private var backingOff: [SlotID] = []
    private var retryAt = Instant.zero

    /// Waiters whose calls have moved to another replica; they take no input until they are cancelled.
    ///
    /// The cancellation deletes a key only if nobody has adopted it, because its client left on the way.
    private var handedOver = SlotMap<(key: ByteSlice, claim: Int64, deadline: Instant)>()

    init(_ calls: ActiveCalls) {
        self.calls = calls
        context = calls.context
    }

    var count: Int { running.count }

    /// Starts a recipe, or fails the call if its tenant has its share of `Limits.recipesMax`.
    func start(_ recipe: Recipe, for call: Call, inheriting place: QueueHandoff.Inheritance? = nil)
    {
        guard calls.isActive(call) else { return }
        guard context.budgets.recipes.reserve(for: call.holder) else {
            return calls.fail(call, .tooManyInQueue)
        }
        var recipe = recipe
        if let place, case .queue(var queue) = recipe {
            queue.inherit(place, &claims[call.group, default: QueueClaims()])
            recipe = .queue(queue)
        }
        let id = running.insert(Running(recipe: recipe, call: call))
        recipeOfCall.insert(id, for: call.id)
        execute(running[id]?.recipe.start() ?? [], of: id)
    }

    func isRunning(for call: Call) -> Bool { recipeOfCall.contains(call.id) }

    /// Tells the call's recipe, if it has one, that nobody waits for its result.
    func cancel(_ call: Call) {
        if let id = recipeOfCall.remove(call.id) { step(id, .cancelled) }
    }

    func isRunning(in group: GroupID) -> Bool { running.firstID { $0.call.group == group } != nil }

    /// Returns the state from which another replica continues the call; nil in the middle of a step.
    func handOver(_ call: Call) -> ByteSlice? {
        guard let id = recipeOfCall[call.id], let state = running[id] else { return nil }
        switch state.recipe {
        case .observe(let recipe): return recipe.handoff
        case .queue(let recipe):
            guard let (request, key, place) = recipe.handoff else { return nil }
            recipeOfCall.remove(call.id)
            if !prefersAdoption(of: call), claims[call.group]?.surrender(place.claim) == true {
                finish(id, state)
                return QueueHandoff(request: request, inheritance: place).encoded
            }
            handedOver.insert(
                (key, place.claim, context.now + context.settings.leaderlessNanoseconds),
                for: id
            )
            return QueueHandoff(request: request, inheritance: nil).encoded
        case .proclaim: return nil
        }
    }

    /// Applies backpressure to an observer's watch.
    func setWritable(_ call: Call, _ isWritable: Bool) {
        guard let id = recipeOfCall[call.id], let machine = calls.machine(call) else { return }
        machine.watches.setWritable(Self.watchStream(of: id), isWritable)
        if isWritable { context.wakeWatches(machine, of: call.group) }
    }

    /// Handles the outcome of a recipe's proposal or read.
    func complete(_ id: SlotID, _ result: CompletionResult) {
        if running[id]?.isRaisingAlarm == true {
            running[id]?.isRaisingAlarm = false
            return reject(id, .noSpace)
        }
        switch result {
        case .readable: step(id, .readable)
        case .applied(.success(.txn(let response))): step(id, .applied(response))
        case .applied(.success(.leaseGrant(let response))): step(id, .granted(lease: response.id))
        case .applied(.failure(let error)): reject(id, error)
        case .refused(let refusal): step(id, .refused(.ofRecipe(ErrorMapping.status(of: refusal))))
        default: return
        }
    }

    /// Handles the responses that belong to recipes' watches, and skips all others.
    func deliver(_ deliveries: [WatchDelivery]) {
        for delivery in deliveries where delivery.stream.client == WaiterClient.recipes {
            let (id, response) = (SlotID(number: delivery.stream.request), delivery.response)
            if !response.events.isEmpty { step(id, .happened(response.events)) }
            if response.canceled { step(id, response.created ? .watchRefused : .watchEnded) }
        }
    }

    /// Retries the recipes whose backoff has elapsed.
    func tick() {
        for id in handedOver.ids { cancelIfAdoptedOrLate(id) }
        guard !backingOff.isEmpty, context.now >= retryAt else { return }
        let due = backingOff
        backingOff = []
        for id in due { step(id, .retry) }
    }

    func stopSharing(claim: Int64, in group: GroupID) { claims[group]?.stopSharing(claim) }

    /// Discards the recipes of dropped keyspaces, which could never finish their cleanup.
    func drop(_ groups: [GroupID]) {
        for id in running.ids {
            if let state = running[id], groups.contains(state.call.group) { finish(id, state) }
        }
        for group in groups { claims[group] = nil }
    }

    /// Whether the next replica can write the waiter's key, and this one stays to withdraw it otherwise.
    private func prefersAdoption(of call: Call) -> Bool {
        guard !context.isShuttingDown, let machine = calls.machine(call) else {
            return false
        }
        let room = (context.shard.quotaBytes ?? .max) - machine.keyspace.byteCount
        return machine.keyspace.alarms.isEmpty && room > context.settings.limits.requestBytes
            && calls.mayGrow(call)
    }

    private func cancelIfAdoptedOrLate(_ id: SlotID) {
        guard let (key, claim, deadline) = handedOver[id], let call = running[id]?.call else {
            return
        }
        let current = calls.machine(call)?.keyspace.metadata(of: key)
        guard current?.modRevision != claim || context.now >= deadline else { return }
        handedOver.remove(id)
        step(id, .cancelled)
    }

    private func step(_ id: SlotID, _ input: RecipeInput) {
        guard !handedOver.contains(id), let group = running[id]?.call.group else { return }
        let effects = running[id]?.recipe.step(input, &claims[group, default: QueueClaims()])
        execute(effects ?? [], of: id)
    }

    private func reject(_ id: SlotID, _ error: KeyspaceError) {
        let status = GRPCStatus.ofRecipe(ErrorMapping.status(of: error))
        // The recipe must still withdraw what it wrote.
        if case .responseLost = error { return step(id, .refused(status)) }
        step(id, .rejected(status))
    }

    private func execute(_ effects: [RecipeEffect], of id: SlotID) {
        guard let state = running[id] else { return }
        if state.recipe.isDone { finish(id, state) }
        for effect in effects { execute(effect, of: id, state.call) }
    }

    private func finish(_ id: SlotID, _ state: Running) {
        running.remove(id)
        handedOver.remove(id)
        context.budgets.recipes.add(-1, for: state.call.holder)
        if state.isWatching { calls.machine(state.call)?.watches.close(Self.watchStream(of: id)) }
    }

    private func execute(_ effect: RecipeEffect, of id: SlotID, _ call: Call) {
        switch effect {
        case .grant(let seconds):
            let ttl = max(seconds, context.settings.leaseSecondsMin)
            let request = LeaseGrantRequest(ttl: ttl, id: context.randomID())
            propose(.leaseGrant, request.encoded, growth: Keyspace.cost(of: request), id, call)
        case .propose(let request):
            let body = request.encoded
            do throws(KeyspaceError) {
                try Keyspace.check(request)
                if body.count > context.settings.limits.requestBytes { throw .requestTooLarge }
                propose(request, encoded: body, id, call)
            } catch {
                reject(id, error)
            }
        case .confirm:
            context.shard.read(call.group, for: Self.waiter(of: id))
            context.requestTurn()
        case .lookForPredecessor(let look):
            step(id, calls.machine(call)?.keyspace.view(of: look) ?? .queueTooLong)
        case .lookForFirst(let prefix):
            calls.findFirst(of: prefix, for: call) { [unowned self] in step(id, $0) }
        case .watch(let request): watch(request, id, call)
        case .rest:
            if backingOff.isEmpty { retryAt = context.now + Limits.recipeRestNanoseconds }
            backingOff.append(id)
        case .tell(let leader, let revision): report(leader, at: revision, to: call)
        case .answer(let answer): reply(call, answer)
        case .fail(let status): calls.fail(call, status)
        }
    }

    /// Claiming a key keeps its value; the job that checks it is the recipe's, which may outlive the call.
    private func propose(_ request: TxnRequest, encoded: ByteSlice, _ id: SlotID, _ call: Call) {
        let growth = Keyspace.cost(of: request)
        guard let check = OperandCheck(request, by: .server, in: calls.machine(call)) else {
            return propose(.txn, encoded, growth: growth, id, call)
        }
        let job = context.offload(to: .readers, as: .fresh, check.run) { [unowned self] result in
            if case .failure(let status) = result { return step(id, .refused(status)) }
            if running.contains(id) { propose(.txn, encoded, growth: growth, id, call) }
        }
        if job == nil { step(id, .refused(.tooManyInQueue)) }
    }

    /// Proposes a command, subject to the same quota as a client's own writes.
    private func propose(
        _ kind: CommandKind,
        _ body: ByteSlice,
        growth: Int,
        _ id: SlotID,
        _ call: Call
    ) {
        let waiter = Self.waiter(of: id)
        switch CommandProposer(calls).checkQuota(
            of: call,
            growth: growth,
            alarmWaiter: waiter
        )
        {
        case .fits:
            let isGuarded = calls.machine(call)?.isGuarded == true
            let namesLease =
                (try? KeyspaceCommand(kind, decoding: body))?.namedLeases.isEmpty == false
            // The server undoes a recipe whatever has become of the login, but attaches no key for it.
            let login: Login = namesLease ? call.login : isGuarded ? .server : .none
            let payload = context.shard.prepare(kind, slice: body, to: call.group, by: login)
            context.shard.propose(
                calls.addingScope(of: call, to: payload),
                to: call.group,
                for: waiter
            )
            calls.tracer.didPropose(call, to: call.group, for: waiter)
            context.requestTurn()
        case .exceeded: reject(id, .noSpace)
        case .raisingAlarm: running[id]?.isRaisingAlarm = true
        }
    }

    private func watch(_ request: WatchCreateRequest, _ id: SlotID, _ call: Call) {
        // An earlier effect of the same step may have ended the recipe.
        guard running.contains(id), let machine = calls.machine(call) else { return }
        let stream = Self.watchStream(of: id)
        machine.watches.close(stream)
        running[id]?.isWatching = true
        deliver(machine.watches.create(request, on: stream, in: machine.keyspace))
        context.wakeWatches(machine, of: call.group)
    }

    private func report(_ leader: KeyValue, at revision: Int64, to call: Call) {
        guard calls.mayRead([Event(kv: leader)], call) else {
            return calls.fail(call, calls.interruption(of: call))
        }
        guard !calls.awaitsMetadata(call) else { return calls.fail(call, ErrorMapping.catchingUp) }
        calls.send(call, LeaderResponse(header: calls.header(call, revision: revision), kv: leader))
        if !calls.isWritable(call) { setWritable(call, false) }
    }

    private func reply(_ call: Call, _ answer: RecipeAnswer) {
        switch answer {
        case .lock(let key, let revision):
            calls.reply(
                call,
                LockResponse(header: calls.header(call, revision: revision), key: key)
            )
        case .campaign(let leader, let revision):
            let header = calls.header(call, revision: revision)
            calls.reply(call, CampaignResponse(header: header, leader: leader))
        case .proclaim(let revision):
            calls.reply(call, ProclaimResponse(header: calls.header(call, revision: revision)))
        }
    }

    private static func waiter(of id: SlotID) -> Waiter {
        Waiter(client: WaiterClient.recipes, request: id.number)
    }

    private static func watchStream(of id: SlotID) -> WatchStreamID {
        WatchStreamID(client: WaiterClient.recipes, request: id.number)
    }
}
