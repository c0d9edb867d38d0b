internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime

/// Decodes and admits a session's requests, and starts each on the shard where its handler runs.
///
/// Decoding happens on the connection's shard, so an invalid request ends the connection before any later
/// one starts.
struct RequestDispatcher {
    /// A request whose header has been read.
    private struct Incoming {
        let request: InboundRequest

        /// A frame after its header.
        let body: KafkaReader?
        let header: KafkaRequestHeader
        let api: KafkaAPI
        let number: UInt64

        /// Nil for a request that precedes a login.
        let cost: RequestCost?

        /// Like Kafka, it ignores trailing bytes: librdkafka 2.16 leaves three when it asks for all topics.
        func message<Request: KafkaMessage>() -> Request? {
            if var body { return try? Request(decoding: &body, version: header.version) }
            guard case .typed(let message, _, _) = request else { return nil }
            return message as? Request
        }
    }

    /// The protocol has no response for the request.
    private struct Rejection: Error {}

    private typealias HomeHandler<Request> = @Sendable (HandlerContext, Request, Call) -> Void

    let front: KafkaFront
    let session: CallerSession
    let client: ClientConnection

    /// When the request was received completely.
    let arrivedAt: Instant

    private var context: HandlerContext { front.context }

    func dispatch(_ request: InboundRequest) {
        context.counters.requests &+= 1
        switch request {
        case .typed(_, let header, _): dispatch(request, header, body: nil)
        case .frame(let bytes):
            if session.login.isRaw { return dispatchToken(bytes) }
            var reader = KafkaReader(bytes, elementsMax: context.shared.settings.requestElementsMax)
            reader.screensText = !session.isInternal
            guard let header = try? KafkaRequestHeader(decoding: &reader) else {
                return reject(request)
            }
            if header.api?.namesStoredIDs == true { reader.screensText = false }
            dispatch(request, header, body: reader)
        }
    }

    private func dispatch(
        _ request: InboundRequest,
        _ header: KafkaRequestHeader,
        body: KafkaReader?
    ) {
        guard let api = header.api else { return reject(request) }
        let number = session.beginRequest(api, byteCount: request.byteCount)
        let incoming = Incoming(
            request: request,
            body: body,
            header: header,
            api: api,
            number: number,
            cost: RequestCost(of: request)
        )
        do throws(Rejection) {
            guard api.versions.contains(header.version) else {
                guard api == .apiVersions else { throw Rejection() }
                // The error is in version 0, which every client can read (KIP-511).
                let call = try admit(incoming, version: 0)
                return VersionsHandler(context: context).rejectVersion(call)
            }
            // A response queued behind a waiting fetch would be delayed until records arrive.
            if api != .fetch { front.fetches.expire(client) }
            try route(incoming)
        } catch {
            session.complete(number, with: nil)
            // ApiVersions is answered in any version, so that was not the reason.
            if api == .apiVersions { session.rejectRequest() } else { reject(request) }
        }
    }

    /// Ends the connection, and logs it if the reason is the request's API or version.
    private func reject(_ request: InboundRequest) {
        if case .frame(let bytes) = request, let unsupported = UnsupportedRequest(frame: bytes) {
            let log = context.shared.unsupportedRequests
            log.report(unsupported, from: session.host, on: session.listener, at: context.now)
        }
        session.rejectRequest()
    }

    /// After SaslHandshake version 0, SASL tokens arrive without a request header.
    private func dispatchToken(_ token: ByteSlice) {
        guard !context.isShuttingDown else { return session.rejectRequest() }
        var call = Call(
            client: client,
            request: session.beginRequest(.saslAuthenticate, byteCount: 0),
            api: .saslAuthenticate,
            version: 0,
            correlation: 0,
            clientID: nil,
            context: RequestContext(.anonymous, at: context.now),
            scope: session.scope(of: .anonymous),
            startedAt: context.environment.clock.now
        )
        call.arrivedAt = arrivedAt
        front.login.authenticate(SASLAuthenticateRequest(authBytes: token), call)
    }

