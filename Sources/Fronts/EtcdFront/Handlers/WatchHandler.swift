internal import DequeModule
internal import MartletController
internal import MartletEnvironment
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel
internal import MartletNodeRuntime

/// The Watch service.
///
/// A stream carries any number of watches, which the keyspace's hub tracks.
final class WatchHandler: CallHandler {
    /// A response that waits for its client.
    private struct Held {
        let response: WatchResponse

        /// What is left to send, if the response goes out in parts.
        var large: LargeWatchResponse?

        /// The charge for values that were loaded for it, or for a response without events; others share their memory.
        let lease: BudgetLease?
    }

    private typealias Permit = (QuotaPermit, BudgetLease)

    private struct Stream {
        /// The responses that the hub produced before it knew that the stream must pause, oldest first.
        var held: Deque<Held> = []

        /// Whether the values for the next part of the oldest are being read.
        var isReading = false

        /// The watches whose responses may be split.
        var fragmenting: Set<Int64> = []

        /// When the next progress notification is due; nil while no watch has asked for them.
        var progressAt: Instant?

        /// Each watch's share of the caller's quota and of the node's memory, by watch ID.
        var permits: [Int64: Permit] = [:]
    }

    private let calls: ActiveCalls
    private let context: ShardContext
    private var streams = SlotMap<Stream>()
    private(set) var sharedEvents = SharedEvents()

    /// No stream's progress notification is due before this time.
    private var nextProgressAt: Instant?

    /// Whether a stream holds events until the node has caught up.
    private var hasDeferred = false

    init(_ calls: ActiveCalls) {
        self.calls = calls
        context = calls.context
    }

    func beginStream(_ call: Call, token: ByteSlice?) { streams.insert(Stream(), for: call.id) }

    func receive(_ call: Call, _ message: ByteSlice) {
        guard let request: WatchRequest = calls.decode(call, message),
            let machine = calls.requireMachine(call)
        else { return }
        let stream = call.watchStream
        switch request.requestUnion {
        case .createRequest(let request): create(call, request, machine)
        case .cancelRequest(let cancel):
            let delivery = machine.watches.cancel(cancel.watchID, on: stream, in: machine.keyspace)
            if let delivery { deliver([delivery]) }
        case .progressRequest:
            let delivery = machine.watches.requestProgress(on: stream, in: machine.keyspace)
            if let delivery { deliver([delivery]) }
        case nil: return
        }
        context.wakeWatches(machine, of: call.group)
    }

    func resume(_ call: Call) {
        while streams[call.id]?.isReading == false, calls.isWritable(call) {
            guard let held = streams[call.id]?.held.first else {
                return setWritable(call, true)
            }
            if deferIfBehind(held.response, to: call) { return }
            if let large = held.large {
                advance(large, call)
            } else {
                streams[call.id]?.held.removeFirst()
                transmit(held.response, to: call)
            }
        }
    }

    func shutDown(_ call: Call) { calls.end(call, ErrorMapping.stopped) }

    func release(_ call: Call) {
        streams.remove(call.id)
        calls.machine(call)?.watches.close(call.watchStream)
    }

    /// Sends the hub's responses to their streams, skipping those of recipes and of ended calls.
    func deliver(_ deliveries: [WatchDelivery]) {
        for (index, delivery) in deliveries.enumerated() {
            context.counters.events &+= UInt64(delivery.response.events.count)
            let next = index + 1 < deliveries.count ? deliveries[index + 1].response.events : nil
            sharedEvents.expect(delivery.response.events, before: next)
            guard delivery.stream.client == WaiterClient.calls,
                let call = calls[SlotID(number: delivery.stream.request)]
            else { continue }
            deliver(
                delivery.response,
                to: call,
                loadedBytes: delivery.loadedBytes,
                omitted: delivery.omitted
            )
        }
        sharedEvents.forget()
    }

