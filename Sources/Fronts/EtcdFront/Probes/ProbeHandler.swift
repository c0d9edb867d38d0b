internal import MartletController
internal import MartletEnvironment
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel
internal import MartletNodeRuntime

/// Serves the monitoring endpoints.
///
/// A health check runs on the shard that owns its keyspace, which asks a holder if the node has no replica.
final class ProbeHandler {
    /// A health check that waits for a linearizable read.
    private struct PendingCheck {
        let route: ProbeRoute
        let group: GroupID
        let reply: (ProbeResponse) -> Void
    }

    /// The results for the default keyspace only, because etcd's metrics have no keyspace label.
    private(set) var counters = ProbeCounters()

    private let context: ShardContext
    private let keyspaces: KeyspaceResolver
    private let identifier: CallerIdentifier
    private let inspector: KeyspaceInspector
    private var pending = SlotTable<PendingCheck>()

    init(
        _ context: ShardContext,
        _ keyspaces: KeyspaceResolver,
        _ identifier: CallerIdentifier,
        _ inspector: KeyspaceInspector
    ) {
        self.identifier = identifier
        self.inspector = inspector
        self.context = context
        self.keyspaces = keyspaces
    }

    /// Calls `reply` exactly once on this shard, possibly before returning.
    ///
    /// `client` is nil on the HTTP port, whose routes are open to everyone that can reach it.
    func respond(
        to request: ProbeRequest,
        from client: ProbeClient?,
        reply: @escaping (ProbeResponse) -> Void
    ) {
        let route = ProbeRoute(method: request.method, target: RequestTarget(request.target))
        let metadata: RequestMetadata
        do throws(HTTP1RequestError) {
            metadata = try RequestMetadata(request.headers)
        } catch {
            return reply(error.response)
        }
        if client != nil, ["/v3/", "/v3beta/"].contains(where: request.target.hasPrefix) {
            let body = #"{"code":5,"message":"Not Found","details":[]}"#
            return reply(ProbeResponse(status: 404, contentType: .json, body: body))
        }
        let anonymous: MetricsAudience = request.isProtected ? .protected : .anonymous
        guard let client, route.policy == .monitoring else {
            return serve(route, metadata, for: anonymous, reply: reply)
        }
        authorize(client, metadata) { [unowned self] failure, audience in
            if let failure { return reply(failure) }
            serve(route, metadata, for: audience == .anonymous ? anonymous : audience, reply: reply)
        }
    }

    /// Calls `completion` with the response that rejects the client, or with nil if it may monitor the node.
    private func authorize(
        _ client: ProbeClient,
        _ metadata: RequestMetadata,
        completion: @escaping (ProbeResponse?, MetricsAudience) -> Void
    ) {
        context.gate.wait(for: .init()) { [unowned self] failure in
            guard failure == nil, context.access.isRequired else {
                return completion(failure.map(ProbeResponse.init), .anonymous)
            }
            let finish = { [unowned self] (result: Result<Caller, GRPCStatus>) in
                completion(rejection(of: result, host: client.host), .authorized)
            }
            if let (user, password) = metadata.basicLogin {
                return identifier.logIn(user, password, host: client.host, completion: finish)
            }
            let credentials = StoredCallMetadata(
                authorization: metadata.authorization.map { ByteSlice($0) },
                certificateName: client.certificateName
            )
            identifier.identify(credentials, host: client.host, completion: finish)
        }
    }

    private func rejection(of result: Result<Caller, GRPCStatus>, host: String) -> ProbeResponse? {
        if case .failure(let status) = result, !status.isDenial { return ProbeResponse(status) }
        let caller = (try? result.get()) ?? Caller(host: host)
        let isValid =
            caller.isClusterIdentity && !context.hasExpired(caller)
            && context.access.grant(of: caller, in: .defaultKeyspace).failure == nil
        if isValid, caller.identity.tenant == .default,
            context.access.tenancy.allows(caller.identity, from: host, .describe, .cluster)
        {
            return nil
        }
        context.pipeline.record(
            .denied,
            "GET /metrics",
            on: "cluster",
            by: caller.identity,
            from: host,
            api: .http
        )
        guard !isValid else { return ProbeResponse(ErrorMapping.permissionDenied) }
        var response = ProbeResponse(
            status: 401,
            body:
                "martlet: send a valid password, client certificate or token, or use the --http port\n"
        )
        response.headers.append(("WWW-Authenticate", "Bearer"))
        return response
    }

