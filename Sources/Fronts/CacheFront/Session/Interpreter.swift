internal import MartletCacheStore
internal import MartletController
internal import MartletEnvironment
internal import MartletFormats
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime
internal import Synchronization

/// Executes one connection's requests in order, and gathers their replies.
///
/// A command on one key that this node serves runs at once. Any other begins a `Round`, which the
/// pipelined commands after it join.
final class Interpreter {
    let access: SessionAccess
    var output = RESPWriter()
    var input = Input.open {
        didSet { if input == .closed, oldValue != .closed { round?.blocking?.release(on: front) } }
    }

    /// Set by work whose cost does not follow from the size of its request; the session clears it.
    var mayHaveTakenLong = false

    private let front: CacheFront
    private let node: CacheNode

    /// Whether secrets may be sent, by the same rule as on the other ports.
    private let isPrivate: Bool
    let client: ClientState
    private var transaction = Transaction()

    /// The compilation time that remains for the current `SCRIPT` command, or for those of a transaction.
    private var loadBudget = ScriptBudget()
    private var round: Round?
    private var routing: Routing?

    /// Read once for each burst; every command in it had arrived by then.
    private(set) var now: Moment
    private var isReady = false

    /// While the buffers are used up, every command goes into a batch, whose replies have an `Allowance`.
    private var lacksBuffers = false

    /// When the next request stops waiting for the node to catch up; nil if none waits.
    private var catchUpDeadline: Instant?
    private var isCertificateRead = false

    /// The `HELLO` whose login is being checked.
    private var hello: Hello?

    init(_ front: CacheFront, number: UInt64, access: SessionAccess, isPrivate: Bool) {
        self.front = front
        node = front.node
        self.access = access
        self.isPrivate = isPrivate
        client = ClientState(front, id: number, access: access)
        now = front.node.now()
    }

    var isAdmitted: Bool { access.rejection == nil }

    var isIdle: Bool { round == nil }

    var isInTransaction: Bool { transaction.isOpen || transaction.watched.heldBytes > 0 }

    var heldBytes: Int { (round?.heldBytes ?? 0) + transaction.heldBytes }

    /// Whether RESP2's subscribed mode restricts the commands.
    private var isListening: Bool { output.version == .two && client.subscriber.isSubscribed }

    private var scripts: ScriptCommands {
        ScriptCommands(
            engine: node.scripts,
            tenant: access.identity.tenant,
            queued: transaction.scripts
        )
    }

    var hasSealedRound: Bool {
        guard let round else { return false }
        if case .collecting = round.phase { return false }
        return true
    }

    /// Returns false if the client's login has been revoked.
    func beginBurst(certificateName: @autoclosure () -> String?) -> Bool {
        now = node.now()
        // After a pause, input may be read before the tick that would notice it.
        front.context.shard.noteTime(now.instant)
        (isReady, lacksBuffers) = (front.isTrusted, client.claim.isExhausted)
        if isReady, !isCertificateRead, let image = front.context.shard.metadata {
            isCertificateRead = true
            if let name = certificateName() { access.logIn(byCertificate: name, in: image) }
        }
        return access.refresh(at: now) || !isReady
    }

    var isBlocked: Bool { round?.blocking != nil || client.wait != nil }

    var isFetching: Bool { round?.blocking?.isFetching == true }

    /// Charges the commands and the time since `beginBurst` to the tenant.
    func endBurst() {
        access.settle()
        client.activity.queued = transaction.isOpen ? transaction.queue?.calls.count ?? 0 : nil
        client.meter?.note(isBlocked: isBlocked, isSubscribed: client.subscriber.isSubscribed)
        if case .tenant(let tenant) = access.holder {
            node.chargeTime(since: now.instant, to: tenant)
        }
    }

    /// Charges and forgets the replies, which the caller has taken.
    func releaseOutput() {
        let count = output.count
        output.removeAll(keepingUpTo: Limits.outputBytes)
        front.context.pipeline.charge(access.identity, readBytes: count)
        client.meter?.publish(outputBytes: count)
    }

    /// Ends the claim on memory, unless batches are under way, whose sender then does.
    func releaseMemory() { if round?.transitBytes ?? 0 == 0 { client.claim.release() } }

    /// Closes the round to further commands, and returns false if none was being collected.
    func sealRound() -> Bool {
        guard let round, case .collecting = round.phase else { return false }
        round.phase = .ready
        return true
    }

    /// Writes some published messages if no reply is under way, and returns whether there were any.
    func writePushes() -> Bool {
        (round == nil || round?.blocking != nil) && client.subscriber.write(into: &output)
    }

