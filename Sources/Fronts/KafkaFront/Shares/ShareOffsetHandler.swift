internal import MartletController
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStreams

/// Describes, resets and deletes the progress of share groups, on the shard of their coordinator.
///
/// The progress is in the partitions, so each request is passed on to their leaders. A change freezes the
/// empty group first, so that no member joins halfway through.
struct ShareOffsetHandler: CoordinatorHandler {
    /// One partition of an admin request: its error, or the request for its leader.
    private enum Step {
        case failed(KafkaErrorCode)
        case send(SharePeerRequest)
    }

    private typealias Wanted = (name: ByteSlice, lookup: Authorizer.Lookup, partitions: [Int32])

    unowned let context: HandlerContext

    func describeOffsets(_ request: DescribeShareGroupOffsetsRequest, _ call: Call) {
        let repeated = request.groups.map(\.groupID).repeated
        scatter(request.groups, by: \.groupID, call) { owner, groups, completion in
            owner.context.catchUpWithHome {
                owner.describe(groups, repeated: repeated, call, completion: completion)
            }
        } completion: {
            reply(DescribeShareGroupOffsetsResponse(groups: $0), to: call)
        }
    }

    func alterOffsets(_ request: AlterShareGroupOffsetsRequest, _ call: Call) {
        onCoordinator(of: request.groupID, call) { $0.alter(request, call) }
    }

    func deleteOffsets(_ request: DeleteShareGroupOffsetsRequest, _ call: Call) {
        onCoordinator(of: request.groupID, call) { $0.delete(request, call) }
    }

    /// Continues on a group's shard, once that has the metadata with which the request was authorized.
    private func onCoordinator(
        of group: ByteSlice,
        _ call: Call,
        _ work: @escaping @Sendable (Self) -> Void
    ) {
        context.router.send(to: coordinators.owner(of: call.scope.storedID(group))) { front in
            let owner = Self(context: front.context)
            front.context.catchUpWithHome { work(owner) }
        }
    }

    private func describe(
        _ groups: [DescribeShareGroupOffsetsRequest.Group],
        repeated: Set<ByteSlice>,
        _ call: Call,
        completion: @escaping ([DescribeShareGroupOffsetsResponse.Group]) -> Void
    ) {
        let results = ResultCollector(count: groups.count, completion: completion)
        for (slot, group) in groups.enumerated() {
            do throws(ShareError) {
                guard !repeated.contains(group.groupID) else {
                    throw ShareError(.invalidRequest, "the request names the group more than once")
                }
                describe(try topics(of: group, call), of: call.scope.storedID(group.groupID)) {
                    results.set(.init(groupID: group.groupID, topics: $0), at: slot)
                }
            } catch {
                results.set(
                    .init(
                        groupID: group.groupID,
                        errorCode: error.code,
                        errorMessage: error.message
                    ),
                    at: slot
                )
            }
        }
    }

    private func alter(_ request: AlterShareGroupOffsetsRequest, _ call: Call) {
        let found = request.topics.map { ($0, authorizer(call).topic($0.name, for: .read)) }
        let added = found.compactMap(\.1.entry).map {
            let count = Int32(clamping: $0.topic.partitions.count)
            return CatalogTopic(name: $0.name, id: $0.topic.id.catalogID, partitionCount: count)
        }
        change(request.groupID, adding: added, call) { record in
            found.flatMap { topic, lookup in
                topic.partitions.map { partition -> Step in
                    guard (0...RecordLimits.offsetMax).contains(partition.startOffset) else {
                        return .failed(
                            lookup.error(ofPartition: partition.index) ?? .offsetOutOfRange
                        )
                    }
                    let offset = Offset(partition.startOffset)
                    return step(.reset(offset, stamp: record.stamp), partition.index, of: lookup)
                }
            }
        } conclusion: { _, _ in
            nil
        } completion: { result in
            var response = AlterShareGroupOffsetsResponse()
            switch result {
            case .failure(let error):
                (response.errorCode, response.errorMessage) = (error.code, error.message)
            case .success(let codes):
                response.topics = codes.grouped(by: found, count: { $0.0.partitions.count }) {
                    let partitions = zip($0.0.partitions, $1).map { partition, code in
                        AlterShareGroupOffsetsResponse.Partition(
                            index: partition.index,
                            errorCode: code,
                            errorMessage: Self.advice(for: code)
                        )
                    }
                    return .init(name: $0.0.name, topicID: $0.1.uuid, partitions: partitions)
                }
            }
            reply(response, to: call)
        }
    }