    /// Starts the requests whose handlers run on the connection's shard.
    private func route(_ incoming: Incoming) throws(Rejection) {
        switch incoming.api {
        case .produce: try produce(incoming)
        case .fetch: try local(incoming, timeout: { $0.maxWaitMs }, front.fetches.fetch)
        case .listOffsets: try local(incoming, OffsetHandler(context: context).listOffsets)
        case .offsetForLeaderEpoch:
            try local(incoming, OffsetHandler(context: context).offsetForLeaderEpoch)
        case .deleteRecords:
            try local(
                incoming,
                timeout: { $0.timeoutMs },
                OffsetHandler(context: context).deleteRecords
            )
        case .describeProducers:
            try local(incoming, TransactionAdminHandler(context: context).describeProducers)
        case .writeTxnMarkers:
            try local(incoming, TransactionAdminHandler(context: context).writeMarkers)
        case .describeLogDirs: try local(incoming, LogDirHandler(context: context).describeLogDirs)
        case .apiVersions: try local(incoming, VersionsHandler(context: context).apiVersions)
        case .saslHandshake: try local(incoming, front.login.handshake)
        case .saslAuthenticate: try local(incoming, front.login.authenticate)
        default: try routeToCoordinators(incoming)
        }
    }

    private func routeToCoordinators(_ incoming: Incoming) throws(Rejection) {
        switch incoming.api {
        case .joinGroup:
            try coordinated(incoming, by: { $0.groupID }) { GroupHandler(context: $0).joinGroup }
        case .syncGroup:
            try coordinated(incoming, by: { $0.groupID }) { GroupHandler(context: $0).syncGroup }
        case .heartbeat:
            try coordinated(incoming, by: { $0.groupID }) { GroupHandler(context: $0).heartbeat }
        case .leaveGroup:
            try coordinated(incoming, by: { $0.groupID }) { GroupHandler(context: $0).leaveGroup }
        case .consumerGroupHeartbeat:
            try coordinated(incoming, by: { $0.groupID }) {
                ConsumerGroupHandler(context: $0).heartbeat
            }
        case .consumerGroupDescribe:
            try local(incoming, ConsumerGroupHandler(context: context).describeGroups)
        case .offsetCommit:
            try coordinated(incoming, by: { $0.groupID }) {
                GroupOffsetHandler(context: $0).commitOffsets
            }
        case .offsetFetch:
            try local(incoming, GroupOffsetHandler(context: context).fetchOffsets)
        case .offsetDelete:
            try coordinated(incoming, by: { $0.groupID }) {
                GroupOffsetHandler(context: $0).deleteOffsets
            }
        case .describeGroups:
            try local(incoming, GroupAdminHandler(context: context).describeGroups)
        case .listGroups: try home(incoming) { GroupAdminHandler(context: $0).listGroups($1, $2) }
        case .deleteGroups:
            try local(incoming, GroupAdminHandler(context: context).deleteGroups)
        case .initProducerID:
            try coordinated(incoming, by: { $0.transactionalID }) {
                TransactionHandler(context: $0).initProducerID
            }
        case .addPartitionsToTxn:
            try local(incoming, TransactionHandler(context: context).addPartitions)
        case .addOffsetsToTxn:
            try coordinated(incoming, by: { $0.transactionalID }) {
                TransactionHandler(context: $0).addOffsets
            }
        case .endTxn:
            try coordinated(incoming, by: { $0.transactionalID }) {
                TransactionHandler(context: $0).endTransaction
            }
        case .txnOffsetCommit:
            try coordinated(incoming, by: { $0.groupID }) {
                TransactionHandler(context: $0).commitOffsets
            }
        case .describeTransactions:
            try local(incoming, TransactionAdminHandler(context: context).describeTransactions)
        case .listTransactions:
            try home(incoming) { TransactionAdminHandler(context: $0).listTransactions($1, $2) }
        default: try routeToShareGroups(incoming)
        }
    }

    private func routeToShareGroups(_ incoming: Incoming) throws(Rejection) {
        switch incoming.api {
        case .shareFetch: try local(incoming, timeout: { $0.maxWaitMs }, front.shareRequests.fetch)
        case .shareAcknowledge: try local(incoming, front.shareRequests.acknowledge)
        case .shareGroupHeartbeat:
            try coordinated(incoming, by: { $0.groupID }) {
                ShareGroupHandler(context: $0).heartbeat
            }
        case .shareGroupDescribe:
            try local(incoming, ShareGroupHandler(context: context).describeGroups)
        case .describeShareGroupOffsets:
            try admin(incoming) { ShareOffsetHandler(context: $0).describeOffsets($1, $2) }
        case .alterShareGroupOffsets:
            try admin(incoming) { ShareOffsetHandler(context: $0).alterOffsets($1, $2) }
        case .deleteShareGroupOffsets:
            try admin(incoming) { ShareOffsetHandler(context: $0).deleteOffsets($1, $2) }
        default: try routeToControlPlane(incoming)
        }
    }

