internal import MartletController
internal import MartletEnvironment
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel
internal import MartletNodeRuntime

/// The KV service: ranges, puts, deletions, transactions and compaction; also history and reverts.
final class KVHandler: CallHandler {
    /// A request that is served once its linearizable read completes.
    private enum PendingRead {
        case range(RangeRequest)
        case txn(TxnRequest)
        case history(HistoryRequest)
        case revert(RevertRequest)
    }

    private let calls: ActiveCalls
    private let proposer: CommandProposer
    private let responses: ResponseWriter
    private var pendingReads = SlotMap<PendingRead>()
    private var reservations = SlotMap<ResponseMemory.Reservation>()

    init(_ calls: ActiveCalls, _ responses: ResponseWriter) {
        self.calls = calls
        self.responses = responses
        proposer = CommandProposer(calls)
    }

    func receive(_ call: Call, _ message: ByteSlice) {
        guard call.method != .range else { return range(call, message) }
        message.withUnsafeBytes { receive(call, inPlace: $0) }
    }

    /// Handles a request that still lies in the connection's input, so a write is copied only once.
    func receive(_ call: Call, inPlace message: UnsafeRawBufferPointer) {
        switch call.method {
        case .put: if let payload = proposer.prepare(call, .put, message) { put(call, payload) }
        case .deleteRange: deleteRange(call, message)
        case .compact:
            proposer.propose(call, .compact, message) {
                (_: CompactionRequest) throws(KeyspaceError) in 0
            }
        case .txn: txn(call, message)
        case .range, .rangeStream: range(call, ByteSlice(copying: message))
        case .readHistory: history(call, ByteSlice(copying: message))
        case .revert: revert(call, ByteSlice(copying: message))
        default: preconditionFailure("\(call.method) is not a KV method")
        }
    }

    func complete(_ call: Call, _ result: CompletionResult) {
        switch result {
        case .applied(.success(.put(var response))):
            calls.completeHeader(&response.header, call)
            responses.reply(call, response)
        case .applied(.success(.deleteRange(var response))):
            calls.completeHeader(&response.header, call)
            responses.reply(call, response)
        case .applied(.success(.txn(var response))):
            calls.completeHeader(&response.header, call)
            responses.reply(call, response)
        case .applied(.success(.compaction(var response))):
            calls.completeHeader(&response.header, call)
            calls.reply(call, response)
        case .applied(.success(.reverted(let response))): responses.reply(call, response)
        case .readable:
            switch pendingReads.remove(call.id) {
            case .range(let request): read(call, request)
            case .txn(let request):
                // The method's policy, which has been checked again, does not include reading.
                do throws(KeyspaceError) {
                    try calls.require(KeyspaceRights(for: request), call)
                    read(call, request)
                } catch {
                    calls.fail(call, error)
                }
            case .history(let request): read(call, request)
            case .revert(let request): plan(call, request)
            case nil: return
            }
        default: calls.fail(call, ifFailed: result)
        }
    }

    func release(_ call: Call) {
        pendingReads.remove(call.id)
        reservations.remove(call.id)
    }

    private func put(_ call: Call, _ payload: ByteSlice) {
        guard let request: PutRequest = calls.decode(call, CommandHeader.body(of: payload)),
            accepts(call, request, returnsValues: request.prevKv, Keyspace.check)
        else { return }
        guard proposer.admits(call, growth: Keyspace.cost(of: request)) else { return }
        calls.context.countKey(request.key, of: call, byteCount: payload.count)
        guard request.ignoreValue || request.prevKv else { return proposer.submit(call, payload) }
        if request.ignoreValue { charge(call, keptBytes: valueBytes(of: request.key, call)) }
        let equivalent = TxnRequest(success: [RequestOp(request: .requestPut(request))])
        submit(call, payload, .put, checking: equivalent)
    }