    private func delete(_ request: DeleteShareGroupOffsetsRequest, _ call: Call) {
        let wanted: [Wanted] = request.topics.map(\.name).once.map { name in
            let lookup = authorizer(call).topic(name, for: .read)
            // A topic that is missing or denied has one step, which carries its error.
            return (name, lookup, Array(0..<Int32(lookup.entry?.topic.partitions.count ?? 1)))
        }
        let firstErrors = { (codes: [KafkaErrorCode]) in
            codes.grouped(by: wanted, count: { $0.partitions.count }) { topic, codes in
                (topic: topic, code: codes.first { $0 != .none } ?? KafkaErrorCode.none)
            }
        }
        change(request.groupID, adding: nil, call) { record in
            steps(.delete(stamp: record.stamp), for: wanted)
        } conclusion: { _, codes in
            var command = ShareGroupCommand(.update, group: call.scope.storedID(request.groupID))
            command.removedTopics = firstErrors(codes).filter { $0.code == .none }.map(\.topic.name)
            return command
        } completion: { result in
            var response = DeleteShareGroupOffsetsResponse()
            switch result {
            case .failure(let error):
                (response.errorCode, response.errorMessage) = (error.code, error.message)
            case .success(let codes):
                response.topics = firstErrors(codes).map {
                    .init(name: $0.topic.name, topicID: $0.topic.lookup.uuid, errorCode: $0.code)
                }
            }
            reply(response, to: call)
        }
    }

    /// Whether this node coordinates a share group with the stored ID.
    func isShareGroup(_ id: ByteSlice) -> Bool {
        (try? coordinators.shareCoordinator(for: id))?.group(id) != nil
    }

    /// Deletes a group's progress and then the group, for a caller that is authorized to.
    func deleteGroup(
        _ name: ByteSlice,
        _ call: Call,
        completion: @escaping (KafkaErrorCode) -> Void
    ) {
        // Stale metadata could take one of the group's topics for deleted, and leave progress behind.
        context.syncMetadata { isCurrent in
            let rejection = context.recheck(call) { $0.authorize(.delete, .group(name)) }
            if rejection == .denied { return completion(.groupAuthorizationFailed) }
            guard isCurrent, rejection == nil else { return completion(.coordinatorNotAvailable) }
            change(name, adding: nil, call) { record in
                record.topics.compactMap { shard.metadata?.topic(TopicID(catalogID: $0.id)) }
                    .flatMap(\.partitions)
                    .map { .send(SharePeerRequest($0.group, .delete(stamp: record.stamp))) }
            } conclusion: { record, codes in
                codes.allSatisfy { $0 == .none }
                    ? .delete(call.scope.storedID(name), stamp: record.stamp) : nil
            } completion: { result in
                switch result {
                case .failure(let error): completion(error.code)
                case .success(let codes):
                    completion(codes.allSatisfy { $0 == .none } ? .none : .coordinatorNotAvailable)
                }
            }
        }
    }

    /// Freezes a group, runs the steps, applies the concluding command, and reports one code per step.
    private func change(
        _ name: ByteSlice,
        adding topics: [CatalogTopic]?,
        _ call: Call,
        steps: @escaping (ShareGroupRecord) -> [Step],
        conclusion: @escaping (ShareGroupRecord, [KafkaErrorCode]) -> ShareGroupCommand?,
        completion: @escaping (Result<[KafkaErrorCode], ShareError>) -> Void
    ) {
        let id = call.scope.storedID(name)
        let finish = { (result: Result<[KafkaErrorCode], ShareError>) in
            let isDone = (try? result.get())?.allSatisfy { $0 == .none } ?? false
            authorizer(call).record(isDone ? .succeeded : .failed, "group \(name)")
            completion(result)
        }
        let coordinator: ShareCoordinatorRuntime
        do throws(ShareError) {
            try ShareError.checkIDs(group: name)
            coordinator = try context.shareCoordinator(for: id)
        } catch {
            return completion(.failure(error))
        }
        coordinator.freeze(id, adding: topics) { frozen in
            switch frozen {
            case .failure(let error): finish(.failure(ShareError(coordinator: error)))
            case .success(let record):
                context.shares.starter.forget(id)
                run(steps(record), of: id) { results in
                    let codes = results.map(\.code)
                    coordinator.unfreeze(id, applying: conclusion(record, codes)) { error in
                        finish(
                            error.map { .failure(ShareError(coordinator: $0)) } ?? .success(codes)
                        )
                    }
                }
            }
        }
    }

