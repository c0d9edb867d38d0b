internal import MartletController
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStreams

/// A partition of a share request that exists, and that the caller may read.
struct ShareTarget: PartitionWork {
    let key: SharePartitionKey
    let partition: GroupID

    /// Whether a restore has filled only a part of the topic, which fetches must then wait out.
    let isBeingReplaced: Bool

    var group: GroupID? { partition }

    /// Finds a partition and authorizes its topic.
    init(_ key: SharePartitionKey, _ authorizer: Authorizer) throws(ShareError) {
        let lookup = authorizer.topic(.empty, key.topicID, byID: true, for: .read)
        guard let partition = lookup.entry?.groupID(of: key.index) else {
            throw ShareError(lookup.error(ofPartition: key.index, byID: true) ?? .unknownTopicID)
        }
        self.key = key
        self.partition = partition
        isBeingReplaced = lookup.entry?.settings.isBeingReplaced == true
    }
}

/// Serves ShareFetch and ShareAcknowledge: their sessions, their acknowledgements and their responses.
///
/// A member may use several connections, so its session lives on the shard that its ID hashes to. Its
/// acknowledgements are proposed before its next acquisition, and both share one sync.
final class ShareRequestHandler: RequestHandler {
    private typealias Acknowledgements = RequestedPartition<
        (SharePartitionKey, [ShareAcknowledgement])
    >

    unowned let context: HandlerContext
    let fetcher: ShareFetcher
    private var sessionTable: ShareSessionTable

    /// This shard's connections that have opened a session on any shard.
    private var sessionConnections: Set<UInt64> = []

    init(context: HandlerContext) {
        self.context = context
        fetcher = ShareFetcher(context: context)
        sessionTable = ShareSessionTable(shardCount: context.router.shardCount)
    }

    var sessionCount: Int { sessionTable.count }

    func fetch(_ request: ShareFetchRequest, _ call: Call) { route(ShareRequest(request), call) }

    func acknowledge(_ request: ShareAcknowledgeRequest, _ call: Call) {
        route(ShareRequest(request), call)
    }

    /// Closes the sessions that a connection of this shard has opened, and releases their records.
    func didClose(_ client: ClientConnection) {
        guard sessionConnections.remove(client.id) != nil else { return }
        for number in 0..<context.router.shardCount {
            context.router.send(to: ShardID(number)) { [connection = client.id] in
                $0.shareRequests.closeSessions(ofConnection: connection)
            }
        }
    }

    private func route(_ request: ShareRequest, _ call: Call) {
        if request.epoch == ShareRequest.initialEpoch { sessionConnections.insert(call.client.id) }
        let number = FNV1a.hash(of: request.member) % UInt64(context.router.shardCount)
        // A long poll would delay the confirmation of the acknowledgements.
        let waitMax = request.hasAcknowledgements ? 0 : context.buffers.waitNanosecondsMax(of: call)
        context.router.send(to: ShardID(Int(number))) {
            $0.shareRequests.serve(request, call, waitingUpTo: waitMax)
        }
    }

    private func closeSessions(ofConnection connection: UInt64) {
        for session in sessionTable.removeSessions(ofConnection: connection) {
            if let fetch = session.latestFetch { fetcher.cancel(fetch) }
            releaseRecords(of: session)
        }
    }

    private func serve(_ request: ShareRequest, _ call: Call, waitingUpTo waitMax: UInt64) {
        let group = call.scope.storedID(request.group)
        let settings = ShareGroupSettings(of: group, on: shard)
        let caller = ShareCaller(
            call: call,
            group: group,
            member: request.member,
            settings: settings
        )
        let session: ShareSession
        do throws(ShareError) {
            try request.validate()
            session = try sessionTable.session(for: request, of: caller)
        } catch {
            return ShareResponse(error: error).send(to: call, context)
        }
        if let earlier = session.latestFetch.take() { fetcher.cancel(earlier) }
        var response = ShareResponse()
        response.lockMilliseconds = settings.rules.lockMilliseconds
        for partition in request.partitions { response[partition.key] = ShareResponse.Partition() }
        let parts = ResultCollector<Bool>(count: 2) { [self] _ in respond(response, to: call) }
        acknowledge(request, of: caller) { errors in
            for (key, error) in errors { response[key].acknowledgeError = error }
            parts.set(true, at: 0)
        }
        if request.epoch == ShareRequest.finalEpoch { releaseRecords(of: session) }
        guard let budget = request.budget else { return parts.set(true, at: 1) }
        fetcher.fetch(budget, in: session, for: caller, waitingUpTo: waitMax) { [self] results in
            for (target, result) in results {
                switch result {
                case .success(let delivery): response[target].delivery = delivery
                case .failure(let error): response[target].fetchError = error
                }
            }
            charge(results, to: call)
            parts.set(true, at: 1)
        }
    }

    /// Reports the partitions whose acknowledgements failed, once all others are synced on a majority.
    private func acknowledge(
        _ request: ShareRequest,
        of caller: ShareCaller,
        completion: @escaping ([(SharePartitionKey, ShareError)]) -> Void
    ) {
        var (valid, errors) = ([Acknowledgements](), [(SharePartitionKey, ShareError)]())
        for partition in request.partitions where partition.hasAcknowledgements {
            do throws(ShareError) {
                let target = try ShareTarget(partition.key, authorizer(caller.call))
                let acknowledgements = try partition.acknowledgements.get()
                guard caller.settings.allowsRenewal || !request.isRenewal else {
                    throw ShareError(.invalidRecordState, "the group does not allow renewing locks")
                }
                valid.append(.init(fields: (partition.key, acknowledgements), group: target.group))
            } catch {
                errors.append((partition.key, error))
            }
        }
        guard !valid.isEmpty else { return completion(errors) }
        context.router.scatter(valid) { front, items, completion in
            let results = ResultCollector(count: items.count, completion: completion)
            for (slot, item) in items.enumerated() {
                front.context.shares.acknowledge(item.fields.1, in: item.group, of: caller) {
                    results.set($0, at: slot)
                }
            }
        } completion: { [valid, errors] (results: [ShareError?]) in
            let failed = zip(valid, results).compactMap { item, error in
                error.map { (item.fields.0, $0) }
            }
            completion(errors + failed)
        }
    }

    private func releaseRecords(of session: ShareSession) {
        // A release could use up a last attempt, which the change of leader that follows does not.
        guard !context.isShuttingDown else { return }
        let (group, member) = (session.key.group, session.key.member)
        for partition in session.lockedPartitions.sorted() {
            context.router.send(to: context.router.owner(of: partition)) {
                $0.context.shares.releaseAll(of: member, group: group, in: partition)
            }
        }
    }

    private func charge(_ results: ShareFetcher.Results, to call: Call) {
        let byteCount = results.reduce(0) { $0 + ((try? $1.result.get())?.byteCount ?? 0) }
        context.counters.fetchedBytes &+= UInt64(byteCount)
        context.pipeline.charge(
            call.context.identity,
            client: call.quotaClient,
            readBytes: byteCount
        )
    }

    private func respond(_ response: ShareResponse, to call: Call) {
        var call = call
        if call.api == .shareFetch {
            call.throttleMilliseconds = context.quotas.throttleMilliseconds(of: call, .bulk, .read)
        }
        response.send(to: call, context)
    }
}