    /// Runs a step, and discards its replies as `CLIENT REPLY` has asked.
    func muting<Result>(_ step: () -> Result) -> Result {
        guard client.replies != .on else { return step() }
        let (start, result) = (output.count, step())
        if client.replies != .on { output.truncate(to: start) }
        if client.replies == .skipping, !sealRound(), round == nil { client.replies = .on }
        return result
    }

    /// Ends the wait of a blocking command, and returns false if there is none.
    ///
    /// An attempt that is under way may have taken an element, so its result still decides.
    func unblock(withError isError: Bool) -> Bool {
        let error = RESPWriter.encode { $0.error("UNBLOCKED client unblocked via CLIENT UNBLOCK") }
        if let wait = client.wait {
            wait.deadline = .zero
            if isError { client.finish(with: error) }
            return true
        }
        guard let blocking = round?.blocking else { return false }
        blocking.end(with: isError ? error : nil, on: front)
        return true
    }

    func handle(_ request: Request) -> Outcome {
        let command = Command(request)
        guard isReady, command?.needsAudience != true || node.audience.isCurrent else {
            return awaitCatchUp()
        }
        catchUpDeadline = nil
        let wasSkipping = client.replies == .skipsNext
        if wasSkipping { client.replies = .skipping }
        let outcome = handle(request, as: command)
        if wasSkipping, !outcome.isConsumed { client.replies = .skipsNext }
        return outcome
    }

    private func handle(_ request: Request, as command: Command?) -> Outcome {
        client.activity.at = now.instant
        guard let command, !command.isInternal || access.isInternal else {
            // A web page can make a browser send an HTTP request here, whose body would run as commands.
            let isHTTP = request.keyword(0) == "post" || request.excerpt(0).lowercased() == "host:"
            return isHTTP ? (.quits, true) : reject(.unknownCommand(request))
        }
        let signature = command.signature
        guard signature.accepts(argumentCount: request.count) else {
            return reject(.arity(of: command.name))
        }
        do { try command.checkSubcommand(of: request) } catch { return reject(error) }
        if isListening, !command.isForSubscribers {
            return reject(.whileSubscribed(command, request))
        }
        let isOnConnection = signature.target == .connection
        // A backed key gets its version only when the write before WATCH has been committed.
        if isOnConnection || command == .watch, sealRound() {
            return (.proceeded, false)
        }
        // Replies are charged when they are sent, which must happen before their user is logged out.
        if command == .reset, output.count > 0 { return (.sleeps, false) }
        if !isOnConnection || ![.auth, .hello, .quit, .reset].contains(command) {
            if let outcome = admit(command, request, signature.access) { return outcome }
        }
        front.counters.commands[Int(command.rawValue)] += 1
        if isAdmitted { client.count(command, request, of: access.identity.tenant) }
        do throws(CommandError) {
            guard !isOnConnection else { return (try executeOnConnection(command, request), true) }
            if let denial = access.denial(of: command, request) { throw denial }
            try executeOnKeys(command, request, signature)
            return (.proceeded, true)
        } catch {
            return reject(error)
        }
    }

    /// Executes some of the plain commands that follow a handled request, if the burst has been admitted.
    func executePlainCommands(from parser: inout RequestParser) {
        guard round == nil, !transaction.isOpen, access.isAdmittedForBurst, let routing,
            let meter = client.meter, client.replies == .on, !isListening, !lacksBuffers
        else { return }
        let (front, access, store) = (front, access, front.view)
        let formerBytes = store.generatedBytes
        PlainCommands(
            routing: routing,
            tenant: access.identity.tenant,
            database: client.database,
            now: now,
            access: access.isUnrestricted ? nil : access
        ).execute(from: &parser, on: store, under: node.state, into: &output) { command, size in
            front.counters.commands[Int(command.rawValue)] += 1
            meter.count(command, byteCount: size)
            let isWrite = command.signature.access.contains(.write)
            if isWrite { client.hasWrittenToMemory = true }
            access.count(writing: isWrite ? size : 0)
        }
        access.charge(Surcharge(writtenBytes: store.generatedBytes &- formerBytes))
    }

