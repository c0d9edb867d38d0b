internal import MartletModel

extension GroupCoordinator {
    mutating func commit(
        _ request: CommitOffsetsRequest,
        from waiter: CoordinatorWaiter,
        _ state: CoordinatorState,
        _ turn: inout GroupTurn
    ) {
        let id = request.identity.group
        let error = refusal(of: request, isTransactional: false, state, now: turn.now)
        settle(id)
        settleConsumers(id)
        guard
            let sound = sound(
                request.commits,
                error,
                isRestore: request.isRestore,
                for: waiter,
                &turn
            )
        else { return }
        turn.propose(
            .commitOffsets(group: id, sound.commits),
            then: .offsets(waiter, sound.results)
        )
    }

    mutating func commit(
        _ request: TransactionalCommitRequest,
        from waiter: CoordinatorWaiter,
        _ state: CoordinatorState,
        _ turn: inout GroupTurn
    ) {
        let id = request.identity.group
        var offsets = request.offsets
        let fence = fences[offsets.producer]
        let ended = state.ended(offsets.producer)
        let isLate = offsets.isLate(
            behind: max(fence?.epoch ?? .none, ended?.epoch ?? .none),
            max(fence?.stamp ?? .none, ended?.stamp ?? .none)
        )
        let plain = CommitOffsetsRequest(identity: request.identity, commits: offsets.commits)
        let error =
            isLate
            ? .invalidProducerEpoch
            : refusal(of: plain, isTransactional: true, state, now: turn.now)
        settle(id)
        settleConsumers(id)
        guard let sound = sound(offsets.commits, error, for: waiter, &turn) else { return }
        offsets.commits = sound.commits
        turn.propose(.pendOffsets(group: id, offsets), then: .offsets(waiter, sound.results))
    }

    /// Returns the valid commits and all results, or responds at once and returns nil if none is
    /// valid.
    private func sound(
        _ commits: [OffsetCommit],
        _ error: CoordinatorError?,
        isRestore: Bool = false,
        for waiter: CoordinatorWaiter,
        _ turn: inout GroupTurn
    ) -> (commits: [OffsetCommit], results: [PartitionResult])? {
        // A lowered limit does not stop a restore.
        let limit =
            isRestore ? CoordinatorLimits.storedMetadataBytesMax : settings.offsetMetadataBytesMax
        let results = commits.map {
            PartitionResult(place: $0.place, error: error ?? $0.fault(metadataBytesMax: limit))
        }
        let sound = error == nil ? commits.filter { $0.fault(metadataBytesMax: limit) == nil } : []
        guard sound.isEmpty else { return (sound, results) }
        turn.answer(waiter, .commitOffsets(results))
        return nil
    }

    mutating func end(
        _ marker: OffsetsMarker,
        of group: ByteSlice,
        for waiter: CoordinatorWaiter,
        _ turn: inout GroupTurn
    ) {
        var fence = fences[marker.producer] ?? marker
        fence.epoch = max(fence.epoch, marker.epoch)
        fence.stamp = max(fence.stamp, marker.stamp)
        fences[marker.producer] = fence
        turn.propose(.endOffsets(group: group, marker), then: .marker(waiter))
    }

    private mutating func refusal(
        of request: CommitOffsetsRequest,
        isTransactional: Bool,
        _ state: CoordinatorState,
        now: GroupTime
    ) -> CoordinatorError? {
        let id = request.identity.group
        guard id.count <= CoordinatorLimits.nameBytesMax else { return .invalidRequest }
        if isTransactional, id.isEmpty { return .invalidGroupID }
        let offsetCount = state.group(id)?.offsets.count ?? 0
        guard offsetCount + request.commits.count <= CoordinatorLimits.offsetsMax else {
            return .invalidCommitOffsetSize
        }
        if isOfConsumers(id, state, now: now), let group = consumerGroups[id] {
            let identity = request.identity
            let isAnonymous = identity.generation < .zero && identity.member.isEmpty
            guard !isAnonymous else { return isTransactional ? nil : .unknownMemberID }
            let error = group.fault(in: identity.member, identity.generation.number)
            // Producers abort on ILLEGAL_GENERATION, but treat STALE_MEMBER_EPOCH as fatal.
            return isTransactional && error == .staleMemberEpoch ? .illegalGeneration : error
        }
        if open(id, in: state, now: now) {
            let error = groups[id]?.hearCommit(
                request.identity,
                isTransactional: isTransactional,
                now: now
            )
            return error ?? nil
        }
        guard request.identity.generation < .zero else {
            return request.reportsMissingGroup ? .groupIDNotFound : .illegalGeneration
        }
        return hasRoom(for: id, in: state, isRestore: request.isRestore) ? nil : .policyViolation
    }

