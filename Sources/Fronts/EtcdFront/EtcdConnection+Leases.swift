internal import Access
internal import Bytes
internal import EtcdWire
internal import Groups
internal import Keyspace
internal import KeyspaceModel
internal import Model

/// The Lease service.
extension EtcdConnection {
    /// The server chooses the number if the client does not.
    func serveLeaseGrant(_ key: CallKey, _ message: UnsafeRawBufferPointer) {
        guard var request: LeaseGrantRequest = decode(key, message) else { return }
        if request.id == 0 { request.id = front.chooseLeaseID() }
        request.ttl = max(request.ttl, front.settings.leaseSecondsMin)
        request.encoded.withUnsafeBytes { bytes in
            propose(key, .leaseGrant, bytes) { (_: LeaseGrantRequest) throws(KeyspaceError) in
            } unless: {
                refuses(key, growthBy: Keyspace.cost(of: request))
            }
        }
    }

    func serveLeaseRevoke(_ key: CallKey, _ message: UnsafeRawBufferPointer) {
        propose(key, .leaseRevoke, message) { (_: LeaseRevokeRequest) throws(KeyspaceError) in }
    }

    func serveTimeToLive(_ key: CallKey, _ message: UnsafeRawBufferPointer) {
        guard let request: LeaseTimeToLiveRequest = decode(key, message) else { return }
        read(key, .timeToLive(request))
    }

    func serveLeases(_ key: CallKey) { read(key, .leases) }

    func answer(_ key: CallKey, timeToLive request: LeaseTimeToLiveRequest) {
        guard let keyspace = machine(key)?.keyspace else {
            return fail(key, ErrorMapping.status(of: .unknownGroup))
        }
        let login = calls.login(of: key)
        do throws(KeyspaceError) {
            _ = try keyspace.permit(for: login)
            if request.keys { try keyspace.authorizeKeys(of: LeaseID(request.id), by: login) }
        } catch {
            return fail(key, ErrorMapping.status(of: error))
        }
        let time = front.shard.groupTime(calls.group(of: key))
        let header = header(key)
        let isLong =
            request.keys
            && keyspace.keyCount(attachedTo: LeaseID(request.id)) > Limits.keysReadOnLoopMax
        answerList(key, isLong: isLong) { () -> Result<LeaseTimeToLiveResponse, GRPCStatus> in
            var response = keyspace.timeToLive(
                of: LeaseID(request.id),
                at: time,
                keys: request.keys
            )
            response.header = header
            return .success(response)
        }
    }

    func answerLeases(_ key: CallKey) {
        guard let keyspace = machine(key)?.keyspace else {
            return fail(key, ErrorMapping.status(of: .unknownGroup))
        }
        let header = header(key)
        let login = calls.login(of: key)
        let isLong = keyspace.leaseCount > Limits.leasesReadOnLoopMax
        answerList(key, isLong: isLong) { () -> Result<LeaseLeasesResponse, GRPCStatus> in
            do throws(KeyspaceError) {
                try keyspace.authorizeLeaseList(by: login)
            } catch {
                return .failure(ErrorMapping.status(of: error))
            }
            // etcd lists them by their ends.
            let leases = keyspace.leasesByDeadline.map { LeaseStatus(id: $0.number) }
            return .success(LeaseLeasesResponse(header: header, leases: leases))
        }
    }

    /// One renewal of a stream of them; many may be under way, answered in the log's order.
    ///
    /// A client renews all its leases on one stream, thousands at once after a pause: those wait.
    func serveKeepAlive(_ key: CallKey, _ message: UnsafeRawBufferPointer) {
        guard let request: LeaseKeepAliveRequest = decode(key, message),
            case .keepingAlive(var call)? = calls[key]?.work
        else { return }
        guard call.waiting.count < Limits.keepAlivesWaitingMax else {
            return fail(key, ErrorMapping.tooManyRequests)
        }
        if let token = call.token, let machine = machine(key), machine.isGuarded {
            _ = front.login(by: token, in: calls.group(of: key), machine.keyspace.access)
        }
        // Else a copy of the queue stayed in the table, and every change copied all of it.
        calls[key]?.work = .receiving
        call.waiting.append(request.id)
        calls[key]?.work = .keepingAlive(call)
        renewWaiting(key)
    }

    private func renewWaiting(_ key: CallKey) {
        while case .keepingAlive(var call)? = calls[key]?.work,
            call.inFlight < Limits.keepAlivesInFlightMax, call.denied == nil, let number
        {
            calls[key]?.work = .receiving
            let next = call.waiting.takeFirst()
            if let next {
                call.inFlight += 1
                if renewalError(of: next, key) != nil { call.denied = next }
            }
            calls[key]?.work = .keepingAlive(call)
            guard let next else { return }
            if call.denied == nil {
                proposeRenewal(of: next, key)
            } else {
                // This node may not have applied the caller's user or permission yet.
                front.shard.read(
                    calls.group(of: key),
                    for: Waiter(client: number, request: key.number)
                )
                front.requestTurn()
            }
        }
    }

    /// Why the caller may not renew the lease according to the local state; nil if it may.
    private func renewalError(of lease: Int64, _ key: CallKey) -> GRPCStatus? {
        guard let machine = machine(key), machine.isGuarded else { return nil }
        do throws(KeyspaceError) {
            try machine.keyspace.authorizeRenewal(of: LeaseID(lease), by: calls.login(of: key))
            return nil
        } catch {
            return ErrorMapping.status(of: error)
        }
    }

    private func proposeRenewal(of lease: Int64, _ key: CallKey) {
        LeaseKeepAliveRequest(id: lease).encoded.withUnsafeBytes { bytes in
            propose(key, .leaseKeepAlive, bytes) {
                (_: LeaseKeepAliveRequest) throws(KeyspaceError) in
            }
        }
    }

    func renewed(_ key: CallKey, _ result: CompletionResult) {
        guard case .keepingAlive(var call)? = calls[key]?.work else { return }
        if case .readable = result, let lease = call.denied {
            if let error = renewalError(of: lease, key) { return fail(key, error) }
            call.denied = nil
            calls[key]?.work = .keepingAlive(call)
            proposeRenewal(of: lease, key)
            return front.requestTurn()
        }
        call.inFlight -= 1
        calls[key]?.work = .keepingAlive(call)
        switch result {
        case .applied(.success(.leaseKeepAlive(var response))):
            response.header = header(key, response.header?.revision ?? 0)
            send(key, response)
            renewWaiting(key)
            endIfRenewed(key)
        case .applied(.failure(let error)): fail(key, ErrorMapping.status(of: error))
        case .refused(let refusal): fail(key, ErrorMapping.status(of: refusal))
        case .applied(.success), .readable, .metadataChanged, .leadershipTransferred, .streams:
            return
        }
    }

    /// The client asks for no more renewals, and has the outcome of all.
    func endIfRenewed(_ key: CallKey) {
        guard case .keepingAlive(let call)? = calls[key]?.work, call.isHalfClosed,
            call.inFlight == 0, call.waiting.count == 0
        else { return }
        end(key, .ok)
    }
}
