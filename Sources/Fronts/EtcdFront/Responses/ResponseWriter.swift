internal import MartletController
internal import MartletEnvironment
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel
internal import MartletNodeRuntime

/// Sends responses that may be large, producing their bytes only as fast as the client reads.
///
/// Work that would block the shard runs on a worker, on a copy-on-write copy of the keyspace. A direct call
/// has the same limits, but gets each response whole and as a value.
final class ResponseWriter {
    /// A response that waits for its call to become writable.
    private enum Paused {
        case large(LargeResponse)
        case longRange(LongRange, LatestKeyspace)

        /// The last fields of a long range.
        case closing(ByteSlice)
        case stream(StreamedResponse)

        var copy: (keyspace: Keyspace, isShared: Bool)? {
            switch self {
            case .longRange(_, let latest): (latest.keyspace, true)
            case .stream(let response): response.copy
            case .large, .closing: nil
            }
        }
    }

    private enum RangeResult {
        /// A page of usual size, already encoded.
        case page(ByteSlice)
        case long(LongRange)
        case whole(RangeResponse)
    }

    /// A range that a job reads in the state that the keyspace has when the job starts.
    private struct RangeJob {
        let request: RangeRequest
        let latest: LatestKeyspace

        /// Whether it has few keys, but evicted or large values.
        let isShort: Bool

        /// Whether the result may be a page, for which there must be room in the budget.
        var allowsPage = true
    }

    private let calls: ActiveCalls
    private var paused = SlotMap<Paused>()

    /// The charges for the memory that responses keep while they wait for their clients.
    private var leases = SlotMap<BudgetLease>()

    /// The calls that may keep a copy of a keyspace, oldest first, and when these are counted next.
    private var longCalls: [Call] = []
    private var nextCount = Instant.zero

    /// The cached values in each snapshot's copy, their sum, and its charge.
    private var pins = SlotMap<Int>()
    private var pinnedBytes = 0
    private let pinCharge: PoolCharge
    private var pinChargeMax = 0

    init(_ calls: ActiveCalls) {
        self.calls = calls
        pinCharge = PoolCharge(to: calls.context.settings.pools.requests)
    }

    /// Replies with a range that the shard has read: at once if it is small, otherwise piece by piece.
    func reply(
        _ call: Call,
        range response: RangeResponse,
        to request: RangeRequest,
        in machine: KeyspaceMachine
    ) {
        let length = response.encodedLength
        guard isPaced(length, for: call) else { return calls.reply(call, response) }
        if let status = Self.sizeError(length) { return calls.fail(call, status) }
        if call.isDirect { return calls.reply(call, response) }
        // The cache may evict the values while the response waits.
        if machine.inspect({ $0.valueLayout == nil }) || holdSpare(length, for: call) {
            return begin(call, LargeResponse(response, isShared: true))
        }
        let latest = latest(machine, isWhole: false, isShort: true)
        run(call, RangeJob(request: request, latest: latest, isShort: true, allowsPage: false))
    }

    /// Whether a reply goes out in pieces, as there is room; a small one would take more memory to wait.
    private func isPaced(_ length: Int, for call: Call) -> Bool {
        length > Limits.streamBacklogBytes
            || length > Limits.smallOutputBytes && !calls.takesWholeReply(call)
    }