    /// Sends the deferred events and the progress notifications that are due.
    func tick() {
        if hasDeferred, context.pipeline.isReady {
            hasDeferred = false
            for id in streams.ids where streams[id]?.held.isEmpty == false {
                if let call = calls[id] { resume(call) }
            }
        }
        guard let next = nextProgressAt, context.now >= next else { return }
        nextProgressAt = nil
        for id in streams.ids {
            guard let due = streams[id]?.progressAt, let call = calls[id] else { continue }
            guard context.now >= due else {
                scheduleProgress(of: call, at: due)
                continue
            }
            scheduleProgress(of: call, at: nextProgressTime())
            var deliveries: [WatchDelivery] = []
            calls.machine(call)?.watches.notifyProgress(on: call.watchStream, into: &deliveries)
            deliver(deliveries)
        }
    }

    private func create(_ call: Call, _ request: WatchCreateRequest, _ machine: KeyspaceMachine) {
        if let status = authorizationError(call, request, machine) {
            calls.auditor.deny(call)
            return rejectWatch(call, status)
        }
        if let status = calls.rejection(admitting: call, RequestCost(.interactive, .read)) {
            return rejectWatch(call, status)
        }
        let permit: Permit
        do throws(GRPCStatus) {
            permit = try acquirePermit(for: request, call)
        } catch {
            return rejectWatch(call, error)
        }
        let deliveries = machine.watches.create(request, on: call.watchStream, in: machine.keyspace)
        if let response = deliveries.first?.response, !response.canceled {
            register(request, as: response.watchID, permit, call)
        }
        deliver(deliveries)
    }

    private func acquirePermit(
        for request: WatchCreateRequest,
        _ call: Call
    ) throws(GRPCStatus) -> Permit {
        guard let permit = context.pipeline.acquire(.watch, for: call.request.identity) else {
            throw ErrorMapping.throttled
        }
        let byteCount = Limits.watchBytes + request.encodedLength
        guard context.budgets.hasRoomForLongCall(of: call.holder) else {
            throw ErrorMapping.tooManyRequests
        }
        return (permit, BudgetLease(byteCount, of: context.budgets.calls, for: call.holder))
    }

    private func register(
        _ request: WatchCreateRequest,
        as id: Int64,
        _ permit: Permit,
        _ call: Call
    ) {
        streams[call.id]?.permits[id] = permit
        // A direct call takes each response whole.
        if !call.isDirect { calls.machine(call)?.watches.allowOmittedValues(on: call.watchStream) }
        if request.fragment { streams[call.id]?.fragmenting.insert(id) }
        if request.progressNotify, streams[call.id]?.progressAt == nil {
            scheduleProgress(of: call, at: nextProgressTime())
        }
    }

    /// Rejects one watch and keeps the stream; clients log in again based on the reason.
    private func rejectWatch(_ call: Call, _ status: GRPCStatus) {
        let response = WatchResponse(
            header: calls.header(call),
            watchID: -1,
            created: true,
            canceled: true,
            cancelReason: status.code.text(status.message)
        )
        deliver(response, to: call)
    }

    private func authorizationError(
        _ call: Call,
        _ watch: WatchCreateRequest,
        _ machine: KeyspaceMachine
    ) -> GRPCStatus? {
        let key = watch.key.isEmpty ? "\0" : watch.key
        guard calls.isInScope(key, watch.rangeEnd, of: call) else {
            return ErrorMapping.permissionDenied
        }
        guard machine.isGuarded else { return nil }
        do throws(KeyspaceError) {
            let range = RangeRequest(key: key, rangeEnd: watch.rangeEnd)
            try machine.keyspace.authorize(range, by: call.login)
            return nil
        } catch {
            return ErrorMapping.status(of: error)
        }
    }

    /// The interval plus up to 10% of jitter from now.
    private func nextProgressTime() -> Instant {
        let interval = context.settings.progressNanoseconds
        return context.now + (interval + context.random.next() % max(1, interval / 10))
    }

    private func scheduleProgress(of call: Call, at time: Instant) {
        streams[call.id]?.progressAt = time
        nextProgressAt = min(nextProgressAt ?? time, time)
    }

