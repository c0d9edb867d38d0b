internal import MartletController
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel

/// The keys that a cluster identity may use in a keyspace for which it has ACLs on `KEYSPACE:PREFIX`.
final class KeyScope {
    /// The rights on at least some keys.
    let rights: KeyspaceRights
    let permit: Permit

    /// The prefixes of the keys that it may write; nil if it may write all.
    let writable: [ByteSlice]?

    /// Nil if no such ACL adds to `whole`, the caller's rights in the whole keyspace.
    init?(_ permissions: Permissions, in keyspace: String, whole: KeyspaceRights) {
        let readable: [ByteSlice] =
            whole.contains(.read)
            ? [.empty] : permissions.keyPrefixes(allowing: .read, in: keyspace)
        let writable: [ByteSlice] =
            whole.contains(.write)
            ? [.empty] : permissions.keyPrefixes(allowing: .write, in: keyspace)
        var rights = whole
        if !readable.isEmpty { rights.insert(.read) }
        if !writable.isEmpty { rights.insert(.write) }
        guard rights != whole else { return nil }
        if !permissions.denies(.describe, .keyspace(keyspace)) { rights.insert(.describe) }
        self.rights = rights
        self.writable = whole.contains(.write) ? nil : writable
        permit = Permit(readable: readable, writable: writable)
    }
}

extension AccessControl.Grant {
    var rightsOnSomeKeys: KeyspaceRights { keys?.rights ?? rights }

    /// The rights with which a call is admitted; ``ActiveCalls/admitsKeys(in:of:)`` then checks its keys.
    func rights(for method: EtcdMethod) -> KeyspaceRights {
        guard let keys else { return rights }
        return switch method {
        case .range, .rangeStream, .readHistory, .put, .deleteRange, .txn, .watch, .leaseGrant,
            .leaseRevoke, .leaseKeepAlive, .leaseTimeToLive, .lock, .unlock, .campaign, .proclaim,
            .resign, .leader, .observe, .status, .alarm, .revert:
            keys.rights
        default: rights
        }
    }
}

extension ActiveCalls {
    /// Fails the call and returns false if a request uses keys or leases outside its caller's scope.
    ///
    /// A watch is checked by its handler, which rejects it without ending its stream.
    func admitsKeys(in message: @autoclosure () -> ByteSlice, of call: Call) -> Bool {
        guard call.login == .server else { return true }
        let grant = context.access.grant(of: call.caller, in: call.group)
        var use = KeyUse.whole(grant.rights)
        defer { if !call.method.streamsRequests { setKeyUse(use, of: call) } }
        guard let permit = grant.keys?.permit else { return true }
        do throws(DecodeError) {
            let limits = context.settings.limits.raised(if: call.isLarge).txn
            guard let found = try KeyUse(message(), of: call.method, operationsMax: limits.total)
            else { return true }
            use = found
        } catch {
            fail(call, .undecodable(error))
            return false
        }
        guard let keyspace = requireMachine(call)?.keyspace else { return false }
        guard let error = use.denial(by: permit, grant.rights, in: keyspace) else { return true }
        fail(call, error)
        return false
    }

    /// Whether an admitted request is still in scope, by the current ACLs and the current keys of its lease.
    func staysInScope(_ call: Call, _ grant: AccessControl.Grant) -> Bool {
        guard let permit = grant.keys?.permit, let use = keyUse(of: call),
            let keyspace = machine(call)?.keyspace
        else { return true }
        return use.denial(by: permit, grant.rights, in: keyspace) == nil
    }

    /// Whether the caller has no scope, or may read this range in it.
    func isInScope(_ key: ByteSlice, _ rangeEnd: ByteSlice, of call: Call) -> Bool {
        scope(of: call).map { (try? $0.permit.checkRead(key, rangeEnd)) != nil } ?? true
    }

    func areInScope(_ events: [Event], of call: Call) -> Bool {
        guard let permit = scope(of: call)?.permit else { return true }
        return events.allSatisfy { (try? permit.checkRead($0.kv?.key ?? .empty)) != nil }
    }

