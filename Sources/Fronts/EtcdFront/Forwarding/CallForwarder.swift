internal import DequeModule
internal import MartletController
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

/// The handler of calls whose keyspace has no usable replica on this node: it relays them to a holder.
///
/// A call is sent to another holder only if the first has declined it or handed it over, or if repeating
/// its unanswered requests is harmless. A write is therefore executed at most once.
final class CallForwarder: CallHandler {
    private struct Forwarded {
        var metadata: StoredCallMetadata
        let trace: ForwardedTrace?
        let connection: TrackedConnection?
        var resumption: Resumption?

        /// Whether the holder is about to hand the call over, so that input only goes to `replay`.
        var isMoving = false

        /// Nil while the call waits for a link, which it does until `giveUpAt`.
        var link: OutboundLinks.Link?
        var giveUpAt = Instant.zero
        var attemptCount = 0

        /// The client's input, kept for another attempt; nil once the holder has responded.
        ///
        /// A keep-alive stream always has its unanswered renewals here.
        var replay: Deque<ForwardedRequest.Content>? = []
        var replayBytes = 0

        /// The cost of the responses for which the holder has not been given credit.
        var uncreditedBytes = 0

        /// Whether the holder has been asked to stop the events until the client reads again.
        var isPaused = false
    }

    /// The newly held bytes after which all calls are searched for watches to pause.
    private static let pauseStepBytes = 512 << 10

    let links: OutboundLinks

    private let calls: ActiveCalls
    private let context: ShardContext
    private let authenticator: Authenticator
    private let locator: KeyspaceLocator
    private var forwarded = SlotMap<Forwarded>()
    private var keepAlives = SlotMap<RenewalTimer>()
    private var held: HeldMessages
    private var bytesHeldSincePause = 0

    /// The calls without a link, oldest first; those that have ended stay until the next tick.
    private var waiting: [Call] = []

    /// The sum of `replayBytes` for each keyspace; no entry is zero.
    private var replayBytesOfGroup: [GroupID: Int] = [:]

    init(_ calls: ActiveCalls, _ authenticator: Authenticator, _ sender: NoteSender) {
        self.calls = calls
        self.authenticator = authenticator
        context = calls.context
        held = HeldMessages(in: calls.context.budgets.heldResponses)
        locator = KeyspaceLocator(context)
        links = OutboundLinks(sender)
        links.onConnect = { [unowned self] group in retryWaiting { $0.group == group } }
        links.onResponse = { [unowned self] in receive($0, on: $1) }
        links.onFailure = { [unowned self] in failCalls(on: $0) }
    }

    /// Starts to forward a call that was admitted without authorization.
    func begin(
        _ call: Call,
        _ metadata: StoredCallMetadata,
        on connection: TrackedConnection?,
        resuming resumption: Resumption? = nil
    ) {
        context.counters.forwardedCalls &+= 1
        var metadata = metadata
        // The holder trusts this node's verification of a cluster identity's token.
        if call.caller.isClusterIdentity { metadata.authorization = nil }
        metadata.isTokenInUse = renewToken(of: metadata, in: call.group)
        let trace = calls.tracer.willForward(call)
        forwarded.insert(
            Forwarded(
                metadata: metadata,
                trace: trace,
                connection: connection,
                resumption: resumption
            ),
            for: call.id
        )
        let cost = Limits.hopOverheadBytes + (metadata.authorization?.count ?? 0)
        guard retain(cost, for: call) else { return }
        // A stream keeps its token for the next attempt, also when it has nothing to replay.
        guard !call.method.isLong || calls.retain(cost, for: call) else { return }
        if call.method == .leaseKeepAlive {
            keepAlives.insert(RenewalTimer(), for: call.id)
            chargeReplay(-cost, to: call)
        }
        startAttempt(call)
    }

    func receive(_ call: Call, _ message: ByteSlice) {
        guard let metadata = forwarded[call.id]?.metadata else { return }
        // As on a holder, each renewal counts as a use of the stream's token.
        if call.method == .leaseKeepAlive { _ = renewToken(of: metadata, in: call.group) }
        guard message.count < ReliableStream.messageBytesMax - Limits.hopOverheadBytes else {
            return calls.fail(call, ErrorMapping.status(of: Refusal.commandTooLarge))
        }
        if retain(CallInput.message(message).cost, for: call) { send(.message(message), of: call) }
    }

