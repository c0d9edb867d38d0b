internal import MartletBytes
internal import MartletController
internal import MartletEnvironment
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletKeyspace
internal import MartletKeyspaceModel
internal import MartletModel
internal import MartletSessions

/// Sends responses that may be large, producing their bytes only as fast as the client reads.
///
/// Work that would block the shard runs on a worker, on a copy-on-write copy of the keyspace. A direct call
/// has the same limits, but gets each response whole and as a value.
final class ResponseWriter {
    /// A response that waits for its call to become writable.
    private enum Paused {
        case large(LargeResponse)
        case longRange(LongRange)
        case stream(StreamedResponse)
    }

    private enum RangeResult {
        /// A page of usual size, already encoded.
        case page(ByteSlice)
        case long(LongRange)
        case whole(RangeResponse)
    }

    private let calls: ActiveCalls
    private var paused = SlotMap<Paused>()

    /// The charges for responses that have been encoded whole.
    private var leases = SlotMap<BudgetLease>()

    init(_ calls: ActiveCalls) { self.calls = calls }

    /// Replies with a range: at once if it is small, otherwise piece by piece.
    func reply(_ call: Call, range response: RangeResponse) {
        let length = response.encodedLength
        guard length > Limits.streamBacklogBytes else { return calls.reply(call, response) }
        if let status = Self.sizeError(length) { return calls.fail(call, status) }
        if call.isDirect { return calls.reply(call, response) }
        begin(call, LargeResponse(response))
    }

    /// Replies with a message that is rarely large; if it is, a worker encodes it.
    ///
    /// The request has been executed, so a full worker queue does not fail the call.
    func reply(_ call: Call, _ response: some WireMessage) {
        let length = response.encodedLength
        guard length > Limits.streamBacklogBytes else { return calls.reply(call, response) }
        if let status = Self.sizeError(length, limit: encodedBytesMax(call)) {
            return calls.fail(call, status)
        }
        if call.isDirect { return calls.reply(call, response) }
        calls.offload(call, to: .workers, as: .continuation) {
            .success(SplicedMessage(response))
        } then: { [unowned self] in
            begin(call, encoded: $0)
        }
    }

    /// Replies with the result of `make`, which runs on a worker if it `isSlow`.
    func reply<Response: WireMessage>(
        _ call: Call,
        isSlow: Bool,
        _ make: @escaping @Sendable () -> Result<Response, GRPCStatus>
    ) {
        guard isSlow else {
            switch make() {
            case .success(let response): return reply(call, response)
            case .failure(let status): return calls.fail(call, status)
            }
        }
        reply(call, on: .workers, make)
    }

    /// Replies with what `read` finds: on the shard, unless it `isSlow` or needs an evicted value.
    func reply<Response: WireMessage>(
        _ call: Call,
        from machine: KeyspaceMachine,
        isSlow: Bool,
        _ read: @escaping @Sendable (Keyspace) throws(KeyspaceError) -> Response
    ) {
        do throws(KeyspaceError) {
            if !isSlow { return reply(call, try machine.inspect(read)) }
        } catch {
            guard error == .value(.evicted) else { return calls.fail(call, error) }
        }
        let keyspace = readable(machine, isWhole: true, isShort: !isSlow)
        reply(call, on: JobPool(reading: keyspace)) {
            Self.attempt { () throws(KeyspaceError) in try read(keyspace) }
        }
    }

    private func reply<Response: WireMessage>(
        _ call: Call,
        on pool: JobPool,
        _ make: @escaping @Sendable () -> Result<Response, GRPCStatus>
    ) {
        if call.isDirect {
            return calls.offload(call, to: pool, make) { [unowned self] in reply(call, $0) }
        }
        let limit = encodedBytesMax(call)
        calls.offload(call, to: pool) {
            make().flatMap { response -> Result<SplicedMessage, GRPCStatus> in
                if let status = Self.sizeError(response.encodedLength, limit: limit) {
                    return .failure(status)
                }
                return .success(SplicedMessage(response))
            }
        } then: { [unowned self] in
            begin(call, encoded: $0)
        }
    }

