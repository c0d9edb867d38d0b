internal import MartletController
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

/// The health, rebalancing, drain, deletion and upgrade calls of the Nodes service.
///
/// All but `DescribeUpgrade` run on the home shard. Reports that examine every group run on a worker.
final class OperationsHandler: CallHandler {
    /// A call that waits for a linearizable read.
    private enum Query {
        /// After the deadline, the report is made without the read.
        case health(deadline: Instant)
        case moves(ListMovesRequest)
        case drain(NodeID)
        case finalize(FinalizeUpgradeRequest)
        case deletion(DescribeDeletionRequest)
        case setDeletion(SetDeletionRequest)
    }

    /// How long a health report waits for its read: well below the CLI's timeout of five seconds.
    private static let healthReadNanosecondsMax: UInt64 = 2_000_000_000

    private let calls: ActiveCalls
    private let context: ShardContext
    private var queries = SlotMap<Query>()

    private var shard: Shard { context.shard }

    init(_ calls: ActiveCalls) {
        self.calls = calls
        context = calls.context
    }

    func receive(_ call: Call, _ message: ByteSlice) {
        switch call.method {
        case .describeHealth: beginHealthReport(call)
        case .listMoves:
            guard let request: ListMovesRequest = calls.decode(call, message) else { return }
            read(call, .moves(request))
        case .describeDrain:
            guard let request: DescribeDrainRequest = calls.decode(call, message) else { return }
            read(call, .drain(NodeID(request.id)))
        case .finalizeUpgrade:
            guard let request: FinalizeUpgradeRequest = calls.decode(call, message) else { return }
            read(call, .finalize(request))
        case .describeDeletion:
            guard let request: DescribeDeletionRequest = calls.decode(call, message) else { return }
            read(call, .deletion(request))
        case .setDeletion:
            guard let request: SetDeletionRequest = calls.decode(call, message) else { return }
            read(call, .setDeletion(request))
        case .setRebalancing:
            guard let request: SetRebalancingRequest = calls.decode(call, message) else { return }
            let setting = TopicSetting(
                name: BalancerSettings.enableSetting,
                value: "\(request.isEnabled)"
            )
            calls.audit(call, changing: "rebalancing \(request.isEnabled ? "on" : "off")")
            propose(call, .clusterConfigured(ClusterConfigChange(settings: [setting])))
        case .drainNode:
            guard let request: DrainNodeRequest = calls.decode(call, message) else { return }
            let state = request.isDrained ? "drained" : "undrained"
            calls.audit(call, changing: "member \(NodeID(request.id).hex) \(state)")
            propose(call, .memberDrained(NodeID(request.id), request.isDrained))
        case .describeUpgrade:
            // The call runs where its keyspace is, because it needs a login there.
            context.ask(.home) { front, reply in
                reply(DescribeUpgradeResponse(front.context.shard))
            } completion: { [calls] (response: DescribeUpgradeResponse) in
                calls.reply(call, response)
            }
        default: preconditionFailure("\(call.method) is not an operations method")
        }
    }

    func complete(_ call: Call, _ result: CompletionResult) {
        if call.method == .describeHealth {
            // Without a quorum the read fails, and the report matters most.
            if queries.remove(call.id) != nil { reportHealth(call) }
            return
        }
        switch result {
        case .readable: if let query = queries.remove(call.id) { answer(call, query) }
        case .metadataChanged(.refused), .refused: calls.fail(call, ifFailed: result)
        case .metadataChanged where call.method == .drainNode:
            calls.reply(call, DrainNodeResponse())
        case .metadataChanged where call.method == .setDeletion:
            calls.reply(call, SetDeletionResponse())
        case .metadataChanged: calls.reply(call, SetRebalancingResponse())
        default: return
        }
    }

    func release(_ call: Call) { queries.remove(call.id) }

    func tick() {
        for id in queries.ids {
            guard case .health(let deadline)? = queries[id], context.now >= deadline,
                let call = calls[id]
            else { continue }
            queries.remove(id)
            reportHealth(call)
        }
    }

    private func read(_ call: Call, _ query: Query) {
        queries.insert(query, for: call.id)
        calls.requestRead(call, of: .control)
    }

    private func propose(_ call: Call, _ record: ClusterRecord) {
        shard.propose(record, for: call.waiter)
        calls.tracer.didPropose(call, to: .control)
        context.requestTurn()
    }