    /// Writes the replies that are ready, and sends the operations that have none yet.
    func continueRound() -> Progress {
        let isAbandoned = input == .closed || front.isShuttingDown
        if client.isWaiting { return client.wait != nil && isAbandoned ? .quits : .blocked }
        guard let round, case .ready = round.phase else { return .blocked }
        let isOver = round.emit(into: &output, watched: &transaction.watched)
        if round.isCommitted { client.database = round.database }
        if isOver, round.isCommitted { scripts.load(round.scriptsToLoad, &loadBudget) }
        if isOver { self.round = nil }
        if isOver, round.auditFlush() { return .audits }
        // The session sends large replies before more are fetched.
        guard !isOver, !client.isWaiting, output.count < Limits.outputBytes else {
            return .proceeded
        }
        // A client that has left must take nothing, and one that waits would hold up a shutdown.
        if round.blocking != nil, isAbandoned { return .quits }
        if let call = round.blocking, call.isRepeated, !call.isLastAttempt, input == .paused {
            output.error("ERR not executed: too many requests wait behind a blocking command")
            return .quits
        }
        let (tenant, now) = (access.identity.tenant, now)
        let (hasLease, latest) = node.state.read(hint: front.router.shard.number) {
            ($0.hasLease(at: now), $0.routing(for: tenant))
        }
        let mayRun = hasLease && access.recheck() != .notReady
        // A node that was frozen must not execute what its client has given up on.
        guard mayRun || input != .closed else { return .quits }
        if latest == nil || round.wasRejected && round.deadline != nil {
            node.refreshRules(of: tenant)
        }
        guard mayRun else { return wait(in: round, for: .noLease) }
        guard let latest, !round.wasRejected else { return wait(in: round, for: .noOwner) }
        guard !latest.ownership.members.isEmpty else { return wait(in: round, for: .noMembers) }
        if let refusal = latest.rules.refusal { return wait(in: round, for: refusal) }
        routing = latest
        if round.writesToMemory(under: latest.rules) { client.hasWrittenToMemory = true }
        mayHaveTakenLong = true
        let sender = RoundSender(round, by: latest, for: client)
        return sender.send(in: output.version) ? .proceeded : .blocked
    }

    func finishLogin(_ outcome: LoginAttempt.Outcome) {
        let hello = hello.take()
        switch outcome {
        case .failure(let error): output.error(error)
        case .success(let login):
            if login != access.identity { (routing, transaction) = (nil, Transaction()) }
            if login.tenant != access.identity.tenant { client.subscriber.unsubscribeAll() }
            access.begin(login)
            if access.refresh(at: node.now()), !access.claimConnection() {
                client.isLeaving = true
                return output.error(SessionAccess.tooManyClients)
            }
            if let hello { client.greet(hello, &output) } else { output.ok() }
        }
    }

    /// Holds a request while the node catches up, and ends the connection if that takes too long.
    ///
    /// The request may be `MULTI`, `EXEC`, `SELECT` or `AUTH`. If only it failed, the following ones would run
    /// in a state that the client does not expect.
    private func awaitCatchUp() -> Outcome {
        if sealRound() { return (.proceeded, false) }
        let deadline = catchUpDeadline ?? now.instant + Limits.commandNanoseconds
        catchUpDeadline = deadline
        // A node that was frozen must not execute what its client has given up on.
        guard now.instant >= deadline || input == .closed else { return (.sleeps, false) }
        output.error(CommandError.noLease)
        return (.quits, true)
    }

    /// Returns nil if the command may run, and then it has been charged.
    private func admit(_ command: Command, _ request: Request, _ needs: Command.Access) -> Outcome?
    {
        let mayCompile = command == .eval || command == .evalRO || command == .script
        if mayCompile, isAdmitted, node.mustWait(access.identity.tenant, at: now) {
            return (sealRound() ? .proceeded : .sleeps, false)
        }
        let mayPublish =
            command.publishes || command == .exec || command.signature.target == .script
        if mayPublish, isAdmitted, node.messageBacklog.available(to: access.holder) < 0 {
            return (sealRound() ? .proceeded : .sleeps, false)
        }
        if command.mayTakeLong || command.isPubSub || command == .command {
            mayHaveTakenLong = true
        }
        let transfer: Transfer =
            needs.contains(.write) || command.publishes
            ? .write(byteCount: request.byteCount) : needs.isEmpty ? .none : .read
        switch access.admit(command, transfer, returnsData: reads(command, request)) {
        case nil: return nil
        case .notReady: return awaitCatchUp()
        case .loginRequired, .loginEnded, .denied:
            access.audit(command.name.uppercased(), "cache")
            return reject(access.protection ?? SessionAccess.loginRequired)
        case .tooManyConnections:
            if sealRound() { return (.proceeded, false) }
            output.error(SessionAccess.tooManyClients)
            return (.quits, true)
        // Redis clients do not retry, so a command above its quota is delayed instead of rejected.
        case .auditBacklog, .throttled: return (sealRound() ? .proceeded : .sleeps, false)
        }
    }