    /// Replies with a range that has too many keys for the shard, or that `isShort` but has evicted values.
    func reply(
        _ call: Call,
        offloading request: RangeRequest,
        in machine: KeyspaceMachine,
        isShort: Bool
    ) {
        let isWholeRange = call.isDirect && !request.rangeEnd.isEmpty
        let keyspace = readable(machine, isWhole: isWholeRange, isShort: isShort)
        let header = calls.header(call, revision: keyspace.revision.number)
        calls.offload(call, to: JobPool(reading: keyspace)) {
            Self.read(request, in: keyspace, header, isWhole: call.isDirect, isShort: isShort)
        } then: { [unowned self] result in
            switch result {
            case .whole(let response): reply(call, range: response)
            case .page(let encoded): begin(call, encoded: SplicedMessage(encoded: encoded))
            case .long(let range):
                calls.sendHeaders(call)
                if calls.sendBody(call, range.opening(), beginsMessage: true) { pump(call, range) }
            }
        }
    }

    /// Sends a stream of messages that workers produce one batch at a time.
    func stream(_ call: Call, _ response: StreamedResponse) {
        calls.sendHeaders(call)
        refill(call, response, as: .fresh)
    }

    /// Whether the call's response is under way, and no longer needs the replica.
    func isResponding(to call: Call) -> Bool {
        (paused.contains(call.id) || calls.hasJob(call)) && !calls.readsFiles(call)
    }

    /// Continues the call's response, if one was waiting for the client.
    func resume(_ call: Call) {
        switch paused.remove(call.id) {
        case .large(let response): pump(call, response)
        case .longRange(let range): pump(call, range)
        case .stream(let response): pump(call, response)
        case nil: return
        }
    }

    func release(_ call: Call) {
        paused.remove(call.id)
        leases.remove(call.id)
    }

    /// Returns a copy for another thread; a response that is built whole may load only so much.
    func readable(_ machine: KeyspaceMachine, isWhole: Bool, isShort: Bool) -> Keyspace {
        machine.readable(
            bytesMax: isWhole ? machine.responseMemory.loadedBytesMax : nil,
            admits: isShort || machine.inspect { $0.byteCount } <= Limits.cachedScanBytesMax
        )
    }

    private static func attempt<Value>(
        _ read: () throws(KeyspaceError) -> Value
    ) -> Result<Value, GRPCStatus> {
        Result(catching: read).mapError { ErrorMapping.status(of: $0) }
    }

    private static func sizeError(
        _ length: Int,
        limit: Int = Limits.responseBytesMax
    ) -> GRPCStatus? {
        length > limit ? .tooLarge(length, limit: limit) : nil
    }

    /// The size of the largest response that may be encoded whole, which must fit a tenant's share.
    func encodedBytesMax(_ call: Call) -> Int {
        guard case .tenant = call.holder else { return Limits.responseBytesMax }
        return calls.context.budgets.heldResponses.limit / 2
    }

    /// Charges a tenant for the encoded bytes that its call keeps, or ends the call and returns false.
    private func hold(_ byteCount: Int, for call: Call) -> Bool {
        guard case .tenant = call.holder, calls.isActive(call) else { return true }
        leases.remove(call.id)
        let lease = calls.context.budgets.heldResponses.lease(byteCount, for: call.holder)
        if let lease {
            leases.insert(lease, for: call.id)
        } else {
            calls.end(call, ErrorMapping.clientTooSlow)
        }
        return lease != nil
    }

    private func begin(_ call: Call, encoded: SplicedMessage) {
        if hold(encoded.count, for: call) { begin(call, LargeResponse(encoded)) }
    }

    private func pause(_ call: Call, _ response: Paused) {
        if calls.isActive(call) { paused.insert(response, for: call.id) }
    }

    private func begin(_ call: Call, _ response: LargeResponse) {
        calls.sendHeaders(call)
        if calls.sendBody(call, response.opening(), beginsMessage: true) { pump(call, response) }
    }

