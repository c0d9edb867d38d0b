internal import DequeModule
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel
internal import MartletNodeRuntime

/// The Lease service.
final class LeaseHandler: MovableCallHandler {
    /// A keep-alive stream.
    ///
    /// A client renews all its leases on one, thousands at once after a pause.
    private struct KeepAliveStream {
        /// The token that opened the stream; each renewal counts as a use and postpones its expiry.
        let token: ByteSlice?

        /// A lease that the local state cannot grant the caller, to be checked again after a linearizable read.
        var deniedLease: Int64?

        /// The leases whose renewals have no outcome yet, oldest first.
        var inFlight = Deque<Int64>()

        /// Leases to renew once fewer renewals are in flight, in the client's order.
        var queued = Deque<Int64>()

        /// The memory of a long queue.
        var memory: BudgetLease?

        /// The client sends no more requests, so the call ends with the last outcome.
        var isHalfClosed = false

        var isFinished: Bool { isHalfClosed && inFlight.isEmpty && queued.isEmpty }

        /// Takes the next lease and counts it as in flight; nil if none may be renewed now.
        mutating func startRenewal() -> Int64? {
            guard inFlight.count < Limits.keepAlivesInFlightMax, deniedLease == nil,
                let lease = queued.popFirst()
            else { return nil }
            inFlight.append(lease)
            if queued.isEmpty, memory.take() != nil { queued = [] }
            return lease
        }
    }

    private let calls: ActiveCalls
    private let proposer: CommandProposer
    private let responses: ResponseWriter
    private let authenticator: Authenticator
    private var streams = SlotMap<KeepAliveStream>()
    private var pendingTimeToLive = SlotMap<LeaseTimeToLiveRequest>()

    init(_ calls: ActiveCalls, _ responses: ResponseWriter, _ authenticator: Authenticator) {
        self.calls = calls
        self.responses = responses
        self.authenticator = authenticator
        proposer = CommandProposer(calls)
    }

    func beginStream(_ call: Call, token: ByteSlice?) {
        streams.insert(KeepAliveStream(token: token), for: call.id)
    }

    func receive(_ call: Call, _ message: ByteSlice) {
        switch call.method {
        case .leaseGrant:
            guard var request: LeaseGrantRequest = calls.decode(call, message) else { return }
            if request.id == 0 { request.id = calls.context.randomID() }
            request.ttl = max(request.ttl, calls.context.settings.leaseSecondsMin)
            proposer.propose(call, .leaseGrant, request, growth: Keyspace.cost(of: request))
        case .leaseRevoke:
            guard let request: LeaseRevokeRequest = calls.decode(call, message) else { return }
            proposer.propose(call, .leaseRevoke, request)
        case .leaseTimeToLive:
            guard let request: LeaseTimeToLiveRequest = calls.decode(call, message) else { return }
            pendingTimeToLive.insert(request, for: call.id)
            calls.requestRead(call, of: call.group)
        case .leaseLeases: calls.requestRead(call, of: call.group)
        case .leaseKeepAlive:
            guard let request: LeaseKeepAliveRequest = calls.decode(call, message) else { return }
            enqueueRenewal(of: request.id, call)
        default: preconditionFailure("\(call.method) is not a Lease method")
        }
    }

    func halfClose(_ call: Call) {
        streams[call.id]?.isHalfClosed = true
        endIfFinished(call)
    }

    func complete(_ call: Call, _ result: CompletionResult) {
        switch result {
        case .applied(.success(.leaseGrant(var response))):
            calls.completeHeader(&response.header, call)
            calls.reply(call, response)
        case .applied(.success(.leaseRevoke(var response))):
            calls.completeHeader(&response.header, call)
            calls.reply(call, response)
        case .applied(.success(.leaseKeepAlive(var response))):
            if let index = streams[call.id]?.inFlight.firstIndex(of: response.id) {
                streams[call.id]?.inFlight.remove(at: index)
            }
            calls.completeHeader(&response.header, call)
            calls.send(call, response)
            startRenewals(call)
            endIfFinished(call)
        case .readable where call.method == .leaseLeases: listLeases(call)
        case .readable where call.method == .leaseKeepAlive: retryDeniedRenewal(call)
        case .readable:
            if let request = pendingTimeToLive.remove(call.id) { timeToLive(call, request) }
        default: calls.fail(call, ifFailed: result)
        }
    }

    func shutDown(_ call: Call) {
        if streams.contains(call.id) { calls.end(call, ErrorMapping.stopped) }
    }

    func release(_ call: Call) {
        streams.remove(call.id)
        pendingTimeToLive.remove(call.id)
    }

