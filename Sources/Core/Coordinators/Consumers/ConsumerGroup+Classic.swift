internal import MartletBytes
internal import MartletModel

// Members of the classic protocol in a group of the consumer protocol, while its clients are replaced by
// newer ones, or by older ones again (KIP-848, "Online migration").
//
// Such a member joins, asks for its assignment and beats as it always did, but nobody leads: it is given
// a target like everybody else. What others hear with a heartbeat, it is told by having to join again.
extension ConsumerGroup {
    /// The assignor that all members of the classic protocol know, the newcomer included.
    func sharedProtocol(of newcomer: ByteSlice, _ protocols: [ByteSlice]) -> ByteSlice? {
        let others = ordered.filter { $0.id != newcomer }.compactMap(\.classic)
        return protocols.first { name in others.allSatisfy { $0.protocols.contains(name) } }
    }

    /// What is wrong with who joins by an ID.
    ///
    /// It may be new if the ID was just given to it. Who has partitions was a member, and is none any more:
    /// others may have them, so it must hear that before it goes on.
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

    /// What is wrong with a request of a member of the classic protocol.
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
        // Others wait for what it holds.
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
        // Who has yet to let go something is first told what it keeps.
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

    /// A member joins, for the first time or again; what it does not say that it has, it has let go.
    mutating func join(
        _ request: ConsumerHeartbeatRequest,
        _ classic: ClassicTerms,
        _ step: inout ConsumerStep
    ) -> CoordinatorError? {
        // A static member of the classic protocol does not say that it goes, it just comes back.
        if let former = request.instance.flatMap({ instances[$0] }), former != request.member {
            setAside(former, &step)
        }
        revocations[request.member] = nil
        let answer = hear(request, &step)
        guard answer.error == nil else { return answer.error }
        record.members[request.member]?.classic = classic
        step.changed.insert(request.member.compacted)
        extendSession(of: request.member, step.settings, now: step.now)
        // What it must let go it may have let go already, as assignors do that begin anew each time.
        reconcile(request.member, owned: request.owned, &step)
        return nil
    }
}

extension ConsumerGroupRecord {
    /// A group of the classic protocol, as its members go on; nil if they are no consumers.
    ///
    /// Its generation is the first epoch, so that they need not join anew before something changes.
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
            // What its leader has taken from it and given to nobody yet it may still have.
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
    /// A partition that is named by its topic's name, named by the topic's ID.
    func place(_ place: TopicPartition) -> TopicPartition? {
        topic(place.topic).map { TopicPartition(topic: $0.id, partition: place.partition) }
    }
}