    func halfClose(_ call: Call) { send(.halfClose, of: call) }

    func resume(_ call: Call) {
        while held.contains(call), calls.isWritable(call), let output = held.popFirst(of: call) {
            relay(output, of: call)
        }
        sendCredit(call)
        if forwarded[call.id]?.isPaused == true, calls.isWritable(call) { setPaused(call, false) }
    }

    func shutDown(_ call: Call) {
        guard call.method.isLong else { return }
        calls.end(call, ErrorMapping.stopped)
    }

    func release(_ call: Call) {
        detach(call)?.send(.cancel, of: call)
        discardReplay(of: call)
        held.release(call)
        keepAlives.remove(call.id)
        forwarded.remove(call.id)
    }

    func tick() {
        links.tick()
        for call in held.overdueCalls(at: context.now) where calls.hasBacklog(call) {
            calls.end(call, ErrorMapping.clientTooSlow)
        }
        for id in keepAlives.ids { superviseKeepAlive(id) }
        if !waiting.isEmpty { retryWaiting { _ in true } }
    }

    private func renewToken(of metadata: StoredCallMetadata, in group: GroupID) -> Bool {
        metadata.token.map { authenticator.renew($0, in: group) } ?? false
    }

    /// Accounts for client input; if there is no room for it, the call fails and the result is false.
    private func retain(_ cost: Int, for call: Call) -> Bool {
        guard let state = forwarded[call.id] else { return false }
        let retained = replayBytesOfGroup[call.group, default: 0]
        guard max(retained, state.link?.bufferedBytes ?? 0) < context.settings.limits.gatheredBytes,
            context.budgets.requests.available(to: call.holder) > 0
        else {
            calls.fail(call, ErrorMapping.tooManyRequests)
            return false
        }
        if state.replay != nil { chargeReplay(cost, to: call) }
        return true
    }

    private func chargeReplay(_ cost: Int, to call: Call) {
        forwarded[call.id]?.replayBytes += cost
        let total = replayBytesOfGroup[call.group, default: 0] + cost
        replayBytesOfGroup[call.group] = total == 0 ? nil : total
        context.budgets.requests.add(cost, for: call.holder)
    }

    private func discardReplay(of call: Call) {
        guard forwarded[call.id]?.replay != nil, let cost = forwarded[call.id]?.replayBytes else {
            return
        }
        forwarded[call.id]?.replay = nil
        chargeReplay(-cost, to: call)
    }

    private func send(_ content: ForwardedRequest.Content, of call: Call) {
        forwarded[call.id]?.replay?.append(content)
        if forwarded[call.id]?.isMoving == false {
            forwarded[call.id]?.link?.send(content, of: call)
        }
    }

    private func startAttempt(_ call: Call) {
        guard let count = forwarded[call.id]?.attemptCount, count < Limits.forwardingAttemptsMax
        else { return calls.end(call, ErrorMapping.noReplicaAvailable) }
        forwarded[call.id]?.attemptCount += 1
        forwarded[call.id]?.giveUpAt = context.now + context.settings.forwardingTimeoutNanoseconds
        if !attach(call) { waiting.append(call) }
    }

    /// Sends the call and its input so far; false if its keyspace has no link yet.
    private func attach(_ call: Call) -> Bool {
        guard let state = forwarded[call.id], let link = links.link(to: call.group) else {
            return false
        }
        forwarded[call.id]?.link = link
        link.state.callCount += 1
        let now = context.moment
        var caller = call.caller
        // A node of an earlier release cannot read an unchecked caller's host.
        if !caller.isChecked, context.shard.controlPlane.cluster.commonLevel < .safeDefaults {
            caller.host = ""
        }
        let open = ForwardedRequest.Open(
            path: call.method.path,
            timeoutNanoseconds: call.request.deadline.map { max($0, now).number - now.number },
            metadata: state.metadata,
            caller: caller,
            trace: state.trace,
            resumption: state.resumption
        )
        link.send(.open(open), of: call)
        for content in state.replay ?? [] { link.send(content, of: call) }
        return true
    }