    private func deleteRange(_ call: Call, _ message: UnsafeRawBufferPointer) {
        guard let payload = proposer.prepare(call, .deleteRange, message),
            let request: DeleteRangeRequest = calls.decode(call, CommandHeader.body(of: payload)),
            accepts(call, request, returnsValues: request.prevKv, Keyspace.check)
        else { return }
        calls.context.countKey(request.rangeEnd.isEmpty ? request.key : nil, of: call)
        guard request.prevKv else { return proposer.submit(call, payload) }
        let equivalent = TxnRequest(success: [RequestOp(request: .requestDeleteRange(request))])
        submit(call, payload, .deleteRange, checking: equivalent)
    }

    /// Fails the call if a write is invalid, or returns values that its caller may not read.
    private func accepts<Request>(
        _ call: Call,
        _ request: Request,
        returnsValues: Bool,
        _ check: (Request) throws(KeyspaceError) -> Void
    ) -> Bool {
        do throws(KeyspaceError) {
            try check(request)
            if returnsValues { try calls.require(.read, call) }
            return true
        } catch {
            calls.fail(call, error)
            return false
        }
    }

    private func range(_ call: Call, _ message: ByteSlice) {
        guard let request: RangeRequest = calls.decode(call, message),
            call.method != .range || calls.admit(call, RequestCost(request.priority, .read))
        else { return }
        do throws(KeyspaceError) {
            try Keyspace.check(request)
        } catch {
            return calls.fail(call, error)
        }
        if call.method == .rangeStream {
            guard request.isOrderStreamed else { return calls.fail(call, ErrorMapping.customSort) }
            guard !request.isFiltered else { return calls.fail(call, ErrorMapping.filters) }
        }
        if request.serializable { return read(call, request) }
        if calls.isOnLearner(call) { return calls.fail(call, ErrorMapping.learner) }
        pendingReads.insert(.range(request), for: call.id)
        calls.requestRead(call, of: call.group)
    }

    private func read(_ call: Call, _ request: RangeRequest) {
        guard let machine = calls.requireMachine(call) else { return }
        do throws(KeyspaceError) {
            if machine.isImporting { throw .importing(.inProgress) }
            if call.method == .rangeStream { return try stream(call, request, machine) }
            machine.counters.ranges &+= 1
            if machine.isGuarded { try machine.keyspace.authorize(request, by: call.login) }
            let key = request.rangeEnd.isEmpty ? request.key : nil
            let returned = request.keysOnly || request.countOnly ? nil : key
            calls.context.countKey(
                key,
                of: call,
                byteCount: returned.map { valueBytes(of: $0, call) } ?? 0
            )
            let short = try machine.inspect { (keyspace) throws(KeyspaceError) in
                try keyspace.range(request, stepsMax: Limits.keysReadOnLoopMax)
            }
            guard var response = short else {
                return responses.reply(call, offloading: request, in: machine, isShort: false)
            }
            calls.completeHeader(&response.header, call)
            responses.reply(call, range: response, to: request, in: machine)
        } catch {
            guard error == .value(.evicted) else { return calls.fail(call, error) }
            responses.reply(call, offloading: request, in: machine, isShort: true)
        }
    }

    private func stream(
        _ call: Call,
        _ request: RangeRequest,
        _ machine: KeyspaceMachine
    ) throws(KeyspaceError) {
        let latest = responses.latest(machine, isWhole: false, isShort: false)
        let keyspace = latest.keyspace
        try keyspace.authorize(request, by: call.login)
        let header = calls.header(call, revision: keyspace.revision.number)
        let range = try RangeStream(request, of: keyspace, header)
        responses.stream(call, StreamedResponse(range, following: latest))
    }

    private func history(_ call: Call, _ message: ByteSlice) {
        guard let request: HistoryRequest = calls.decode(call, message) else { return }
        guard request.query != nil else { return calls.fail(call, ErrorMapping.unknownQuery) }
        pendingReads.insert(.history(request), for: call.id)
        calls.requestRead(call, of: call.group)
    }

    private func read(_ call: Call, _ request: HistoryRequest) {
        guard let machine = calls.requireMachine(call) else { return }
        if machine.isImporting { return calls.fail(call, KeyspaceError.importing(.inProgress)) }
        let now = calls.context.wallClock.milliseconds
        responses.reply(call, from: machine, isSlow: false) { (keyspace) throws(KeyspaceError) in
            try keyspace.read(request, by: call.login, now: now)
        }
    }