    func offsets(
        _ request: FetchOffsetsRequest,
        in state: CoordinatorState
    ) -> GroupAnswer {
        if !request.member.isEmpty, let group = consumerGroups[request.group],
            let error = group.fault(in: request.member, request.epoch)
        {
            return .fetchOffsets(error, [])
        }
        let group = state.group(request.group)
        let places = request.places ?? group?.offsets.sorted.map(\.place) ?? []
        return .fetchOffsets(
            nil,
            places.map { place in
                var fetched = FetchedOffset(place: place)
                if request.requiresStable, group?.isPending(place) == true {
                    fetched.error = .unstableOffsetCommit
                    return fetched
                }
                guard let committed = group?.offsets.offset(of: place) else { return fetched }
                fetched.offset = committed.offset
                fetched.leaderEpoch = committed.leaderEpoch
                fetched.metadata = committed.metadata
                return fetched
            }
        )
    }

    mutating func deleteOffsets(
        of id: ByteSlice,
        _ places: [TopicPartition],
        for waiter: CoordinatorWaiter,
        _ state: CoordinatorState,
        _ turn: inout GroupTurn
    ) {
        guard !id.isEmpty else { return turn.answer(waiter, .deleteOffsets(.invalidGroupID, [])) }
        if let consumers = consumerGroups[id] {
            return deleteOffsets(of: consumers, places, for: waiter, &turn)
        }
        guard open(id, in: state, now: turn.now), let group = groups[id], group.phase != .dead
        else {
            return turn.answer(waiter, .deleteOffsets(.groupIDNotFound, []))
        }
        defer { settle(id) }
        guard group.members.isEmpty || group.protocolType == Self.consumers else {
            return turn.answer(waiter, .deleteOffsets(.nonEmptyGroup, []))
        }
        let results = places.map {
            PartitionResult(
                place: $0,
                error: group.mayRead(settings.subscriptionName(of: $0))
                    ? .groupSubscribedToTopic : nil
            )
        }
        let free = results.filter { $0.error == nil }.map(\.place)
        guard !free.isEmpty else { return turn.answer(waiter, .deleteOffsets(nil, results)) }
        turn.propose(
            .deleteOffsets(group: id, free),
            then: .offsetDeletion(waiter, results)
        )
    }

    private func deleteOffsets(
        of group: ConsumerGroup,
        _ places: [TopicPartition],
        for waiter: CoordinatorWaiter,
        _ turn: inout GroupTurn
    ) {
        let topics = group.record.topics.map(\.name) + group.ordered.flatMap(\.subscription)
        let subscribed = Set(topics)
        let results = places.map { place in
            PartitionResult(
                place: place,
                error: subscribed.contains(settings.subscriptionName(of: place))
                    ? .groupSubscribedToTopic : nil
            )
        }
        let free = results.filter { $0.error == nil }.map(\.place)
        guard !free.isEmpty else { return turn.answer(waiter, .deleteOffsets(nil, results)) }
        turn.propose(
            .deleteOffsets(group: group.id, free),
            then: .offsetDeletion(waiter, results)
        )
    }

    private static var consumers: ByteSlice { "consumer" }

    mutating func forget(
        _ topics: [ByteSlice],
        for waiter: CoordinatorWaiter,
        _ state: CoordinatorState,
        _ turn: inout GroupTurn
    ) {
        for id in state.groupIDs {
            let places = topics.flatMap { topic in
                (state.group(id)?.offsets.partitions(of: topic) ?? []).map {
                    TopicPartition(topic: topic, partition: $0)
                }
            }
            if !places.isEmpty {
                turn.propose(.deleteOffsets(group: id, places), then: .expiry)
            }
        }
        turn.answer(waiter, .forgetTopics)
    }
}

extension OffsetCommit {
    fileprivate func fault(metadataBytesMax: Int) -> CoordinatorError? {
        guard metadata.count <= metadataBytesMax else {
            return .offsetMetadataTooLarge
        }
        return place.topic.count <= CoordinatorLimits.nameBytesMax ? nil : .invalidRequest
    }
}

extension GroupSettings {
    /// The topic as members subscribe to it; offsets are stored under its name with the tenant's prefix.
    fileprivate func subscriptionName(of place: TopicPartition) -> ByteSlice {
        let topic = topicNames[place.topic] ?? place.topic
        let slash = (0..<topic.count).first { topic[$0] == UInt8(ascii: "/") }
        return slash.map { topic[$0 + 1..<topic.count] } ?? topic
    }
}

extension ClassicGroup {
    /// Whether any member subscribes to the topic or has metadata that cannot be decoded.
    fileprivate func mayRead(_ topic: ByteSlice) -> Bool {
        members.values.contains { member in
            member.protocols.contains {
                ConsumerSubscription.topics(in: $0.metadata)?.contains(topic) ?? true
            }
        }
    }
}