    @discardableResult
    private func detach(_ call: Call) -> OutboundLinks.Link? {
        guard let link = forwarded[call.id]?.link else { return nil }
        forwarded[call.id]?.link = nil
        forwarded[call.id]?.isPaused = false
        link.state.callCount -= 1
        return link
    }

    private func retryWaiting(where isDue: (Call) -> Bool) {
        let candidates = waiting
        waiting = []
        for call in candidates {
            guard let giveUpAt = forwarded[call.id]?.giveUpAt else { continue }
            if !isDue(call) {
                waiting.append(call)
            } else if !locator.isPlaced(call.group) {
                calls.end(call, ErrorMapping.keyspaceGone)
            } else if context.now >= giveUpAt {
                calls.end(call, ErrorMapping.noReplicaAvailable)
            } else if !attach(call) {
                waiting.append(call)
            }
        }
    }

    private func receive(_ response: ForwardedResponse, on link: OutboundLinks.Link) {
        guard let call = calls[SlotID(number: response.call)], forwarded[call.id]?.link === link
        else { return }
        switch response.content {
        case .tokenAccepted:
            if let token = forwarded[call.id]?.metadata.token {
                authenticator.remember(token, in: call.group)
            }
        case .user(let name):
            forwarded[call.id]?.connection?.note(KeyspaceLogin(name, in: call.group))
        case .declined:
            detach(call)
            links.retire(link)
            guard forwarded[call.id]?.replay != nil else {
                return calls.end(call, ErrorMapping.replicaLost)
            }
            startAttempt(call)
        case .moving:
            keepFurtherInput(of: call)
            link.send(.handOver, of: call)
        case .handoff(let resumption):
            detach(call)
            links.retire(link)
            continueElsewhere(call, resumption)
        case .output(let output):
            if call.method == .leaseKeepAlive {
                forgetRenewal(answeredBy: output, of: call)
            } else if forwarded[call.id]?.isMoving == false {
                discardReplay(of: call)
            }
            if output.isLast { detach(call) }
            if hold(output, of: call) { return }
            while let earlier = held.popFirst(of: call) { relay(earlier, of: call) }
            relay(output, of: call)
            sendCredit(call)
        }
    }

    /// Returns true if the output is a message that now waits for `resume`.
    private func hold(_ output: CallOutput, of call: Call) -> Bool {
        if case .body = output, call.method == .watch, !calls.isWritable(call) {
            countBlocked(output)
        }
        guard case .message(let message, let tail) = output, tail.isEmpty else { return false }
        let mayWait =
            message.count >= HeldMessages.messageBytesMin
            || call.method == .watch && calls.hasBacklog(call)
        guard held.contains(call) || mayWait && !calls.isWritable(call) else { return false }
        countBlocked(output)
        held.append(message, for: call, from: forwarded[call.id]?.link?.throttle, at: context.now)
        return true
    }

    private func countBlocked(_ output: CallOutput) {
        bytesHeldSincePause += output.cost
        if bytesHeldSincePause >= Self.pauseStepBytes { pauseBlockedWatches() }
    }

    /// Credit bounds one call, but the windows of many watches together exceed any budget.
    private func pauseBlockedWatches() {
        bytesHeldSincePause = 0
        for id in forwarded.ids where forwarded[id]?.isPaused == false {
            guard let call = calls[id], call.method == .watch, !calls.isWritable(call) else {
                continue
            }
            setPaused(call, true)
        }
    }

    private func setPaused(_ call: Call, _ isPaused: Bool) {
        guard let link = forwarded[call.id]?.link else { return }
        forwarded[call.id]?.isPaused = isPaused
        link.send(.pause(isPaused), of: call)
    }

    private func relay(_ output: CallOutput, of call: Call) {
        calls.relay(output, of: call)
        forwarded[call.id]?.uncreditedBytes += output.cost
    }

    /// Credit goes back in halves of the window, and only while the client keeps up.
    private func sendCredit(_ call: Call) {
        guard let count = forwarded[call.id]?.uncreditedBytes,
            count >= Limits.forwardedCallWindowBytes / 2, calls.isWritable(call)
        else { return }
        forwarded[call.id]?.uncreditedBytes = 0
        forwarded[call.id]?.link?.send(.credit(count), of: call)
    }