    private func revert(_ call: Call, _ message: ByteSlice) {
        guard let request: RevertRequest = calls.decode(call, message) else { return }
        if let name = calls.context.shard.metadata?.keyspace(of: call.group)?.name,
            KeyspaceName.isSystem(TenantName.localName(of: name))
        {
            return calls.fail(call, ErrorMapping.revertOfSystemKeyspace)
        }
        pendingReads.insert(.revert(request), for: call.id)
        calls.requestRead(call, of: call.group)
    }

    /// Answers with the plan of a revert, or proposes it once there is room for its writes.
    private func plan(_ call: Call, _ request: RevertRequest) {
        guard let machine = calls.requireMachine(call) else { return }
        if machine.isImporting { return calls.fail(call, KeyspaceError.importing(.inProgress)) }
        let quotaBytes = calls.context.shard.quotaBytes
        let check = RevertCheck(request, by: call.login, in: machine, quotaBytes: quotaBytes)
        calls.offload(call, to: .readers, check.run) { [unowned self] plan in
            guard plan.cost == 0 || calls.mayGrow(call) else {
                return calls.fail(call, KeyspaceError.noSpace)
            }
            if request.isDryRun || plan.isRefused { return responses.reply(call, plan) }
            guard reserve(Int(plan.cost), call) else { return }
            charge(call, keptBytes: Int(plan.cost))
            let command = RevertCommand(
                request: request,
                cost: plan.cost,
                fileBytes: plan.fileBytes
            )
            proposer.propose(call, .revert, command)
        }
    }

    /// A read-only transaction needs no log entry, and no leader if its ranges are serializable.
    private func txn(_ call: Call, _ message: UnsafeRawBufferPointer) {
        guard let payload = proposer.prepare(call, .txn, message) else { return }
        let limits = calls.context.settings.limits.raised(if: call.isLarge).txn
        let request: TxnRequest
        do throws(DecodeError) {
            let body = CommandHeader.body(of: payload)
            request = try TxnRequest(decoding: body, allowing: limits.total)
        } catch {
            return calls.fail(call, .undecodable(error))
        }
        do throws(KeyspaceError) {
            try Keyspace.check(request, within: limits)
            try calls.require(KeyspaceRights(for: request), call)
        } catch {
            return calls.fail(call, error)
        }
        calls.context.countKey(request.leadingKey, of: call, byteCount: message.count)
        if Keyspace.isReadOnly(request) {
            // An operation has seven bytes or more on the wire.
            let decoded = min(message.count / 7, limits.total) * Limits.decodedOperationBytes
            guard calls.admit(call, RequestCost(.interactive, .read)),
                calls.retain(message.count + decoded, for: call)
            else { return }
            if request.isSerializable { return read(call, request) }
            pendingReads.insert(.txn(request), for: call.id)
            return calls.requestRead(call, of: call.group)
        }
        guard calls.mayPropose(call),
            calls.admit(
                call,
                RequestCost(.interactive, .write(byteCount: message.count)),
                returnsData: request.asksForData
            ),
            proposer.admits(call, growth: Keyspace.cost(of: request))
        else { return }
        charge(call, keptBytes: request.keptBytes { valueBytes(of: $0, call) })
        if Keyspace.isMirrorWrite(request) {
            guard let payload = proposer.prepare(call, .mirrorTxn, message) else { return }
            submit(call, payload, .mirrorTxn, checking: request)
        } else if limits == .standard || TxnLimits.standard.admits(request) {
            submit(call, payload, .txn, checking: request)
        } else if let payload = proposer.prepare(call, .largeTxn, message) {
            submit(call, payload, .largeTxn, checking: request)
        }
    }

    /// Proposes a write once there is memory for its response.
    private func submit(
        _ call: Call,
        _ payload: ByteSlice,
        _ kind: CommandKind,
        checking request: TxnRequest
    ) {
        let check = reserveAtOnce(call, request) {
            proposer.submit(call, payload, kind, checking: request)
        }
        guard let check else { return }
        proposer.postpone(call, payload, kind, for: check.run) {
            [unowned self] payload, byteCount in
            if reserve(byteCount, call) { proposer.submit(call, payload, kind, checking: request) }
        }
    }