    private func pump(_ call: Call, _ response: LargeResponse) {
        var response = response
        while calls.isWritable(call) {
            guard let piece = response.piece() else {
                if calls.sendBody(call, response.closing()) { calls.end(call, .ok) }
                return
            }
            guard calls.sendBody(call, piece) else { return }
        }
        pause(call, .large(response))
    }

    /// Lowers the limit of a direct caller's page, which counts keys, until its values can be loaded at once.
    private static func shortened(
        _ request: RangeRequest,
        in keyspace: Keyspace
    ) throws(KeyspaceError) -> RangeRequest {
        guard keyspace.evictedByteCount > 0, request.sortTarget == .key else { return request }
        var page = request
        while page.limit > 1 {
            let summary = try RangeCursor(page, in: keyspace).summary { _, valueBytes in valueBytes
            }
            guard summary.measure > Limits.directPageBytesMax else { break }
            page.limit = max(1, min(page.limit, summary.count) / 2)
        }
        return page
    }

    private static func read(
        _ request: RangeRequest,
        in keyspace: Keyspace,
        _ header: ResponseHeader,
        isWhole: Bool,
        isShort: Bool
    ) -> Result<RangeResult, GRPCStatus> {
        do throws(KeyspaceError) {
            if isWhole {
                var response = try keyspace.range(shortened(request, in: keyspace))
                response.header = header
                return .success(.whole(response))
            }
            // Evicted values are measured first, because reading them takes memory.
            let isResident = keyspace.evictedByteCount == 0
            if isResident, var page = try keyspace.range(request, stepsMax: Limits.keysOfPageMax) {
                page.header = header
                if page.encodedLength <= Limits.pageBytesMax {
                    return .success(.page(page.encoded))
                }
            }
            var range = try LongRange(request, in: keyspace, header)
            if !isResident,
                range.encodedLength <= (isShort ? Limits.streamBacklogBytes : Limits.pageBytesMax)
            {
                let response = try range.whole()
                return .success(isShort ? .whole(response) : .page(response.encoded))
            }
            if let status = sizeError(range.encodedLength) { return .failure(status) }
            return .success(.long(range))
        } catch {
            return .failure(ErrorMapping.status(of: error))
        }
    }

    private func pump(_ call: Call, _ range: LongRange) {
        guard calls.isWritable(call) else { return pause(call, .longRange(range)) }
        calls.offload(call, to: range.pool, as: .continuation) {
            var rest = range
            let piece = Self.attempt { () throws(KeyspaceError) in
                try rest.piece(bytes: Limits.workerPieceBytes)
            }
            return piece.map { (rest: rest, piece: $0) }
        } then: { [unowned self] result in
            // Other calls may have taken the room meanwhile; the piece is then made again.
            guard calls.isWritable(call) else { return pause(call, .longRange(range)) }
            guard calls.sendBody(call, result.piece.bytes) else { return }
            guard result.piece.isLast else { return pump(call, result.rest) }
            // One large value can fill the stream's queue, so the last fields wait for the client too.
            pump(call, LargeResponse(SplicedMessage(encoded: result.rest.closing())))
        }
    }

    private func refill(_ call: Call, _ response: StreamedResponse, as standing: JobAdmission) {
        calls.offload(call, to: response.pool, as: standing) {
            var response = response
            return Self.attempt { () throws(KeyspaceError) in
                try response.refill(isFramed: !call.isDirect) ? response : nil
            }
        } then: { [unowned self] (response: StreamedResponse?) in
            guard let response else { return calls.end(call, .ok) }
            if hold(response.batchBytes, for: call) { pump(call, response) }
        }
    }

    private func pump(_ call: Call, _ response: StreamedResponse) {
        var response = response
        while calls.isWritable(call) {
            switch response.takeReady() {
            case .framed(let bytes): _ = calls.sendBody(call, bytes, beginsMessage: true)
            case .value(let message): calls.send(call, message, isPaced: true)
            case nil: return refill(call, response, as: .continuation)
            }
        }
        pause(call, .stream(response))
    }
}