    private func reads(_ command: Command, _ request: Request) -> Bool {
        command == .exec
            ? transaction.queue?.hasReads == true : command.access(for: request).contains(.read)
    }

    private func reject(_ error: CommandError) -> Outcome {
        transaction.fail()
        if let round {
            round.add(reply: RESPWriter.encode { $0.error(error) })
            if round.isFull { round.phase = .ready }
        } else {
            output.error(error)
        }
        return (.proceeded, true)
    }

    private func executeOnKeys(
        _ command: Command,
        _ request: Request,
        _ signature: Command.Signature
    ) throws(CommandError) {
        if command == .watch {
            guard !transaction.isOpen else {
                throw CommandError("ERR Command 'watch' not allowed inside a transaction")
            }
            guard transaction.watched.versions.count + request.count - 1 <= Limits.watchedKeys
            else {
                throw CommandError("ERR a connection can watch at most \(Limits.watchedKeys) keys")
            }
        }
        let mayRunNow = round == nil && !transaction.isOpen && !lacksBuffers
        if mayRunNow, signature.target == .key, executeHere(command, request, signature.access) {
            if signature.access.contains(.write) { client.hasWrittenToMemory = true }
            return
        }
        guard command != .watch else { return try collect(isLast: true) { watch(request, in: $0) } }
        let call = makeCall(command, request.compacted)
        try collect(isLast: call.blocking != nil) { $0.add(call) }
    }

    private func watch(_ request: Request, in round: Round) {
        for index in 1..<request.count {
            let key = CacheKey(request[index].compacted, database: client.database)
            round.add(
                Round.Call(
                    operation: Operation(.keyversion, key),
                    isContinued: index + 1 < request.count
                )
            )
        }
    }

    /// An error in the arguments is the command's reply, and does not abort its transaction.
    private func makeCall(_ command: Command, _ request: Request) -> Round.Call {
        do throws(CommandError) {
            let isQueued = transaction.isOpen
            let script =
                command.signature.target == .script
                ? try scripts.script(of: command, request, isQueued: isQueued) : nil
            let operation = try Operation(
                command,
                request,
                database: transaction.queue?.database ?? client.database,
                script: script
            )
            if let script, transaction.queue != nil { transaction.scripts.add(script) }
            let blocking =
                isQueued ? nil : BlockingCall(operation, at: now, id: front.context.random.next())
            return Round.Call(operation: operation, blocking: blocking)
        } catch {
            return Round.Call(reply: RESPWriter.encode { $0.error(error) })
        }
    }

    /// Adds a command to the open transaction, or else to the round.
    private func collect(isLast: Bool = false, _ add: (Round) -> Void) throws(CommandError) {
        guard !transaction.isOpen else { return try enqueue(add) }
        let round = round ?? Round()
        (self.round, round.database) = (round, client.database)
        add(round)
        if round.isFull || isLast { round.phase = .ready }
    }

    /// Returns false if the command needs another node or a keyspace.
    private func executeHere(
        _ command: Command,
        _ request: Request,
        _ needs: Command.Access
    ) -> Bool {
        guard let routing, routing.rules.hasMemory,
            case let home = routing.rules.home(of: request[1], in: client.database),
            home.prefix == nil
        else { return false }
        let (key, tenant, now) = (
            CacheKey(request[1], database: client.database), access.identity.tenant, now
        )
        let backing = home.backedRule
        if let backing {
            guard needs == .read, !command.isOnCollection, routing.isCoherent(at: now),
                access.allows(.read, on: request[1], backedBy: backing)
            else { return false }
        }
        let store = front.view
        let formerBytes = store.generatedBytes
        defer { access.charge(Surcharge(writtenBytes: store.generatedBytes &- formerBytes)) }
        return node.state.withStripes(1 << store.stripe(of: key.partition), of: store) { state in
            guard state.serves(by: routing, at: now), needs == .read || !store.isFull,
                backing == nil || store.contains(key, of: tenant, now: now.milliseconds)
            else { return false }
            store.execute(
                command,
                request,
                on: key,
                of: tenant,
                now: now.milliseconds,
                reply: &output
            )
            return true
        }
    }

    private func enqueue(_ add: (Round) -> Void) throws(CommandError) {
        if let queue = transaction.queue {
            guard !queue.isFull, queue.requestBytes < node.inputBytesMax,
                queue.heldBytes < node.settings.nodeBytes / 4
            else { throw CommandError("ERR the transaction is too large") }
            add(queue)
        }
        output.status("QUEUED")
    }

