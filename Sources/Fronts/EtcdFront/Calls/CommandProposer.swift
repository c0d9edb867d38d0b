internal import MartletEtcdWire
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel
internal import MartletNodeRuntime

/// Validates client requests as etcd does before Raft, and proposes them to the call's keyspace.
///
/// The outcome reaches the call's handler through `CallHandler.complete`.
struct CommandProposer {
    private let calls: ActiveCalls
    private let context: ShardContext

    init(_ calls: ActiveCalls) {
        self.calls = calls
        context = calls.context
    }

    /// Copies the message once, behind a command header, then decodes, validates and proposes it.
    ///
    /// `validate` returns the number of bytes by which the request may grow the keyspace.
    func propose<Request: WireMessage>(
        _ call: Call,
        _ kind: CommandKind,
        _ message: UnsafeRawBufferPointer,
        validate: (Request) throws(KeyspaceError) -> Int
    ) {
        guard let payload = prepare(call, kind, message),
            let request: Request = calls.decode(call, CommandHeader.body(of: payload))
        else { return }
        do throws(KeyspaceError) {
            if admits(call, growth: try validate(request)) { submit(call, payload) }
        } catch {
            calls.fail(call, error)
        }
    }

    /// Proposes a request that is already decoded or that the server has built for the client.
    func propose(_ call: Call, _ kind: CommandKind, _ request: some WireMessage, growth: Int = 0) {
        guard let payload = prepare(call, kind, body: request.encoded), admits(call, growth: growth)
        else { return }
        submit(call, payload)
    }

    private func prepare(_ call: Call, _ kind: CommandKind, body: ByteSlice) -> ByteSlice? {
        body.withUnsafeBytes { prepare(call, kind, $0) }
    }

    /// Returns the message behind a command header, or fails the call and returns nil.
    func prepare(_ call: Call, _ kind: CommandKind, _ message: UnsafeRawBufferPointer) -> ByteSlice?
    {
        let limit = context.settings.limits.raised(if: call.isLarge).requestBytes
        // A mirror adds its checkpoint to the largest value, so only the limit of a message applies to it.
        guard
            message.count <= limit
                || (kind == .txn || kind == .mirrorTxn)
                    && calls.machine(call)?.keyspace.isMirror == true
                || kind == .txn && Self.isGuardedPut(ByteSlice(copying: message), within: limit)
        else {
            calls.fail(call, KeyspaceError.requestTooLarge)
            return nil
        }
        let payload = context.shard.prepare(kind, body: message, to: call.group, by: call.login)
        guard payload.isEmpty else { return payload }
        calls.fail(call, ErrorMapping.keyspaceGone)
        return nil
    }

    /// Whether a transaction is one admissible put, conditional only on its key's mod revision.
    ///
    /// The condition does not count towards the limit, so that any stored value can be replaced safely.
    private static func isGuardedPut(_ message: ByteSlice, within limit: Int) -> Bool {
        guard let request = try? TxnRequest(decoding: message),
            request.compare.count == 1, request.success.count == 1, request.failure.isEmpty,
            case .requestPut(let put) = request.success[0].request,
            case .modRevision = request.compare[0].targetUnion
        else { return false }
        return request.compare[0].key == put.key && request.compare[0].rangeEnd.isEmpty
            && put.encodedLength <= limit && request.encodedLength == message.count
    }

    /// Proposes the payload that was prepared last for the call's keyspace.
    func submit(_ call: Call, _ payload: ByteSlice) {
        let payload = calls.addingScope(of: call, to: payload)
        guard calls.reserveForElection(payload.count, call) else { return }
        context.shard.propose(payload, to: call.group, for: call.waiter)
        calls.tracer.didPropose(call, to: call.group)
        context.requestTurn()
    }

    /// Like `submit`, but fails the call if the outcome of `request` may need a value that cannot be read.
    func submit(
        _ call: Call,
        _ payload: ByteSlice,
        _ kind: CommandKind,
        checking request: TxnRequest
    ) {
        guard let check = OperandCheck(request, by: call.login, in: calls.machine(call)) else {
            return submit(call, payload)
        }
        postpone(call, payload, kind, for: check.run) { [unowned calls] payload, _ in
            CommandProposer(calls).submit(call, payload)
        }
    }

    /// Runs `check` on a reader thread, and passes its result on with a payload that can be submitted.
    func postpone<Value: Sendable>(
        _ call: Call,
        _ payload: ByteSlice,
        _ kind: CommandKind,
        for check: @escaping @Sendable () -> Result<Value, GRPCStatus>,
        then proceed: @escaping (ByteSlice, Value) -> Void
    ) {
        // The largest request must fit, although its connection may still be charged for it.
        let charged = min(payload.count, context.budgets.requests.limit / 4)
        guard let lease = context.budgets.requests.lease(charged, for: call.holder) else {
            return calls.fail(call, ErrorMapping.tooManyRequests)
        }
        calls.offload(call, to: .readers, check) { [unowned calls] value in
            withExtendedLifetime(lease) {}
            // Other proposals may have taken the payload's sequence number.
            let body = CommandHeader.body(of: payload)
            let renewed = CommandProposer(calls).prepare(call, kind, body: body)
            if let renewed { proceed(renewed, value) }
        }
    }

    /// Whether `growth` more bytes fit the quota; if they do not, the call fails with `NOSPACE`.
    ///
    /// As in etcd, the call fails only once the alarm is raised, so the client's next request sees it.
    func admits(_ call: Call, growth: Int) -> Bool {
        switch checkQuota(of: call, growth: growth, alarmWaiter: call.waiter) {
        case .fits: return true
        case .exceeded: calls.fail(call, KeyspaceError.noSpace)
        case .raisingAlarm: calls.failAtNextCompletion(call)
        }
        return false
    }

    enum QuotaCheck {
        case fits

        /// The tenant's quota is exceeded, or the keyspace's and the `NOSPACE` alarm is already active.
        case exceeded

        /// The quota is exceeded and the alarm has been proposed; the waiter gets its completion.
        case raisingAlarm
    }

    func checkQuota(of call: Call, growth: Int, alarmWaiter: Waiter) -> QuotaCheck {
        let (shard, group) = (context.shard, call.group)
        if growth > 0, !calls.mayGrow(call) { return .exceeded }
        guard growth > 0, let quota = shard.quotaBytes, let machine = shard.keyspace(group),
            machine.inspect({ $0.byteCount }) + growth > quota, shard.quotaBytes(of: group) != nil
        else { return .fits }
        if machine.keyspace.alarms.isShortOfSpace { return .exceeded }
        let alarm = AlarmRequest(action: .activate, memberID: shard.node.number, alarm: .noSpace)
        shard.propose(.alarm, body: alarm.encoded, to: group, for: alarmWaiter)
        context.requestTurn()
        return .raisingAlarm
    }
}