    private func deliver(
        _ response: WatchResponse,
        to call: Call,
        loadedBytes: Int = 0,
        omitted: OmittedValues? = nil
    ) {
        guard streams.contains(call.id) else { return }
        let large = split(response, omitted, for: call)
        if response.canceled, !response.created {
            streams[call.id]?.permits[response.watchID] = nil
            streams[call.id]?.fragmenting.remove(response.watchID)
        }
        var skipsPacing = response.events.isEmpty
        // A link's backlog says nothing about this client, and must not end its call.
        if skipsPacing, case .serving = call.role { skipsPacing = !calls.hasBacklog(call) }
        if streams[call.id]?.held.isEmpty == true,
            skipsPacing || calls.isWritable(call) || large == nil && mayGoAhead(response, to: call),
            !deferIfBehind(response, to: call)
        {
            if let large {
                streams[call.id]?.held.append(Held(response: response, large: large, lease: nil))
                setWritable(call, false)
                return resume(call)
            }
            transmit(response, to: call)
            if calls.isWritable(call) || calls.takesSmallEvent(call) { return }
        } else {
            var lease: BudgetLease?
            if response.events.isEmpty || loadedBytes > 0 {
                // The largest value must fit the budget of a small node.
                let charged = min(loadedBytes, context.budgets.heldResponses.limit / 4)
                lease = context.budgets.heldResponses.lease(
                    Limits.heldNoticeBytes + charged,
                    for: call.holder
                )
                guard lease != nil else { return calls.end(call, ErrorMapping.clientTooSlow) }
            }
            streams[call.id]?.held.append(
                Held(response: response, large: large, lease: lease)
            )
        }
        setWritable(call, false)
    }

    private func mayGoAhead(_ response: WatchResponse, to call: Call) -> Bool {
        calls.takesSmallEvent(call)
            && sharedEvents.length(of: response.events) <= Limits.smallOutputBytes
    }

    /// Returns true if the response must be held until current metadata can authorize it.
    private func deferIfBehind(_ response: WatchResponse, to call: Call) -> Bool {
        guard !response.events.isEmpty, calls.awaitsMetadata(call),
            calls.mayRead(response.events, call)
        else { return false }
        hasDeferred = true
        return true
    }

    private func transmit(_ response: WatchResponse, to call: Call) {
        guard calls.mayRead(response.events, call) else {
            return calls.end(call, calls.interruption(of: call))
        }
        var response = response
        // As in etcd, the response to a watch of a compacted revision has revision zero.
        calls.completeHeader(&response.header, call)
        send(call, response)
    }

    /// Sends one message; events that several watches receive are encoded only once.
    private func send(_ call: Call, _ response: WatchResponse) {
        guard !call.isDirect, let events = sharedEvents.bytes(of: response.events) else {
            return calls.send(call, response, isPaced: !response.events.isEmpty)
        }
        var head = response
        head.events = []
        calls.send(call, head, then: events, isPaced: true)
    }

    /// Returns nil if the response can be sent at once.
    private func split(
        _ response: WatchResponse,
        _ omitted: OmittedValues?,
        for call: Call
    ) -> LargeWatchResponse? {
        guard response.events.count > 1 || omitted != nil else { return nil }
        let isFragmenting = streams[call.id]?.fragmenting.contains(response.watchID) == true
        if omitted == nil, !isFragmenting,
            call.isDirect || sharedEvents.length(of: response.events) <= Limits.wholeEventBytesMax
        {
            return nil
        }
        var (response, omitted) = (response, omitted)
        calls.completeHeader(&response.header, call)
        let limit = context.settings.limits.messageBytes
        if omitted == nil, isFragmenting, response.encodedLength < limit { return nil }
        // This pins the files, so a compaction cannot interrupt the response.
        if let machine = calls.machine(call) {
            omitted = omitted?.reading(from: machine.readable(admits: false))
        }
        return LargeWatchResponse(
            response,
            omitted: omitted,
            fragmentBytesMax: isFragmenting ? limit : nil
        )
    }