    private func routeToControlPlane(_ incoming: Incoming) throws(Rejection) {
        switch incoming.api {
        case .metadata: try home(incoming) { MetadataHandler(context: $0).metadata($1, $2) }
        case .findCoordinator:
            try home(incoming) { FindCoordinatorHandler(context: $0).findCoordinator($1, $2) }
        case .describeCluster:
            try home(incoming) { MetadataHandler(context: $0).describeCluster($1, $2) }
        case .describeTopicPartitions:
            try admin(incoming) { MetadataHandler(context: $0).describeTopicPartitions($1, $2) }
        case .describeQuorum:
            try home(incoming) { QuorumHandler(context: $0).describeQuorum($1, $2) }
        case .createTopics: try home(incoming) { TopicHandler(context: $0).createTopics($1, $2) }
        case .deleteTopics: try admin(incoming) { TopicHandler(context: $0).deleteTopics($1, $2) }
        case .createPartitions:
            try admin(incoming) { TopicHandler(context: $0).createPartitions($1, $2) }
        case .describeConfigs:
            try admin(incoming) { ConfigHandler(context: $0).describeConfigs($1, $2) }
        case .alterConfigs: try admin(incoming) { ConfigHandler(context: $0).alterConfigs($1, $2) }
        case .incrementalAlterConfigs:
            try admin(incoming) { ConfigHandler(context: $0).alterIncrementally($1, $2) }
        case .listConfigResources:
            try admin(incoming) { ConfigHandler(context: $0).listConfigResources($1, $2) }
        case .alterPartitionReassignments:
            try admin(incoming) { ReassignmentHandler(context: $0).alterReassignments($1, $2) }
        case .listPartitionReassignments:
            try admin(incoming) { ReassignmentHandler(context: $0).listReassignments($1, $2) }
        case .electLeaders:
            try admin(incoming) { ElectionHandler(context: $0).electLeaders($1, $2) }
        case .describeUserSCRAMCredentials:
            try admin(incoming) { UserHandler(context: $0).describeUsers($1, $2) }
        case .alterUserSCRAMCredentials:
            try admin(incoming) { UserHandler(context: $0).alterUsers($1, $2) }
        case .describeACLs: try admin(incoming) { ACLHandler(context: $0).describeACLs($1, $2) }
        case .createACLs: try admin(incoming) { ACLHandler(context: $0).createACLs($1, $2) }
        case .deleteACLs: try admin(incoming) { ACLHandler(context: $0).deleteACLs($1, $2) }
        case .describeClientQuotas:
            try admin(incoming) { ClientQuotaHandler(context: $0).describeQuotas($1, $2) }
        case .alterClientQuotas:
            try admin(incoming) { ClientQuotaHandler(context: $0).alterQuotas($1, $2) }
        default: throw Rejection()
        }
    }

    /// Runs a handler on this shard; `timeout` returns the request's own timeout in milliseconds.
    private func local<Request: PolicedRequest>(
        _ incoming: Incoming,
        timeout: (Request) -> Int32? = { _ in nil },
        _ handler: (Request, Call) -> Void
    ) throws(Rejection) {
        let (request, call) = try decode(incoming, timeout: timeout)
        guard context.satisfiesPolicy(request, call) else { return }
        context.tracer.didAdmit(call)
        handler(request, call)
    }

    /// Each batch has an admission span of its own, which ends when the batch is proposed.
    private func produce(_ incoming: Incoming) throws(Rejection) {
        let (request, call): (ProduceRequest, Call) = try decode(incoming) {
            $0.timeoutMs
        } trace: {
            context.tracer.begin($0, at: arrivedAt)
        }
        guard context.satisfiesPolicy(request, call) else { return }
        ProduceHandler(context: context).produce(request, call)
    }

    /// Runs a handler on the shard that coordinates the request's key, or here if it has none.
    private func coordinated<Request: PolicedRequest>(
        _ incoming: Incoming,
        by key: (Request) -> ByteSlice?,
        _ handler: @escaping @Sendable (HandlerContext) -> (Request, Call) -> Void
    ) throws(Rejection) {
        try local(incoming) { (request: Request, call) in
            let owner = key(request).map { context.coordinators.owner(of: call.scope.storedID($0)) }
            context.router.send(to: owner ?? client.shard) { handler($0.context)(request, call) }
        }
    }

