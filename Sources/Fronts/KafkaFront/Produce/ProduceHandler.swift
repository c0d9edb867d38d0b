internal import MartletController
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStreams

/// One partition's batch in a Produce request.
struct PartitionAppend: PartitionWork {
    let topic: TopicIndex.Entry?
    let index: Int32
    let group: GroupID?
    let records: RecordsPayload?

    /// Why the caller may not write it; `topic` is then nil.
    let rejection: ProduceError?
}

/// The fields of a Produce request that apply to all its partitions.
struct AppendOptions: Sendable {
    let call: Call
    let transactionalID: ByteSlice?

    /// Whether `acks` is -1, which enforces `min.insync.replicas`.
    let requiresAllReplicas: Bool
    let expectsResponse: Bool
}

struct AppendResult: Sendable {
    var response: ProduceResponse.Partition
    var leader: LeaderHint?
}

/// Serves Produce on the connection's shard: it sends each batch to its partition's ``PartitionAppender``.
///
/// Calls between two shards keep their order, so a connection's batches reach a partition in order.
struct ProduceHandler: RequestHandler {
    unowned let context: HandlerContext

    func produce(_ request: ProduceRequest, _ call: Call) {
        let layout = request.topics.map { ($0.name, $0.topicID, $0.partitions.count) }
        let authorizer = authorizer(call)
        let commonRejection = rejection(of: request, authorizer)
        let appends = request.topics.flatMap { topic in
            let lookup = authorizer.topic(
                topic.name,
                topic.topicID,
                byID: call.version >= 13,
                for: .write
            )
            let isDenied = lookup.isDenied || isImportDenied(topic, lookup, authorizer)
            let rejection = commonRejection ?? (isDenied ? .code(.topicAuthorizationFailed) : nil)
            let entry = rejection == nil ? lookup.entry : nil
            return topic.partitions.map {
                let group = entry?.groupID(of: $0.index)
                return PartitionAppend(
                    topic: entry,
                    index: $0.index,
                    group: group,
                    records: $0.records,
                    rejection: rejection
                )
            }
        }
        guard (-1...1).contains(request.acks) else {
            let results = appends.map {
                AppendResult(
                    response: .init(
                        index: $0.index,
                        errorCode: .invalidRequiredAcks,
                        baseOffset: -1
                    )
                )
            }
            return reply(response(results, layout), to: call)
        }
        let options = AppendOptions(
            call: call,
            transactionalID: request.transactionalID.map(call.scope.storedID),
            requiresAllReplicas: request.acks == -1,
            expectsResponse: request.acks != 0
        )
        context.router.scatter(appends) { front, appends, completion in
            front.appender.append(appends, options, completion: completion)
        } completion: { (results: [AppendResult]) in
            guard !options.expectsResponse else {
                return reply(response(results, layout), to: call)
            }
            // With acks=0, closing the connection is the only way to report an error.
            let error = results.first { $0.response.errorCode != .none }?.response.errorCode
            context.tracer.end(
                call,
                error ?? KafkaErrorCode.none,
                response: response(results, layout)
            )
            context.finish(call, with: nil, closing: error != nil)
        }
    }

    /// Importing also needs AlterConfigs, which would suffice to make the topic writable.
    private func isImportDenied(
        _ topic: ProduceRequest.Topic,
        _ lookup: Authorizer.Lookup,
        _ authorizer: Authorizer
    ) -> Bool {
        let imports = topic.partitions.contains {
            ImportEnvelope.isEnvelope($0.records?.joined ?? .empty)
        }
        guard imports, let entry = lookup.entry else { return false }
        return !authorizer.authorize(.alterConfigs, .topic(entry.name))
    }

    /// The reason to reject all of the request's batches, if there is one.
    private func rejection(of request: ProduceRequest, _ authorizer: Authorizer) -> ProduceError? {
        if let id = request.transactionalID, !authorizer.authorize(.write, .transactionalID(id)) {
            return .code(.transactionalIDAuthorizationFailed)
        }
        return context.pipeline.mayGrow(authorizer.call.context.identity)
            ? nil : .storageQuotaExceeded
    }

    private func response(
        _ results: [AppendResult],
        _ layout: [(name: ByteSlice, id: KafkaUUID, partitionCount: Int)]
    ) -> ProduceResponse {
        var response = ProduceResponse()
        let partitions = results.map { result in
            var partition = result.response
            result.leader?.apply(to: &partition.currentLeader, &response.nodeEndpoints)
            return partition
        }
        response.topics = partitions.grouped(by: layout, count: { $0.partitionCount }) {
            ProduceResponse.Topic(name: $0.name, topicID: $0.id, partitions: $1)
        }
        return response
    }
}