    func handOver(_ call: Call) -> CallHandoff? {
        guard let stream = streams[call.id] else { return nil }
        var handoff = CallHandoff(token: stream.token)
        for lease in Array(stream.inFlight) + Array(stream.queued) {
            handoff.input.append(.message(LeaseKeepAliveRequest(id: lease).encoded))
        }
        if stream.isHalfClosed { handoff.input.append(.halfClose) }
        return handoff
    }

    /// The origin repeats the unanswered renewals, and a stream has no other state.
    func takeOver(_ call: Call, state: ByteSlice) {}

    private func timeToLive(_ call: Call, _ request: LeaseTimeToLiveRequest) {
        guard let keyspace = calls.requireMachine(call)?.keyspace else { return }
        let lease = LeaseID(request.id)
        do throws(KeyspaceError) {
            _ = try keyspace.permit(for: call.login)
            if request.keys {
                try calls.require(.read, call)
                try keyspace.authorizeKeys(of: lease, by: call.login)
            }
        } catch {
            return calls.fail(call, error)
        }
        let time = calls.context.shard.groupTime(call.group)
        let header = calls.header(call)
        let isSlow = request.keys && keyspace.keyCount(attachedTo: lease) > Limits.keysReadOnLoopMax
        responses.reply(call, isSlow: isSlow) { () -> Result<LeaseTimeToLiveResponse, GRPCStatus> in
            var response = keyspace.timeToLive(of: lease, at: time, keys: request.keys)
            response.header = header
            return .success(response)
        }
    }

    private func listLeases(_ call: Call) {
        guard let keyspace = calls.requireMachine(call)?.keyspace else { return }
        let header = calls.header(call)
        let login = call.login
        let isSlow = keyspace.leaseCount > Limits.leasesReadOnLoopMax
        responses.reply(call, isSlow: isSlow) { () -> Result<LeaseLeasesResponse, GRPCStatus> in
            do throws(KeyspaceError) {
                try keyspace.authorizeLeaseList(by: login)
            } catch {
                return .failure(ErrorMapping.status(of: error))
            }
            // etcd lists leases in order of expiry.
            let leases = keyspace.leasesByDeadline.map { LeaseStatus(id: $0.number) }
            return .success(LeaseLeasesResponse(header: header, leases: leases))
        }
    }

    private func enqueueRenewal(of lease: Int64, _ call: Call) {
        guard reserveRenewal(call) else { return calls.fail(call, ErrorMapping.tooManyRequests) }
        if let token = streams[call.id]?.token, let machine = calls.machine(call), machine.isGuarded
        {
            _ = authenticator.login(by: token, in: call.group, machine.keyspace.access)
        }
        streams[call.id]?.queued.append(lease)
        startRenewals(call)
    }

    /// Whether the stream's queue may take one more lease.
    private func reserveRenewal(_ call: Call) -> Bool {
        let (count, budgets) = (streams[call.id]?.queued.count ?? 0, calls.context.budgets)
        guard count < Limits.keepAlivesWaitingMax else { return false }
        let byteCount = count * MemoryLayout<Int64>.size
        guard byteCount > streams[call.id]?.memory?.amount ?? Limits.callBytes else { return true }
        guard let lease = budgets.calls.lease(2 * byteCount, for: call.holder) else { return false }
        streams[call.id]?.memory = lease
        return true
    }

    private func startRenewals(_ call: Call) {
        while let lease = streams[call.id]?.startRenewal() {
            let mayBeRevoked = call.caller.isChecked && calls.awaitsMetadata(call)
            if !mayBeRevoked, renewalError(of: lease, call) == nil {
                proposer.propose(call, .leaseKeepAlive, LeaseKeepAliveRequest(id: lease))
            } else {
                // This node may not have applied the caller's user, permission or revocation yet.
                streams[call.id]?.deniedLease = lease
                calls.requestRead(call, of: call.group)
            }
        }
    }

    private func retryDeniedRenewal(_ call: Call) {
        guard let lease = streams[call.id]?.deniedLease else { return }
        if let error = renewalError(of: lease, call) { return calls.fail(call, error) }
        streams[call.id]?.deniedLease = nil
        proposer.propose(call, .leaseKeepAlive, LeaseKeepAliveRequest(id: lease))
    }

    /// Why the caller may not renew the lease according to the local state; nil if it may.
    private func renewalError(of lease: Int64, _ call: Call) -> KeyspaceError? {
        guard let machine = calls.machine(call), machine.isGuarded else { return nil }
        do throws(KeyspaceError) {
            try machine.keyspace.authorizeRenewal(of: LeaseID(lease), by: call.login)
            return nil
        } catch {
            return error
        }
    }

    private func endIfFinished(_ call: Call) {
        if streams[call.id]?.isFinished == true { calls.end(call, .ok) }
    }
}