    private func home<Request: PolicedRequest>(
        _ incoming: Incoming,
        _ handler: @escaping HomeHandler<Request>
    ) throws(Rejection) {
        try local(incoming) { (request: Request, call) in
            context.router.send(to: .home) { handler($0.context, request, call) }
        }
    }

    /// Authorizes a request and runs its handler on the home shard, once that has applied all committed
    /// metadata changes.
    ///
    /// Kafka forwards changes to its controller, so clients expect any broker to know a topic that was just
    /// created through another. Without a control leader the handler runs on the local metadata.
    private func admin<Request: PolicedRequest>(
        _ incoming: Incoming,
        _ handler: @escaping HomeHandler<Request>
    ) throws(Rejection) {
        let (request, admitted): (Request, Call) = try decode(incoming, timeout: { _ in nil })
        context.router.send(to: .home) { front in
            let run = { [unowned context = front.context] (isCurrent: Bool) in
                guard isCurrent || context.recheck(admitted) == nil else {
                    return context.disconnect(admitted)
                }
                let call = context.reauthorized(admitted)
                guard context.satisfiesPolicy(request, call) else { return }
                context.tracer.didAdmit(call)
                handler(context, request, call)
            }
            // A pipelined request must not overtake an earlier one that is still waiting.
            if front.context.shard.status(.control)?.leader == nil, !admitted.isPipelined {
                return run(false)
            }
            front.context.syncMetadata(run)
        }
    }

    /// `trace` finds the caller's trace in the request; without one, the sampler may start a trace.
    private func decode<Request: PolicedRequest>(
        _ incoming: Incoming,
        timeout: (Request) -> Int32?,
        trace: (Request) -> RequestTrace? = { _ in nil }
    ) throws(Rejection) -> (Request, Call) {
        let version = incoming.header.version
        guard let request: Request = incoming.message(),
            session.isInternal || !request.comparedText.contains(where: \.hasLongCombiningRun)
        else {
            throw Rejection()
        }
        let milliseconds = timeout(request)
        var call = try admit(incoming, version: version, timeout: milliseconds)
        call.trace = trace(request) ?? context.environment.tracer.begin(at: arrivedAt)
        if incoming.api == .fetch || incoming.api == .shareFetch {
            call.expectedWaitNanoseconds = UInt64(max(0, milliseconds ?? 0)) * 1_000_000
        }
        return (request, call)
    }

    /// Admits a request and charges it to its caller's quotas.
    private func admit(
        _ incoming: Incoming,
        version: Int16,
        timeout milliseconds: Int32? = nil
    ) throws(Rejection) -> Call {
        guard !context.isShuttingDown else { throw Rejection() }
        let identity = session.login.identity(at: context.now)
        let timeout = milliseconds.map { UInt64(max(0, $0)) * 1_000_000 }
        var call = Call(
            client: client,
            request: incoming.number,
            api: incoming.api,
            version: version,
            correlation: incoming.header.correlationID,
            clientID: incoming.header.clientID,
            context: RequestContext(identity, timeoutNanoseconds: timeout, at: context.now),
            scope: session.scope(of: identity),
            startedAt: context.environment.clock.now,
            isPipelined: session.replies.openCount > 1
        )
        call.isTyped = incoming.body == nil
        call.arrivedAt = arrivedAt
        guard let cost = incoming.cost else { return call }
        // A denial is part of the response, for each topic or group, so the handler authorizes.
        let rejection = context.pipeline.admit(
            identity,
            call.scope.login,
            cost,
            client: call.quotaClient,
            hasConnection: { session.claimConnection(for: identity) }
        )
        guard rejection == nil else { throw Rejection() }
        call.throttleMilliseconds = context.quotas.throttleMilliseconds(
            of: call,
            cost.priority,
            cost.transfer
        )
        return call
    }
}

extension HandlerContext {
    /// Responds with a denial and returns false if the caller lacks what the request's policy requires.
    fileprivate func satisfiesPolicy(_ request: some PolicedRequest, _ call: Call) -> Bool {
        let authorizer = Authorizer(context: self, call: call)
        guard let denial = request.policy(version: call.version).denial(by: authorizer) else {
            return true
        }
        reply(denial, to: call)
        return false
    }
}