    /// Replies with a message that is rarely large; if it is, a worker encodes it.
    ///
    /// The request has been executed, so a full worker queue does not fail the call.
    func reply(_ call: Call, _ response: some WireMessage) {
        let length = response.encodedLength
        guard isPaced(length, for: call) else { return calls.reply(call, response) }
        if let status = Self.sizeError(length, limit: encodedBytesMax(call)) {
            return calls.fail(call, status)
        }
        if call.isDirect { return calls.reply(call, response) }
        calls.offload(call, to: .workers, as: .continuation) {
            .success(LargeResponse(response))
        } then: { [unowned self] in
            begin(call, $0)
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
        reply(call, on: .workers, make) { true }
    }

    /// Replies with a hash of the keyspace; a job that waits for a worker keeps no copy of its own.
    func reply<Response: WireMessage>(
        _ call: Call,
        hashing machine: KeyspaceMachine,
        _ hash: @escaping @Sendable (Keyspace) -> Result<Response, GRPCStatus>
    ) {
        let current = machine.keyspace
        guard current.byteCount > Limits.bytesHashedOnLoopMax else {
            return reply(call, isSlow: false) { hash(current) }
        }
        let (latest, pool) = (machine.latest(admits: false), pinCharge.pool)
        reply(call, isSlow: true) {
            let keyspace = latest.keyspace
            return withExtendedLifetime(PoolCharge(keyspace.cachedByteCount, to: pool)) {
                hash(keyspace)
            }
        }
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
        let latest = latest(machine, isWhole: true, isShort: !isSlow)
        reply(call, on: JobPool(reading: latest.keyspace)) {
            Self.attempt { () throws(KeyspaceError) in try read(latest.keyspace) }
        } if: { [unowned self] in
            mayStillRead(call)
        }
    }

    private func reply<Response: WireMessage>(
        _ call: Call,
        on pool: JobPool,
        _ make: @escaping @Sendable () -> Result<Response, GRPCStatus>,
        if isAllowed: @escaping () -> Bool
    ) {
        if call.isDirect {
            return calls.offload(call, to: pool, make) { [unowned self] in
                if isAllowed() { reply(call, $0) }
            }
        }
        let limit = encodedBytesMax(call)
        calls.offload(call, to: pool) {
            make().flatMap { response -> Result<LargeResponse, GRPCStatus> in
                if let status = Self.sizeError(response.encodedLength, limit: limit) {
                    return .failure(status)
                }
                return .success(LargeResponse(response))
            }
        } then: { [unowned self] in
            if isAllowed() { begin(call, $0) }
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
        let latest = latest(machine, isWhole: isWholeRange, isShort: isShort)
        run(call, RangeJob(request: request, latest: latest, isShort: isShort))
    }

    private func run(_ call: Call, _ job: RangeJob, as standing: JobAdmission = .fresh) {
        let header = calls.header(call, revision: 0)
        calls.offload(call, to: JobPool(reading: job.latest.keyspace), as: standing) {
            Self.read(job, of: call, header)
        } then: { [unowned self] result in
            guard mayStillRead(call) else { return }
            switch result {
            case .whole(let response)
            where call.isDirect || !isPaced(response.encodedLength, for: call):
                if let status = Self.sizeError(response.encodedLength) {
                    return calls.fail(call, status)
                }
                calls.reply(call, response)
            case .page(let encoded) where holdSpare(encoded.count, for: call):
                begin(call, LargeResponse(encoded: encoded))
            case .page, .whole:
                var job = job
                job.allowsPage = false
                run(call, job, as: .continuation)
            case .long(let range):
                guard hold(range.heldBytes, for: call) else { return }
                limitCopies(adding: call)
                calls.sendHeaders(call)
                if calls.sendBody(call, range.opening(), beginsMessage: true) {
                    pump(call, range, job.latest)
                }
            }
        }
    }

    /// Fails a call that has lost its access, because its job may have seen what was written after that.
    private func mayStillRead(_ call: Call) -> Bool {
        guard calls.reauthorize(call) else { return false }
        do throws(KeyspaceError) {
            try calls.require(.read, call)
            return true
        } catch {
            calls.fail(call, error)
            return false
        }
    }

    /// Sends a stream of messages that workers produce one batch at a time.
    func stream(_ call: Call, _ response: StreamedResponse) {
        limitCopies(adding: call)
        if let (keyspace, isShared) = response.copy, !isShared { pin(keyspace, for: call) }
        calls.sendHeaders(call)
        refill(call, response, as: .fresh)
    }

    /// Copies that are made at about the same time share their values, so the charge stops at their limit.
    private func pin(_ keyspace: Keyspace, for call: Call) {
        guard calls.isActive(call), keyspace.cachedByteCount > 0, let machine = calls.machine(call)
        else { return }
        pins.insert(keyspace.cachedByteCount, for: call.id)
        pinnedBytes += keyspace.cachedByteCount
        pinChargeMax = machine.responseMemory.pinnedBytesMax
        pinCharge.set(min(pinnedBytes, pinChargeMax))
    }

    /// Ends paused calls whose copies keep too many values; only a new call can add a copy.
    private func limitCopies(adding new: Call) {
        defer { longCalls.append(new) }
        guard calls.context.now >= nextCount else { return }
        nextCount = calls.context.now + Limits.pinCountNanoseconds
        longCalls.removeAll { !calls.isActive($0) }
        var copies = PinnedCopies()
        for call in longCalls {
            guard let (keyspace, isShared) = paused[call.id]?.copy else { continue }
            // A shared copy that still follows its keyspace keeps nothing of its own.
            let follows =
                isShared && calls.machine(call)?.inspect { keyspace.isContinued(by: $0) } == true
            if !follows { copies.add(keyspace, isShared: isShared, of: call) }
        }
        guard let bytesMax = calls.machine(new)?.responseMemory.pinnedBytesMax else { return }
        let limit = pinCharge.pool.limit(upTo: bytesMax, held: pinCharge.byteCount)
        for call in copies.excess(over: limit) { calls.end(call, ErrorMapping.clientTooSlow) }
    }

    /// Whether the call's response is under way, and no longer needs the replica.
    func isResponding(to call: Call) -> Bool {
        (paused.contains(call.id) || calls.hasJob(call)) && !calls.readsFiles(call)
    }

    /// Continues the call's response, if one was waiting for the client.
    func resume(_ call: Call) {
        switch paused.remove(call.id) {
        case .large(let response): pump(call, response)
        case .longRange(let range, let latest): pump(call, range, latest)
        case .closing(let fields): close(call, with: fields)
        case .stream(let response): pump(call, response)
        case nil: return
        }
    }

    func release(_ call: Call) {
        paused.remove(call.id)
        leases.remove(call.id)
        guard pinnedBytes > 0, let byteCount = pins.remove(call.id) else { return }
        pinnedBytes -= byteCount
        pinCharge.set(min(pinnedBytes, pinChargeMax))
    }

    /// Returns the keyspace for another thread; a response that is built whole may load only so much.
    func latest(_ machine: KeyspaceMachine, isWhole: Bool, isShort: Bool) -> LatestKeyspace {
        machine.latest(
            bytesMax: isWhole ? machine.responseMemory.loadedBytesMax : nil,
            admits: isShort
                || machine.inspect { $0.byteCount } <= machine.responseMemory.cachedScanBytesMax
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
        return calls.context.budgets.heldResponses.limitMax / 2
    }

    /// Charges the bytes that a call keeps, or ends the call and returns false.
    private func hold(_ byteCount: Int, for call: Call) -> Bool {
        guard byteCount > 0, calls.isActive(call) else { return true }
        leases.remove(call.id)
        let lease = calls.context.budgets.heldResponses.lease(byteCount, for: call.holder)
        if let lease {
            leases.insert(lease, for: call.id)
        } else {
            calls.end(call, ErrorMapping.clientTooSlow)
        }
        return lease != nil
    }

    /// Charges bytes that could also be read piece by piece; false if that leaves too little for others.
    private func holdSpare(_ byteCount: Int, for call: Call) -> Bool {
        guard let lease = calls.context.budgets.spareLease(byteCount, for: call.holder) else {
            return false
        }
        if calls.isActive(call) { leases.insert(lease, for: call.id) }
        return true
    }

    /// Whether a response that has to wait needs no further charge.
    private func isPaidFor(_ response: LargeResponse, _ call: Call) -> Bool {
        if leases.contains(call.id) { return true }
        if case .tenant = call.holder { return false }
        // These reserve the memory of a large response before they run, and may exceed this budget.
        return [.txn, .put, .deleteRange].contains(call.method)
            && response.heldBytes > Limits.streamBacklogBytes
    }

    private func pause(_ call: Call, _ response: Paused) {
        if calls.isActive(call) { paused.insert(response, for: call.id) }
    }

    private func begin(_ call: Call, _ response: LargeResponse) {
        calls.sendHeaders(call)
        if calls.sendBody(call, response.prefix, beginsMessage: true) { pump(call, response) }
    }

    private func pump(_ call: Call, _ response: LargeResponse) {
        var response = response
        while calls.isWritable(call) {
            guard let piece = response.take(Limits.pieceBytes) else { return calls.end(call, .ok) }
            guard calls.sendBody(call, piece) else { return }
        }
        guard isPaidFor(response, call) || hold(response.heldBytes, for: call) else { return }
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
        _ job: RangeJob,
        of call: Call,
        _ header: ResponseHeader
    ) -> Result<RangeResult, GRPCStatus> {
        let (request, keyspace) = (job.request, job.latest.keyspace)
        var header = header
        header.revision = keyspace.revision.number
        do throws(KeyspaceError) {
            if keyspace.access.isEnabled { try keyspace.authorize(request, by: call.login) }
            if call.isDirect {
                var response = try keyspace.range(shortened(request, in: keyspace))
                response.header = header
                return .success(.whole(response))
            }
            // Evicted values are measured first, because reading them takes memory.
            let isResident = keyspace.evictedByteCount == 0
            if job.allowsPage, isResident,
                var page = try keyspace.range(request, stepsMax: Limits.keysOfPageMax)
            {
                page.header = header
                if page.encodedLength <= Limits.pageBytesMax {
                    return .success(.page(page.encoded))
                }
            }
            var range = try LongRange(request, in: keyspace, header)
            let wholeBytesMax = job.isShort ? Limits.streamBacklogBytes : Limits.pageBytesMax
            if job.allowsPage, !isResident, range.encodedLength <= wholeBytesMax {
                let response = try range.whole()
                return .success(job.isShort ? .whole(response) : .page(response.encoded))
            }
            if let status = sizeError(range.encodedLength) { return .failure(status) }
            range.detach()
            return .success(.long(range))
        } catch {
            return .failure(ErrorMapping.status(of: error))
        }
    }

    /// Whether the client is ready for more; if not, the response waits for it.
    private func proceeds(_ call: Call, with response: Paused) -> Bool {
        if calls.isWritable(call) { return true }
        pause(call, response)
        return false
    }

    private func pump(_ call: Call, _ range: LongRange, _ latest: LatestKeyspace) {
        let isReady = { [unowned self] in proceeds(call, with: .longRange(range, latest)) }
        guard isReady() else { return }
        calls.offload(call, to: JobPool(reading: latest.keyspace), as: .continuation, if: isReady) {
            var rest = range
            let piece = Self.attempt { () throws(KeyspaceError) in
                try rest.piece(bytes: Limits.workerPieceBytes, of: latest.keyspace)
            }
            return piece.map { (rest: rest, piece: $0) }
        } then: { [unowned self] result in
            // Other calls may have taken the room meanwhile; the piece is then made again.
            guard isReady(), calls.sendBody(call, result.piece.bytes) else { return }
            guard result.piece.isLast else { return pump(call, result.rest, latest) }
            // One large value can fill the stream's queue, so the last fields wait for the client too.
            close(call, with: result.rest.closing())
        }
    }

    private func close(_ call: Call, with fields: ByteSlice) {
        if proceeds(call, with: .closing(fields)), calls.sendBody(call, fields) {
            calls.end(call, .ok)
        }
    }

    private func refill(_ call: Call, _ response: StreamedResponse, as standing: JobAdmission) {
        leases.remove(call.id)
        let isReady = { [unowned self] in proceeds(call, with: .stream(response)) }
        calls.offload(call, to: response.pool, as: standing, if: isReady) {
            var response = response
            return Self.attempt { () throws(KeyspaceError) in
                try response.refill(isFramed: !call.isDirect) ? response : nil
            }
        } then: { [unowned self] (refilled: StreamedResponse?) in
            guard let refilled else { return calls.end(call, .ok) }
            // Like a piece of a range, the batch is made again rather than kept.
            if isReady() { pump(call, refilled) }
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
        if hold(response.heldBytes, for: call) { pause(call, .stream(response)) }
    }
}