    /// Reserves the response's memory and proceeds, or returns the check that must first find its size.
    private func reserveAtOnce(
        _ call: Call,
        _ request: TxnRequest,
        then proceed: () -> Void
    ) -> ResponseCheck? {
        if let check = responseCheck(call, request) {
            guard let byteCount = check.knownByteCount else { return check }
            guard reserve(byteCount, call) else { return nil }
        }
        proceed()
        return nil
    }

    private func responseCheck(_ call: Call, _ request: TxnRequest) -> ResponseCheck? {
        guard request.asksForData else { return nil }
        let limit = responses.encodedBytesMax(call)
        return ResponseCheck(request, by: call.login, in: calls.machine(call), limit: limit)
    }

    /// Reserves memory until the call ends, or fails the call and returns false.
    private func reserve(_ byteCount: Int, _ call: Call) -> Bool {
        guard let memory = calls.requireMachine(call)?.responseMemory else { return false }
        guard byteCount > memory.unreservedBytesMax else { return true }
        guard let reservation = memory.reserve(byteCount) else {
            // A retry does not help a response that has found no room even alone.
            let status =
                byteCount > memory.assuredBytes && !memory.isContended
                ? ErrorMapping.responseTooLarge(byteCount, limit: memory.assuredBytes)
                : ErrorMapping.tooManyRequests
            calls.fail(call, status)
            return false
        }
        reservations.insert(reservation, for: call.id)
        return true
    }

    /// A revert, or a put with `ignore_value`, stores values that its request does not carry.
    private func charge(_ call: Call, keptBytes: Int) {
        guard keptBytes > 0 else { return }
        calls.context.pipeline.charge(call.request.identity, storedBytes: keptBytes)
    }

    private func valueBytes(of key: ByteSlice, _ call: Call) -> Int {
        guard let keyspace = calls.machine(call)?.keyspace,
            let cursor = try? RangeCursor(RangeRequest(key: key), in: keyspace)
        else { return 0 }
        return cursor.summary { _, valueBytes in valueBytes }.measure
    }

    private func read(_ call: Call, _ request: TxnRequest) {
        guard let check = reserveAtOnce(call, request, then: { answer(call, request) }) else {
            return
        }
        calls.offload(call, to: .readers, check.run) { [unowned self] byteCount in
            if reserve(byteCount, call) { answer(call, request) }
        }
    }

    private func answer(_ call: Call, _ request: TxnRequest) {
        guard let machine = calls.requireMachine(call) else { return }
        if machine.isImporting { return calls.fail(call, KeyspaceError.importing(.inProgress)) }
        let header = calls.header(call, revision: 0)
        let isLarge = machine.inspect { $0.keysHeld } > Limits.keysInTransactionOnLoopMax
        responses.reply(call, from: machine, isSlow: isLarge && request.readsRanges) {
            [reservation = reservations[call.id]] (keyspace) throws(KeyspaceError) in
            // The job may outlive a cancelled call.
            defer { withExtendedLifetime(reservation) {} }
            var response = try keyspace.read(request, by: call.login)
            response.header = header
            response.header?.revision = keyspace.revision.number
            return response
        }
    }
}

extension RangeRequest {
    /// A range is bulk work unless it is one key or a small page.
    fileprivate var priority: RequestPriority {
        rangeEnd.isEmpty || limit > 0 && limit <= Limits.keysReadOnLoopMax ? .interactive : .bulk
    }
}

extension TxnRequest {
    fileprivate var isSerializable: Bool {
        (success + failure).allSatisfy { operation in
            guard case .requestRange(let range)? = operation.request else { return false }
            return range.serializable
        }
    }

    /// Whether the transaction reads or compares more than single keys.
    fileprivate var readsRanges: Bool {
        compare.contains { !$0.rangeEnd.isEmpty }
            || (success + failure).contains { operation in
                switch operation.request {
                case .requestRange(let range): !range.rangeEnd.isEmpty
                case .requestTxn(let nested): nested.readsRanges
                case .requestPut, .requestDeleteRange, nil: false
                }
            }
    }
}