    private func executeOnConnection(
        _ command: Command,
        _ request: Request
    ) throws(CommandError) -> Progress {
        switch command {
        case .quit:
            output.ok()
            return .quits
        case .reset:
            (transaction, routing, output.version) = (Transaction(), nil, .two)
            client.reset()
            access.begin(.anonymous)
            isCertificateRead = false
            output.status("RESET")
            // The next burst establishes who the client is.
            return .sleeps
        case .multi:
            try transaction.begin(in: client.database)
        case .discard: try transaction.discard()
        case .exec:
            round = try transaction.commit()
            loadBudget = ScriptBudget()
            round?.phase = .ready
            return .proceeded
        case .auth where !transaction.isOpen:
            guard request.count <= 3 else { throw .syntax }
            let user = request.count == 3 ? request[1] : ByteSlice(LoginAttempt.defaultUser)
            return try logIn(user, request[request.count - 1])
        case .hello where !transaction.isOpen: return try greet(Hello(request))
        case .unwatch where !transaction.isOpen: transaction.watched = WatchedKeys()
        case .script:
            try manageScripts(request)
            return .proceeded
        default:
            try answer(command, request)
            return .proceeded
        }
        output.ok()
        return .proceeded
    }

    private func answer(_ command: Command, _ request: Request) throws(CommandError) {
        guard transaction.isOpen else {
            guard let call = try client.execute(command, request, &output) else { return }
            return try collect(isLast: true) { $0.add(call) }
        }
        if command == .client, request.keyword(1) == "reply" { throw .inTransaction }
        if let denial = access.denial(of: command, request) { throw denial }
        let version = output.version
        guard command == .select else {
            return try enqueue {
                $0.add(request) { [client] in client.call(command, $0, in: version) }
            }
        }
        // SELECT applies to the queue at once, and to the connection only if EXEC succeeds.
        let selected = exchange(&client.database, with: transaction.queue?.database ?? 0)
        let call = client.call(command, request, in: version)
        transaction.queue?.database = exchange(&client.database, with: selected)
        try enqueue { $0.add(call) }
    }

    private func manageScripts(_ request: Request) throws(CommandError) {
        if let denial = access.denial(of: .script, request) { throw denial }
        // EXISTS is answered now, because at the commit it would see the scripts of later commands.
        if transaction.isOpen, request.keyword(1) != "exists" {
            return try enqueueScriptCommand(request)
        }
        loadBudget = ScriptBudget()
        let call = scripts.call(request, &loadBudget, in: output.version)
        try collect(isLast: true) { $0.add(call) }
    }

    private func enqueueScriptCommand(_ request: Request) throws(CommandError) {
        // The action runs while `transaction` is being modified, so it must not read it.
        let scripts = ScriptCommands(engine: node.scripts, tenant: access.identity.tenant)
        try enqueue {
            $0.add(request) { [unowned self, version = output.version] request in
                if let denial = access.rejection ?? access.denial(of: .script, request) {
                    return Round.Call(reply: RESPWriter.encode { $0.error(denial) })
                }
                mayHaveTakenLong = true
                return scripts.call(request, &loadBudget, in: version)
            }
        }
        if transaction.queue != nil { transaction.scripts.add(request) }
    }

    private func greet(_ hello: Hello) throws(CommandError) -> Progress {
        if let (user, secret) = hello.login {
            let progress = try logIn(user, secret)
            self.hello = hello
            return progress
        }
        guard isAdmitted else {
            throw access.protection
                ?? CommandError(
                    "NOAUTH HELLO needs a login: use AUTH first, or HELLO's option AUTH"
                )
        }
        client.greet(hello, &output)
        return .proceeded
    }

    private func logIn(_ user: ByteSlice, _ secret: ByteSlice) throws(CommandError) -> Progress {
        try access.beginLogin(of: user, secret, for: client.id, isPrivate: isPrivate)
        return .logsIn
    }

    private func wait(in round: Round, for reason: CommandError) -> Progress {
        round.wasRejected = false
        let deadline = round.deadline ?? now.instant + Limits.commandNanoseconds
        round.deadline = deadline
        guard now.instant >= deadline else { return .sleeps }
        let unanswered = round.unansweredCalls()
        front.counters.unavailable += UInt64(unanswered.count)
        round.fail(unanswered, with: reason)
        return .proceeded
    }
}