    /// The topics that a request names, or else those of the group that the caller may describe.
    private func topics(
        of group: DescribeShareGroupOffsetsRequest.Group,
        _ call: Call
    ) throws(ShareError) -> [Wanted] {
        let (authorizer, id) = (authorizer(call), call.scope.storedID(group.groupID))
        guard authorizer.authorize(.describe, .group(group.groupID)) else {
            throw ShareError(.groupAuthorizationFailed)
        }
        try ShareError.checkIDs(group: group.groupID)
        let record = try context.shareCoordinator(for: id).group(id)
        if let topics = group.topics {
            return topics.map {
                ($0.name, authorizer.topic($0.name, for: .describe), $0.partitions)
            }
        }
        // A restored topic can be listed under its former name too.
        return (record?.topics ?? []).once(\.id).compactMap { topic -> Wanted? in
            guard let entry = authorizer.topic(withID: topic.uuid),
                authorizer.allows(.describe, .topic(entry.name))
            else { return nil }
            return (entry.name, .found(entry), Array(0..<Int32(entry.topic.partitions.count)))
        }
    }

    private func describe(
        _ wanted: [Wanted],
        of id: ByteSlice,
        completion: @escaping ([DescribeShareGroupOffsetsResponse.Topic]) -> Void
    ) {
        let topics = (try? coordinators.shareCoordinator(for: id))?.group(id)?.topics ?? []
        let subscribed = Set(topics.filter { $0.partitionCount > 0 }.map(\.uuid))
        let steps = wanted.flatMap { topic in
            let isSubscribed = subscribed.contains(topic.lookup.uuid) && shard.hasSafeQueues
            return self.steps(.describe(isSubscribed: isSubscribed), for: [topic])
        }
        run(steps, of: id) { results in
            let topics = results.grouped(by: wanted, count: { $0.partitions.count }) {
                topic,
                results in
                let partitions = zip(topic.partitions, results).map { index, result in
                    DescribeShareGroupOffsetsResponse.Partition(
                        index: index,
                        startOffset: result.startOffset,
                        leaderEpoch: result.leaderEpoch,
                        lag: result.lag,
                        errorCode: result.code
                    )
                }
                return DescribeShareGroupOffsetsResponse.Topic(
                    name: topic.name,
                    topicID: topic.lookup.uuid,
                    partitions: partitions
                )
            }
            completion(topics)
        }
    }

    private func steps(_ operation: SharePeerRequest.Operation, for wanted: [Wanted]) -> [Step] {
        wanted.flatMap { topic in topic.partitions.map { step(operation, $0, of: topic.lookup) } }
    }

    private func step(
        _ operation: SharePeerRequest.Operation,
        _ index: Int32,
        of lookup: Authorizer.Lookup
    ) -> Step {
        guard let partition = lookup.entry?.groupID(of: index) else {
            return .failed(lookup.error(ofPartition: index) ?? .unknownTopicOrPartition)
        }
        return .send(SharePeerRequest(partition, operation))
    }

    private func run(
        _ steps: [Step],
        of group: ByteSlice,
        completion: @escaping ([SharePeerResult]) -> Void
    ) {
        let requests = steps.compactMap { if case .send(let request) = $0 { request } else { nil } }
        SharePeers(context: context).send(requests, of: group) { results in
            var remaining = results[...]
            completion(
                steps.map {
                    if case .failed(let code) = $0 {
                        SharePeerResult(code)
                    } else {
                        remaining.removeFirst()
                    }
                }
            )
        }
    }

    private static func advice(for code: KafkaErrorCode) -> String? {
        switch code {
        case .offsetOutOfRange: "the start offset must be between 0 and the partition's end offset"
        case .policyViolation: ShareError(refusal: .tooManyGroups).message
        default: nil
        }
    }
}

extension Authorizer.Lookup {
    fileprivate var uuid: KafkaUUID { entry.map { KafkaUUID($0.topic.id) } ?? .zero }
}
