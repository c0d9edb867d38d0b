internal import MartletCacheStore
internal import MartletController
internal import MartletEnvironment
internal import MartletFormats
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

/// Sends a round's next commands to whatever executes them, and resumes its session when all have returned.
struct RoundSender {
    private let round: Round
    private let routing: Routing
    private let access: SessionAccess
    private let front: CacheFront
    private let session: UInt64
    private let claim: BufferQueue.Claim
    private let forecast: AllowanceForecast

    init(_ round: Round, by routing: Routing, for client: ClientState) {
        (self.round, self.routing, access, front) = (round, routing, client.access, client.front)
        (session, claim, forecast) = (client.id, client.claim, client.forecast)
    }

    /// Returns false if the round must wait for memory; its session is then resumed too.
    func send(in version: RESPVersion) -> Bool {
        let transitBytes = Limits.transitCopies * (round.requestBytes + round.neededBytes)
        claim.transfer(to: access.holder)
        guard claim.reserve(round.heldBytes + transitBytes) else {
            // A home has just answered, so the time in line does not count towards finding it.
            if round.neededBytes > 0 { round.deadline = nil }
            return false
        }
        if round.hasFlush { round.reportFlush = access.flushReporter() }
        var template = Batch(
            tenant: access.identity.tenant,
            version: version,
            epoch: routing.ownership.epoch,
            rules: routing.rules.fingerprint
        )
        template.isFinalized = front.context.shard.metadata?.level ?? .newest >= .safeDefaults
        var groups = Dispatch(round, by: routing, for: access, like: template).groups
        guard !groups.isEmpty else { return true }
        // The reservation covers the replies of one batch.
        if round.neededBytes > 0 {
            groups = [groups.first { $0.calls.contains(round.askingCall) } ?? groups[0]]
        }
        round.blocking?.isFetching = round.neededBytes > 0
        round.transitBytes = transitBytes
        let allowance = makeAllowance(batchCount: groups.count)
        (round.phase, round.neededBytes) = (.waiting(batches: groups.count), 0)
        for group in groups {
            group.batch.allowance = allowance
            send(group)
        }
        return true
    }

    private func makeAllowance(batchCount: Int) -> Allowance {
        guard round.neededBytes == 0 else {
            return Allowance(bytes: round.neededBytes, isStrict: true)
        }
        let (small, least) = (front.buffers.smallBytes, Limits.smallConnectionBytes.lowerBound)
        let (expected, extra) = (forecast.bytes, Limits.transitCopies * forecast.bytes)
        if expected > small, batchCount == 1, round.blocking == nil,
            claim.reserveIfFree(round.heldBytes + extra)
        {
            round.transitBytes += extra
            return Allowance(bytes: expected, isStrict: expected > Batch.softReplyBytes)
        }
        let isExhausted = claim.isExhausted
        return Allowance(
            bytes: isExhausted ? least : max(least, small / batchCount),
            isStrict: isExhausted
        )
    }

    private func send(_ group: Dispatch.Group) {
        group.batch.wait = round.calls[group.calls[0]].blocking?.wait(at: front.node.now().instant)
        let batch = group.batch
        let receive = { (result: BatchResult) in
            switch result {
            case .replies:
                conclude(group, with: .replies(result.separateReplies), owing: result.surcharge)
            case .unknown: conclude(group, with: .unknown)
            case .rejected, .needsMemory: conclude(group, with: .init(rejectedWith: [result]))
            }
        }
        switch group.route {
        case .memory(let owner): front.submit(batch, to: owner, completion: receive)
        case .partition: front.submitToPartition(batch, completion: receive)
        case .spanning(_, let prefix):
            let id = LockID(
                coordinator: front.context.shard.node,
                number: front.context.random.next()
            )
            let unit = SpanningUnit(batch.operations, of: batch, in: prefix, id: id)
            front.drive(unit) { conclude(group, with: $0, owing: unit.surcharge) }
        case .everyHome:
            Listing(batch, by: routing, for: access, on: front).run { conclude(group, with: $0) }
        case .everyNode:
            // A node that misses a script answers NOSCRIPT, as it would after an eviction.
            let others = routing.ownership.members.filter { $0 != front.context.shard.node }
            let collector = ResultCollector<BatchResult>(count: others.count) { _ in
                conclude(group, with: .replies([.empty]))
            }
            for (index, node) in others.enumerated() {
                front.submit(batch, to: node) { collector.set($0, at: index) }
            }
        }
    }

    private func conclude(
        _ group: Dispatch.Group,
        with outcome: UnitOutcome,
        owing surcharge: Surcharge = .zero
    ) {
        switch outcome {
        case .replies(let replies):
            access.charge(surcharge)
            record(replies, of: group)
            forecast.note(usedBytes: replies.reduce(0) { $0 + $1.count })
            round.deadline = nil
        case .needsMemory(let bytes):
            let former = max(round.neededBytes, group.batch.allowance?.bytes ?? 0)
            (round.neededBytes, round.askingCall) = (max(former, bytes + bytes / 8), group.calls[0])
            if bytes == 0 { round.deadline = nil }
            forecast.note(usedBytes: round.neededBytes)
        case .failed(let error): round.fail(group.calls, with: error)
        case .unknown where group.hasWrites:
            front.counters.unavailable += UInt64(group.calls.count)
            round.fail(group.calls, with: .unknownOutcome)
        case .rejected, .unknown: round.wasRejected = true
        }
        guard case .waiting(let count) = round.phase else { return }
        round.phase = count > 1 ? .waiting(batches: count - 1) : .ready
        guard count == 1 else { return }
        round.transitBytes = 0
        front.sessions[session]?.resume() ?? claim.release()
    }

    /// A home may have executed only the first units.
    private func record(_ replies: [ByteSlice], of group: Dispatch.Group) {
        var end = 0
        for (number, index) in group.calls.enumerated() {
            let (start, count) = (end, group.partCounts?[number] ?? 1)
            end += count
            guard end <= replies.count, start < replies.count || round.isTransaction else { return }
            var reply =
                group.partCounts == nil
                ? replies[start]
                : round.calls[index].operation?.reply(joining: replies[start..<end])
            if let blocking = round.calls[index].blocking {
                reply = reply.flatMap {
                    blocking.conclude($0, in: group.batch.version, at: front.node.now().instant)
                }
            }
            if let reply { round.answer(index, with: reply) }
        }
    }
}