    private func failCalls(on link: OutboundLinks.Link) {
        for id in forwarded.ids where forwarded[id]?.link === link {
            guard let call = calls[id] else { continue }
            detach(call)
            if call.method == .leaseKeepAlive {
                failOverKeepAlive(call)
            } else if call.method.isSafeToRepeat, forwarded[id]?.replay != nil,
                forwarded[id]?.isMoving == false
            {
                startAttempt(call)
            } else {
                calls.end(call, ErrorMapping.replicaLost)
            }
        }
    }
}

// Calls that change their holder.
extension CallForwarder {
    private func keepFurtherInput(of call: Call) {
        guard call.method != .leaseKeepAlive, forwarded[call.id]?.isMoving == false else { return }
        discardReplay(of: call)
        forwarded[call.id]?.replay = []
        forwarded[call.id]?.isMoving = true
    }

    private func continueElsewhere(_ call: Call, _ resumption: Resumption) {
        keepFurtherInput(of: call)
        forwarded[call.id]?.isMoving = false
        forwarded[call.id]?.resumption = resumption
        forwarded[call.id]?.attemptCount = 0
        startAttempt(call)
    }

    private func forgetRenewal(answeredBy output: CallOutput, of call: Call) {
        forwarded[call.id]?.attemptCount = 0
        guard case .message(let response, _) = output,
            let lease = try? LeaseKeepAliveResponse(decoding: response)
        else { return }
        keepAlives[call.id]?.noteResponse(ttlSeconds: lease.ttl)
        let index = forwarded[call.id]?.replay?.firstIndex {
            guard case .message(let request) = $0 else { return false }
            return (try? LeaseKeepAliveRequest(decoding: request).id) == lease.id
        }
        if let index, case .message(let request) = forwarded[call.id]?.replay?.remove(at: index) {
            chargeReplay(-CallInput.message(request).cost, to: call)
        }
    }

    /// A lease would expire before its link times out, so renewals leave a failing holder much sooner.
    private func superviseKeepAlive(_ id: SlotID) {
        guard let call = calls[id], !redirectToLeader(call), let link = forwarded[id]?.link else {
            return
        }
        // Leases run out while the keyspace has a leader, and a doubled timeout would outlast them.
        if link.seemsCutOff { keepAlives[id]?.resetBackoff() }
        let isLate = keepAlives[id]?.hasExpired(
            isWaiting: forwarded[id]?.replayBytes != 0,
            at: context.now,
            timeoutNanoseconds: context.settings.connectTimeoutNanoseconds
        )
        guard isLate == true || links.hasLostHolder(link) || links.hasMissedElection(link) else {
            return
        }
        detach(call)?.send(.cancel, of: call)
        links.retire(link)
        failOverKeepAlive(call)
    }

    /// Sends slow renewals straight to the leader, on whose clock leases expire; returns whether it did.
    private func redirectToLeader(_ call: Call) -> Bool {
        let delay = context.settings.connectTimeoutNanoseconds / 5
        guard forwarded[call.id]?.replayBytes != 0,
            let (leader, term) = context.shard.leader(of: call.group),
            leader != context.shard.node, locator.rank(of: leader, for: call.group) == .established,
            keepAlives[call.id]?.isLeaderDue(in: term, at: context.now, delayNanoseconds: delay)
                == true,
            forwarded[call.id]?.link?.holder != leader
        else { return false }
        keepAlives[call.id]?.restart()
        links.prefer(leader, for: call.group)
        if let link = detach(call) {
            link.send(.cancel, of: call)
            forwarded[call.id]?.attemptCount = 0
            failOverKeepAlive(call)
        }
        return true
    }

    /// The next holder may be in an election, which ends new calls that require a leader, but not this one.
    private func failOverKeepAlive(_ call: Call) {
        guard let state = forwarded[call.id] else { return }
        let isTokenInUse = renewToken(of: state.metadata, in: call.group)
        forwarded[call.id]?.metadata.isTokenInUse = isTokenInUse
        forwarded[call.id]?.resumption = state.resumption ?? Resumption()
        startAttempt(call)
    }
}
