internal import MartletBytes
internal import MartletModel

// From targets to what members have.
extension ConsumerGroup {
    /// Topics came, went or grew, or members did; then everybody gets a target.
    mutating func followCatalog(_ catalog: TopicCatalog, _ step: inout ConsumerStep) {
        let mayDiffer = catalogVersion != catalog.version || step.isEpochRaised
        guard mayDiffer || record.epoch > record.assignmentEpoch else { return }
        // Until it is known what all of them want, everybody keeps what he has.
        guard patterns.follow(catalog, for: ordered.compactMap(\.pattern)) else { return }
        catalogVersion = catalog.version
        if mayDiffer, topics(in: catalog) != record.topics { raiseEpoch(&step) }
        guard record.epoch > record.assignmentEpoch else { return }
        let interval = Int64(step.settings.timing(of: id).assignmentInterval)
        if let assignedAt, interval > 0, step.now < assignedAt + interval { return }
        assignedAt = step.now
        assign(catalog, &step)
    }

    /// What the members are subscribed to and what there is, by name.
    private func topics(in catalog: TopicCatalog) -> [CatalogTopic] {
        var names: Set<ByteSlice> = []
        for member in ordered { names.formUnion(member.subscription) }
        for pattern in Set(ordered.compactMap(\.pattern)).sorted() {
            names.formUnion(patterns.topics(of: pattern))
        }
        return names.sorted().compactMap { catalog.topic($0) }
    }

    /// What a member names, and what its regular expression stands for.
    private func topics(for member: ConsumerMember) -> [ByteSlice] {
        guard let pattern = member.pattern else { return member.subscription }
        let matched = patterns.topics(of: pattern)
        return member.subscription.isEmpty
            ? matched : Set(member.subscription + matched).sorted()
    }

    private mutating func assign(_ catalog: TopicCatalog, _ step: inout ConsumerStep) {
        var claimants = ordered
        patterns.forget(but: claimants.compactMap(\.pattern))
        for place in claimants.indices {
            claimants[place].subscription = topics(for: claimants[place])
        }
        record.topics = topics(in: catalog)
        record.assignmentEpoch = record.epoch
        let targets = Assignor.preferred(by: claimants).targets(for: claimants, of: record.topics)
        for (member, target) in zip(claimants, targets) where member.target != target {
            record.members[member.id]?.target = target
            step.changed.insert(member.id)
        }
    }

    /// A step of a member towards its target.
    mutating func reconcile(
        _ id: ByteSlice,
        owned: [TopicPartition]?,
        _ step: inout ConsumerStep
    ) {
        guard var member = record.member(id) else { return }
        let former = member
        if !member.revoked.isEmpty {
            // It goes on once it says that it holds none of them.
            let holdsNone = owned.map { Set($0).isDisjoint(with: member.revoked) }
            guard holdsNone == true || isHasty(step) else { return }
            for partition in member.revoked where holders[partition] == id {
                holders[partition] = nil
            }
            member.revoked = []
            revocations[id] = nil
        }
        advance(&member, step)
        guard member != former else { return }
        record.members[id] = member
        step.changed.insert(id)
    }

    private func isHasty(_ step: ConsumerStep) -> Bool {
        false
    }

    private mutating func advance(_ member: inout ConsumerMember, _ step: ConsumerStep) {
        let target = Set(member.target)
        let excess = member.assigned.filter { !target.contains($0) }
        guard excess.isEmpty else {
            member.assigned = member.assigned.filter { target.contains($0) }
            member.revoked = excess
            return limitRevocation(of: member, now: step.now)
        }
        let free = member.target.filter { holders[$0] == nil }
        for partition in free { holders[partition] = member.id }
        member.assigned = (member.assigned + free).sorted()
        guard member.epoch != record.assignmentEpoch else { return }
        member.formerEpoch = member.epoch
        member.epoch = record.assignmentEpoch
    }

    /// Who is not heard is out, and who does not let go in time.
    mutating func passTime(_ step: inout ConsumerStep) {
        wakeAt = nil
        for id in record.memberIDs {
            let isSilent = sessions[id].map { $0 <= step.now } ?? true
            let isLate = revocations[id].map { $0 <= step.now } ?? false
            guard isSilent || isLate else {
                sessions[id].map { wake(at: $0) }
                revocations[id].map { wake(at: $0) }
                continue
            }
            remove(id, &step)
            raiseEpoch(&step)
        }
    }

    /// What has gathered as a change of the log, unless one is under way.
    mutating func nextChange() -> ConsumerGroupChange? {
        guard underWay == nil, let next = gathered.take() else { return nil }
        underWay = next.number
        defer {
            isDoubtful = false
            noteLoggedTopics()
        }
        return ConsumerGroupChange(
            isWhole: isDoubtful,
            epoch: record.epoch,
            assignmentEpoch: record.assignmentEpoch,
            topics: isDoubtful || record.topics != loggedTopics ? record.topics : nil,
            changed: isDoubtful
                ? ordered : next.changed.sorted().compactMap { record.member($0) },
            removed: next.removed.sorted()
        )
    }
}