    /// Sends the next part of the oldest held response, or starts to read its values.
    private func advance(_ large: LargeWatchResponse, _ call: Call) {
        guard large.readsFiles else {
            switch large.nextPart() {
            case .success(let part): return transmit(part, of: large, to: call)
            case .failure(let status): return calls.end(call, status)
            }
        }
        streams[call.id]?.isReading = true
        calls.offload(call, to: .readers, as: .continuation) {
            large.nextPart()
        } then: { [unowned self] part in
            streams[call.id]?.isReading = false
            // Other calls may have taken the room meanwhile; the part is then read again.
            guard calls.isWritable(call), !deferIfBehind(part.fields, to: call) else { return }
            transmit(part, of: large, to: call)
            resume(call)
        }
    }

    private func transmit(
        _ part: LargeWatchResponse.Part,
        of large: LargeWatchResponse,
        to call: Call
    ) {
        guard calls.mayRead(part.fields.events, call) else {
            return calls.end(call, calls.interruption(of: call))
        }
        streams[call.id]?.held[0].large = part.rest
        if part.rest == nil { streams[call.id]?.held.removeFirst() }
        if large.isFragmented { return calls.send(call, part.fields, isPaced: true) }
        var writer = ByteWriter()
        if !large.hasBegun {
            let length = large.encodedLength
            guard length <= Limits.responseBytesMax else {
                return calls.end(call, .tooLarge(length, limit: Limits.responseBytesMax))
            }
            writer.byte(0)
            writer.integer(UInt32(length).bigEndian)
        }
        part.fields.encode(into: &writer)
        _ = calls.sendBody(call, writer.slice, beginsMessage: !large.hasBegun)
    }

    /// Applies backpressure: the hub produces no events for a stream that is not writable.
    private func setWritable(_ call: Call, _ isWritable: Bool) {
        guard let machine = calls.machine(call) else { return }
        machine.watches.setWritable(call.watchStream, isWritable)
        if isWritable { context.wakeWatches(machine, of: call.group) }
    }
}

extension WatchHandler: MovableCallHandler {
    /// Events that wait for a slow client are dropped, and the next replica produces them again.
    func handOver(_ call: Call) -> CallHandoff? {
        guard let stream = streams[call.id], let machine = calls.machine(call) else { return nil }
        // The next replica could not continue in the middle of a revision.
        guard stream.held.first?.large?.hasBegun != true, !stream.isReading else { return nil }
        var state = machine.watches.state(of: call.watchStream)
        var firstUnsent: [Int64: Int64] = [:]
        for response in stream.held.map(\.response) {
            let id = response.watchID
            if response.created || response.canceled {
                // A later watch may have the ID of a cancelled one.
                firstUnsent[id] = nil
                transmit(response, to: call)
            } else if let revision = response.events.first?.kv?.modRevision {
                firstUnsent[id] = firstUnsent[id] ?? revision
            } else if id == -1 {
                state.awaitsProgress = true
            }
        }
        for index in state.watches.indices {
            let id = state.watches[index].request.watchID
            state.watches[index].request.fragment = stream.fragmenting.contains(id)
            if let revision = firstUnsent[id] { state.watches[index].next = revision }
        }
        return CallHandoff(state: state.encoded)
    }

    func takeOver(_ call: Call, state: ByteSlice) {
        guard let machine = calls.machine(call), let state = try? WatchStreamState(decoding: state),
            machine.watches.restore(state, on: call.watchStream, in: machine.keyspace)
        else { return calls.end(call, ErrorMapping.keyspaceMoved) }
        for (request, _) in state.watches {
            guard let permit = try? acquirePermit(for: request, call) else {
                return calls.end(call, ErrorMapping.keyspaceMoved)
            }
            register(request, as: request.watchID, permit, call)
        }
        context.wakeWatches(machine, of: call.group)
    }
}

extension Call {
    fileprivate var watchStream: WatchStreamID {
        WatchStreamID(client: WaiterClient.calls, request: id.number)
    }
}