    private func answer(_ call: Call, _ query: Query) {
        let image = shard.metadata ?? MetadataImage()
        switch query {
        case .health: reportHealth(call)
        case .moves(let request):
            calls.perform(request, call) { [unowned self] survey in
                reply(call) { survey.response(includePlanned: request.includePlanned) }
            }
        case .drain(let node):
            guard image.member(node) != nil else {
                return calls.fail(
                    call,
                    ErrorMapping.status(of: MetadataRefusal.memberNotFound(node))
                )
            }
            let survey = DrainSurvey(of: node, shard, image)
            reply(call) { survey.response }
        case .finalize(let request): finalize(call, isDryRun: request.isDryRun, image)
        case .deletion(let request):
            calls.perform(request, call) { [unowned self] survey in
                if let problem = request.dryRun?.problem(in: image) {
                    return calls.fail(call, problem)
                }
                reply(call) { survey.response }
            }
        case .setDeletion(let request): setDeletion(call, request, image)
        }
    }

    /// Like the other calls that list names, this one needs the role root in the default keyspace.
    ///
    /// It reads the current users if it can, and otherwise trusts this node's, as a serializable read does.
    private func beginHealthReport(_ call: Call) {
        guard call.group == .defaultKeyspace else {
            return calls.fail(call, ErrorMapping.healthInKeyspace)
        }
        guard context.hasLeader(.defaultKeyspace) else { return reportHealth(call) }
        let deadline = context.now + Self.healthReadNanosecondsMax
        queries.insert(.health(deadline: deadline), for: call.id)
        calls.requestRead(call, of: .defaultKeyspace)
    }

    private func reportHealth(_ call: Call) {
        guard let survey = HealthSurvey(shard, isConnected: context.isConnected) else {
            return calls.fail(call, ErrorMapping.noLeader)
        }
        guard calls.requireRoot(call, in: .defaultKeyspace) else { return }
        reply(call) { survey.response }
    }

    private func setDeletion(_ call: Call, _ request: SetDeletionRequest, _ image: MetadataImage) {
        if let problem = request.problem(in: image) { return calls.fail(call, problem) }
        let topic = request.topic.isEmpty ? nil : request.topic
        let subject = topic.map { "topic \($0)" } ?? "cluster"
        calls.audit(
            call,
            changing: "\(subject) (\(request.isPaused ? "pause" : "resume") deletion)"
        )
        let reason = call.request.identity.has(.restore) ? "restore" : "operator"
        propose(
            call,
            request.isPaused
                ? .deletionPaused(reason, topic: topic) : .deletionResumed(topic: topic)
        )
    }

    private func finalize(_ call: Call, isDryRun: Bool, _ image: MetadataImage) {
        let status = DescribeUpgradeResponse(shard)
        if status.level < status.newestLevel {
            func names(where isIncluded: (NodeLevelSummary) -> Bool) -> [String] {
                status.nodes.filter(isIncluded).map {
                    image.node(NodeID($0.id))?.name ?? NodeID($0.id).hex
                }
            }
            // A closed connection reveals a killed node seconds before its missing heartbeats do.
            func isDown(_ node: NodeLevelSummary) -> Bool {
                node.isDown
                    || node.id != shard.node.number && !context.isConnected(to: NodeID(node.id))
            }
            let down = names(where: isDown)
            let older = names { !isDown($0) && $0.supportedLevel < status.newestLevel }
            guard down.isEmpty, older.isEmpty else {
                return calls.fail(call, ErrorMapping.upgradeBlocked(down: down, older: older))
            }
            if !isDryRun {
                calls.audit(call, changing: "feature level \(status.newestLevel)")
                let blocking = shard.controlPlane.upgrade.finalize()
                guard blocking.isEmpty else {
                    let older = blocking.map { image.node($0)?.name ?? $0.hex }
                    return calls.fail(call, ErrorMapping.upgradeBlocked(down: [], older: older))
                }
                context.requestTurn()
            }
        }
        calls.reply(call, FinalizeUpgradeResponse(level: status.newestLevel))
    }

    private func reply<Response: WireMessage & Sendable>(
        _ call: Call,
        onWorker response: @escaping @Sendable () -> Response
    ) {
        calls.offload(call) {
            .success(response())
        } then: { [calls] (response: Response) in
            calls.reply(call, response)
        }
    }
}
