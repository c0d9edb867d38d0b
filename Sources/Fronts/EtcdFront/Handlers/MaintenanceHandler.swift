internal import MartletController
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel

/// The Maintenance service: status, alarms, hashes, snapshots and leadership transfer.
final class MaintenanceHandler: CallHandler {
    /// The lease time that a snapshot may lack; a keyspace that is awake logs it at least this often.
    private static let unloggedMillisecondsMax: Int64 = 5_000

    private let calls: ActiveCalls
    private let context: ShardContext
    private let responses: ResponseWriter

    /// The type of alarms that each call lists once its linearizable read completes.
    private var pendingAlarmLists = SlotMap<AlarmType>()

    init(_ calls: ActiveCalls, _ responses: ResponseWriter) {
        self.calls = calls
        self.responses = responses
        context = calls.context
    }

    func receive(_ call: Call, _ message: ByteSlice) {
        // No command authorizes these, and authentication may have been enabled since the headers.
        if call.method.right == .root, !calls.requireRoot(call, in: call.group) { return }
        switch call.method {
        case .status: status(call)
        case .alarm: alarm(call, message)
        // Space returns by itself after a compaction.
        case .defragment: calls.reply(call, DefragmentResponse(header: calls.header(call)))
        case .hash: hash(call)
        case .hashKV: hashKV(call, message)
        case .snapshot: snapshot(call)
        case .moveLeader:
            guard let request: MoveLeaderRequest = calls.decode(call, message) else { return }
            let target = NodeID(request.targetID)
            guard calls.beginChange(call, of: "leader of \(calls.auditor.keyspace(call.group))")
            else { return }
            context.shard.transferLeadership(of: call.group, to: target, for: call.waiter)
            context.requestTurn()
        case .downgrade: downgrade(call, message)
        default: preconditionFailure("\(call.method) is not a Maintenance method")
        }
    }

    func complete(_ call: Call, _ result: CompletionResult) {
        switch result {
        // After a failure to log the time, the snapshot gets the time that this replica has slept.
        case _ where call.method == .snapshot:
            guard calls.reauthorize(call), calls.requireRoot(call, in: call.group) else { return }
            streamSnapshot(call)
        case .leadershipTransferred:
            calls.reply(call, MoveLeaderResponse(header: calls.header(call)))
        case .applied(.success(.alarm(var response))):
            calls.completeHeader(&response.header, call)
            calls.reply(call, response)
        case .readable:
            guard let type = pendingAlarmLists.remove(call.id) else { return }
            let alarms = calls.machine(call)?.keyspace.alarms.members(of: type) ?? []
            calls.reply(call, AlarmResponse(header: calls.header(call), alarms: alarms))
        default: calls.fail(call, ifFailed: result)
        }
    }

    func release(_ call: Call) { pendingAlarmLists.remove(call.id) }

    /// Has the leader log the time that leases have slept; a follower's estimate may include an outage.
    private func snapshot(_ call: Call) {
        guard let machine = calls.requireMachine(call) else { return }
        let (shard, group) = (context.shard, call.group)
        guard machine.keepsTimeAsleep, shard.status(group)?.leader != nil,
            shard.groupTime(group) > machine.keyspace.time + Self.unloggedMillisecondsMax
        else { return streamSnapshot(call) }
        shard.propose(.advanceTime, body: .empty, to: group, for: call.waiter)
        context.requestTurn()
    }

    /// As in etcd, a follower's snapshot may lack the latest writes.
    private func streamSnapshot(_ call: Call) {
        guard let machine = calls.requireMachine(call) else { return }
        if machine.isImporting { return calls.fail(call, KeyspaceError.importing(.inProgress)) }
        guard calls.beginChange(call, of: calls.auditor.keyspace(call.group)) else { return }
        var copy = machine.readable(admits: false)
        if let slept = context.shard.engine.sleep.sleptTime(of: call.group),
            slept > copy.time + Self.unloggedMillisecondsMax
        {
            _ = copy.apply(.advanceTime, at: slept)
        }
        responses.stream(call, StreamedResponse(snapshotOf: copy))
    }

    private func status(_ call: Call) {
        guard let machine = calls.machine(call), let status = context.shard.status(call.group)
        else { return calls.fail(call, ErrorMapping.keyspaceGone) }
        // etcdctl divides by the size.
        let size = Int64(max(1, machine.keyspace.byteCount))
        var errors = status.leader == nil ? [ErrorMapping.noLeader.message] : []
        errors += machine.keyspace.alarms.members.map(\.text)
        let header = calls.header(call)
        let isStandby = context.shard.metadata?.isStandby(NodeID(header.memberID)) == true
        let response = StatusResponse(
            header: header,
            version: ServerVersion.etcd,
            dbSize: size,
            leader: status.leader?.number ?? 0,
            raftIndex: status.commitIndex.number,
            raftTerm: status.term.number,
            raftAppliedIndex: status.appliedIndex.number,
            errors: errors,
            dbSizeInUse: size,
            isLearner: calls.isOnLearner(call) || isStandby,
            storageVersion: ServerVersion.storage,
            dbSizeQuota: context.shard.quotaBytes(of: call.group).map { Int64($0) } ?? -1,
            downgradeInfo: DowngradeInfo()
        )
        calls.reply(call, response)
    }

    private func alarm(_ call: Call, _ message: ByteSlice) {
        guard let request: AlarmRequest = calls.decode(call, message) else { return }
        if request.action == .get {
            pendingAlarmLists.insert(request.alarm, for: call.id)
            return calls.requestRead(call, of: call.group)
        }
        // The state machine does not authorize alarms, because the server raises some itself.
        guard calls.requireRoot(call, in: call.group) else { return }
        guard calls.beginChange(call, of: "alarms of \(calls.auditor.keyspace(call.group))") else {
            return
        }
        CommandProposer(calls).propose(call, .alarm, request)
    }

    private func hash(_ call: Call) {
        guard let machine = calls.requireMachine(call) else { return }
        let header = calls.header(call)
        responses.reply(call, hashing: machine) { keyspace in
            var header = header
            header.revision = keyspace.revision.number
            return .success(HashResponse(header: header, hash: keyspace.contentHash))
        }
    }

    private func hashKV(_ call: Call, _ message: ByteSlice) {
        guard let request: HashKVRequest = calls.decode(call, message),
            let machine = calls.requireMachine(call)
        else { return }
        let header = calls.header(call)
        responses.reply(call, hashing: machine) { keyspace -> Result<HashKVResponse, GRPCStatus> in
            var header = header
            header.revision = keyspace.revision.number
            do throws(KeyspaceError) {
                let hash = try keyspace.hash(at: Revision(request.revision))
                let response = HashKVResponse(
                    header: header,
                    hash: hash.hash,
                    compactRevision: hash.compactRevision.number,
                    hashRevision: hash.revision.number
                )
                return .success(response)
            } catch {
                return .failure(ErrorMapping.status(of: error))
            }
        }
    }

    /// There is no older etcd version to downgrade to, so every target is invalid.
    private func downgrade(_ call: Call, _ message: ByteSlice) {
        guard let request: DowngradeRequest = calls.decode(call, message) else { return }
        switch request.action {
        case .validate, .enable:
            let parts = request.version.split(separator: ".", omittingEmptySubsequences: false)
            let isVersion = (2...3).contains(parts.count) && parts.allSatisfy { UInt32($0) != nil }
            calls.fail(call, ErrorMapping.downgrade(isVersion: isVersion))
        case .cancel: calls.fail(call, ErrorMapping.noDowngrade)
        case .unrecognized: calls.fail(call, ErrorMapping.unknownAction)
        }
    }
}
