internal import MartletModel

// Serves classic members of a consumer-protocol group (KIP-848, "Online migration"). They still use
// JoinGroup, SyncGroup and Heartbeat, but the server computes their targets. An assignment change
// is delivered by making the member rejoin.
extension ConsumerGroup {
    /// Returns the newcomer's most preferred protocol that all other classic members support.
    func sharedProtocol(of newcomer: ByteSlice, _ protocols: [ByteSlice]) -> ByteSlice? {
        let others = ordered.filter { $0.id != newcomer }.compactMap(\.classic)
        return protocols.first { name in others.allSatisfy { $0.protocols.contains(name) } }
    }

    /// Validates the IDs in a JoinGroup request.
    ///
    /// An unknown ID may have just been issued. If it owns partitions, however, it was removed and
    /// must be rejected, because they may have been reassigned.
    func fault(
        in member: ByteSlice,
        _ instance: ByteSlice?,
        _ subscription: ConsumerSubscription
    ) -> CoordinatorError? {
        if let instance {
            guard let holder = instances[instance] else { return .unknownMemberID }
            return holder == member ? nil : .fencedInstanceID
        }
        return record.member(member) == nil && !subscription.owned.isEmpty ? .unknownMemberID : nil
    }

    /// Validates a classic member's IDs and generation.
    func fault(in identity: MemberIdentity) -> CoordinatorError? {
        if let instance = identity.instance {
            guard let holder = instances[instance] else { return .unknownMemberID }
            guard holder == identity.member else { return .fencedInstanceID }
        }
        guard let member = record.member(identity.member), member.classic != nil else {
            return .unknownMemberID
        }
        return identity.generation.number == member.epoch ? nil : .illegalGeneration
    }

    /// Whether the member would get or lose something by joining again.
    func mustJoinAgain(_ member: ConsumerMember) -> Bool {
        member.epoch < record.epoch || !member.revoked.isEmpty
            || member.target.contains { holders[$0] == nil }
    }

    mutating func hear(
        _ identity: MemberIdentity,
        _ settings: GroupSettings,
        now: GroupTime
    ) -> CoordinatorError? {
        if let error = fault(in: identity) { return error }
        extendSession(of: identity.member, settings, now: now)
        guard let member = record.member(identity.member), mustJoinAgain(member) else { return nil }
        // Other members may be waiting for its partitions.
        if revocations[member.id] == nil { limitRevocation(of: member, now: now) }
        return .rebalanceInProgress
    }

    func sync(_ request: SyncRequest) -> SyncAnswer {
        if let error = fault(in: request.identity) { return SyncAnswer(error: error) }
        guard let member = record.member(request.identity.member), let classic = member.classic
        else { return SyncAnswer(error: .unknownMemberID) }
        let isOfOther =
            request.protocolType.map { $0 != Self.protocolType } ?? false
            || request.protocolName.map { !classic.protocols.contains($0) } ?? false
        guard !isOfOther else { return SyncAnswer(error: .inconsistentGroupProtocol) }
        // A member with pending revocations may sync at its old epoch.
        guard member.epoch == record.epoch || !member.revoked.isEmpty else {
            return SyncAnswer(error: .rebalanceInProgress)
        }
        var names: [ByteSlice: ByteSlice] = [:]
        for topic in record.topics { names[topic.id] = topic.name }
        let places = member.assigned.compactMap { place in
            names[place.topic].map { TopicPartition(topic: $0, partition: place.partition) }
        }
        return SyncAnswer(
            protocolType: Self.protocolType,
            protocolName: request.protocolName
                ?? sharedProtocol(of: member.id, classic.protocols),
            assignment: ConsumerAssignment(places).bytes
        )
    }

    static var protocolType: ByteSlice { "consumer" }

    /// Joins or rejoins a classic member; partitions that it does not report count as released.
    mutating func join(
        _ request: ConsumerHeartbeatRequest,
        _ classic: ClassicTerms,
        _ step: inout ConsumerStep
    ) -> CoordinatorError? {
        // A classic static member restarts without sending a leave request.
        if let former = request.instance.flatMap({ instances[$0] }), former != request.member {
            setAside(former, &step)
        }
        revocations[request.member] = nil
        let answer = hear(request, &step)
        guard answer.error == nil else { return answer.error }
        record.members[request.member]?.classic = classic
        step.changed.insert(request.member.compacted)
        extendSession(of: request.member, step.settings, now: step.now)
        // With an eager assignor, the member has already released its revoked partitions.
        reconcile(request.member, owned: request.owned, &step)
        return nil
    }
}

extension ConsumerGroupRecord {
    /// Converts a classic group, or returns nil if its metadata is not in the consumer format.
    ///
    /// The generation becomes the epoch, so members need not rejoin until something changes.
    init?(_ classic: ClassicGroup, _ catalog: TopicCatalog) {
        epoch = classic.generation.number
        assignmentEpoch = epoch
        var subscribed: Set<ByteSlice> = []
        let given = Set(
            classic.ordered.flatMap { ConsumerAssignment($0.assignment)?.places ?? [] }
        )
        for former in classic.ordered {
            guard
                let subscription = ConsumerSubscription(former.metadata(for: classic.protocolName)),
                let assignment = ConsumerAssignment(former.assignment)
            else { return nil }
            var member = ConsumerMember(id: former.id)
            member.instance = former.instance
            member.clientID = former.clientID
            member.clientHost = former.clientHost
            member.rebalanceTimeout = former.rebalanceTimeout
            member.subscription = subscription.topics.map(\.compacted)
            member.epoch = epoch
            member.formerEpoch = epoch
            member.assigned = assignment.places.compactMap { catalog.place($0) }.sorted()
            member.target = member.assigned
            // The member may still own partitions that were revoked but not reassigned.
            member.revoked = subscription.owned.filter { !given.contains($0) }
                .compactMap { catalog.place($0) }.sorted()
            member.classic = ClassicTerms(
                sessionTimeout: former.sessionTimeout,
                protocols: former.protocols.map(\.name)
            )
            members[member.id] = member
            subscribed.formUnion(member.subscription)
        }
        topics = subscribed.sorted().compactMap { catalog.topic($0) }
    }
}

extension TopicCatalog {
    /// Replaces a partition's topic name with the topic ID; nil if the topic is unknown.
    func place(_ place: TopicPartition) -> TopicPartition? {
        topic(place.topic).map { TopicPartition(topic: $0.id, partition: place.partition) }
    }
}