    /// Adds the caller's prefixes to a command that names a lease, whose keys may change until it is applied.
    func addingScope(of call: Call, to payload: ByteSlice) -> ByteSlice {
        guard let prefixes = scope(of: call)?.writable,
            KeyspaceCommand(payload: payload)?.namedLeases.isEmpty == false,
            var header = try? CommandHeader(decoding: payload)
        else { return payload }
        header.prefixes = prefixes
        return header.payload(CommandHeader.body(of: payload))
    }

    private func scope(of call: Call) -> KeyScope? {
        call.login == .server ? context.access.grant(of: call.caller, in: call.group).keys : nil
    }
}

/// What a request does with keys.
enum KeyUse {
    /// It needs the same permissions as this transaction.
    case like(TxnRequest)
    case lease(Int64, isWrite: Bool)

    /// Its keys were not examined, so it needs these rights on all keys.
    case whole(KeyspaceRights)

    fileprivate func denial(
        by permit: Permit,
        _ wholeRights: KeyspaceRights,
        in keyspace: Keyspace
    ) -> KeyspaceError? {
        do throws(KeyspaceError) {
            switch self {
            case .like(let request): try keyspace.authorize(request, with: permit)
            case .lease(let id, let isWrite):
                try keyspace.authorize(LeaseID(id), with: permit, isWrite: isWrite)
            case .whole(let former):
                guard wholeRights.isSuperset(of: former) else { throw .access(.permissionDenied) }
            }
            return nil
        } catch {
            return error
        }
    }

    /// Nil if the request names no key, or needs its rights in the whole keyspace.
    fileprivate init?(
        _ message: ByteSlice,
        of method: EtcdMethod,
        operationsMax: Int
    ) throws(DecodeError) {
        func one(_ operation: RequestOp) -> KeyUse { .like(TxnRequest(success: [operation])) }
        switch method {
        case .range, .rangeStream:
            self = one(RequestOp(request: .requestRange(try RangeRequest(decoding: message))))
        case .readHistory:
            let request = try HistoryRequest(decoding: message)
            let range = RangeRequest(key: request.key, rangeEnd: request.rangeEnd)
            self = one(RequestOp(request: .requestRange(range)))
        case .put: self = one(RequestOp(request: .requestPut(try PutRequest(decoding: message))))
        case .deleteRange:
            let request = try DeleteRangeRequest(decoding: message)
            self = one(RequestOp(request: .requestDeleteRange(request)))
        case .txn: self = .like(try TxnRequest(decoding: message, allowing: operationsMax))
        case .revert:
            let request = try RevertRequest(decoding: message)
            let read = RangeRequest(key: request.key, rangeEnd: request.rangeEnd)
            let write = DeleteRangeRequest(key: request.key, rangeEnd: request.rangeEnd)
            let both = TxnRequest(success: [
                RequestOp(request: .requestRange(read)),
                RequestOp(request: .requestDeleteRange(write)),
            ])
            // A key's former lease may hold the keys of others by now.
            self = request.changesLeasedKeys ? .whole([.read, .write]) : .like(both)
        case .leaseRevoke:
            self = .lease(try LeaseRevokeRequest(decoding: message).id, isWrite: true)
        case .leaseKeepAlive:
            self = .lease(try LeaseKeepAliveRequest(decoding: message).id, isWrite: true)
        case .leaseTimeToLive:
            let request = try LeaseTimeToLiveRequest(decoding: message)
            guard request.keys else { return nil }
            self = .lease(request.id, isWrite: false)
        case .lock:
            let request = try LockRequest(decoding: message)
            self = .like(.queueing(for: request.name, lease: request.lease))
        case .campaign:
            let request = try CampaignRequest(decoding: message)
            self = .like(.queueing(for: request.name, lease: request.lease))
        case .leader, .observe:
            self = .like(.looking(at: try LeaderRequest(decoding: message).name))
        case .unlock:
            let request = DeleteRangeRequest(key: try UnlockRequest(decoding: message).key)
            self = one(RequestOp(request: .requestDeleteRange(request)))
        case .resign:
            guard let leader = try ResignRequest(decoding: message).leader else { return nil }
            self = .like(.leave(leader.key, createRevision: leader.rev))
        case .proclaim:
            guard let leader = try ProclaimRequest(decoding: message).leader else { return nil }
            self = .like(
                .proclaim(
                    leader.key,
                    createRevision: leader.rev,
                    value: .empty,
                    lease: leader.lease
                )
            )
        default: return nil
        }
    }
}