    private func serve(
        _ route: ProbeRoute,
        _ metadata: RequestMetadata,
        for audience: MetricsAudience,
        reply: @escaping (ProbeResponse) -> Void
    ) {
        guard route != .metrics else {
            return context.collectMetrics(for: audience) { body in
                reply(ProbeResponse(status: 200, contentType: .metrics, body: body))
            }
        }
        keyspaces.resolve(route.isPerKeyspace ? metadata.selectedKeyspace : nil) { [context] in
            // Where authentication is required, the response must not reveal which keyspaces exist.
            switch context.access.isRequired
                ? $0.flatMapError({ _ in .success(.defaultKeyspace) }) : $0
            {
            case .success(let group):
                context.ask(
                    context.owner(of: group),
                    { front, reply in front.probes.check(route, in: group, reply: reply) },
                    completion: reply
                )
            case .failure(let error):
                reply(ProbeResponse(context.gate.rejection(of: .init()) ?? error))
            }
        }
    }

    /// Answers the check whose linearizable read has completed.
    func complete(_ id: SlotID, _ result: CompletionResult) {
        guard let check = pending.remove(id) else { return }
        var failure: String?
        if case .refused(let refusal) = result {
            failure = ErrorMapping.status(of: refusal).message
        }
        check.reply(response(to: check.route, in: check.group, readFailure: failure))
    }

    private func check(
        _ route: ProbeRoute,
        in group: GroupID,
        reply: @escaping (ProbeResponse) -> Void
    ) {
        guard !KeyspaceLocator(context).shouldForward(group) else {
            return checkHolder(route, in: group, reply: reply)
        }
        context.refreshLeadership()
        let health = health(of: group)
        guard route.needsRead(health), health.hasLeader else {
            let failure = route.needsRead(health) ? ErrorMapping.noLeader.message : nil
            return reply(response(to: route, in: group, readFailure: failure))
        }
        let id = pending.insert(PendingCheck(route: route, group: group, reply: reply))
        context.shard.read(group, for: Waiter(client: WaiterClient.probes, request: id.number))
        context.requestTurn()
    }

    private func checkHolder(
        _ route: ProbeRoute,
        in group: GroupID,
        reply: @escaping (ProbeResponse) -> Void
    ) {
        var own = health(of: group)
        (own.hasLeader, own.alarms) = (false, [])
        guard route.dependsOnReplica else { return reply(route.response(own, readFailure: nil)) }
        inspector.inspect(group, isLinearizable: route.needsRead(own)) { report in
            var health = own
            health.hasLeader = report?.leader != nil
            health.alarms = report?.alarms ?? []
            let failure =
                report == nil ? ErrorMapping.noReplicaAvailable.message : report?.readFailure
            reply(route.response(health, readFailure: failure))
        }
    }

    private func health(of group: GroupID) -> NodeHealth {
        NodeHealth(
            hasLeader: context.hasLeader(group),
            isLearner: context.isLearner,
            alarms: context.shard.keyspace(group)?.keyspace.alarms.names ?? [],
            lacksVote: context.shard.lacksVote(in: group),
            obstacle: obstacle(in: group)
        )
    }

    private func obstacle(in group: GroupID) -> String? {
        if let status = context.gate.rejection(of: .init(method: .range, group: group)) {
            return status.message
        }
        guard group == .defaultKeyspace else { return nil }
        if context.shard.startupWait == .upgrade { return "the cluster's upgrade has not finished" }
        guard context.gate.hasNodeStarted || context.shard.readiness == .cutOff else {
            return "other keyspaces are catching up"
        }
        // Clients find the node by the addresses in its record.
        guard let image = context.shard.metadata, image.isFounded,
            image.member(context.shard.node) != nil, !image.hasStarted(context.shard.node)
        else { return nil }
        return "the node has not registered with the cluster"
    }

    private func response(
        to route: ProbeRoute,
        in group: GroupID,
        readFailure: String?
    )
        -> ProbeResponse
    {
        let health = health(of: group)
        var response = route.response(health, readFailure: readFailure)
        guard group == .defaultKeyspace else { return response }
        if case .probe(let probe) = route, probe.checks.count > 1, response.status != 200,
            let wait = context.shard.startupWait
        {
            response.body += "waiting for \(wait.subject)\nfix: \(wait.fix)\n"
        }
        if case .health = route { counters.recordHealth(isHealthy: response.status == 200) }
        if case .probe(let probe) = route {
            for check in probe.checks {
                let failure = probe.failure(of: check, health, readFailure: readFailure)
                counters.record(check, of: probe.name, isPassing: failure == nil)
            }
        }
        return response
    }
}
