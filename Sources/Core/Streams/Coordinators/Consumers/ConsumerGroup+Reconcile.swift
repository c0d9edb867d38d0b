internal import MartletModel

// Computes target assignments and reconciles members with them.
extension ConsumerGroup {
    /// Recomputes the target assignment if topics or members have changed.
    mutating func followCatalog(_ catalog: TopicCatalog, _ step: inout ConsumerStep) {
        let mayDiffer = catalogVersion != catalog.version || step.isEpochRaised
        guard mayDiffer || record.epoch > record.assignmentEpoch else { return }
        // Keep the current targets until every pattern has been resolved.
        guard patterns.follow(catalog, for: record.members.topicPatterns) else { return }
        catalogVersion = catalog.version
        if mayDiffer, topics(in: catalog) != record.topics { raiseEpoch(&step) }
        guard record.epoch > record.assignmentEpoch else { return }
        let interval = Int64(step.settings.timing(of: id).assignmentInterval)
        if let assignedAt, interval > 0, step.now < assignedAt + interval { return }
        assignedAt = step.now
        assign(catalog, &step)
    }

    /// Returns the existing topics that any member subscribes to, sorted by name.
    private func topics(in catalog: TopicCatalog) -> [CatalogTopic] {
        var names = Set(record.members.topicNames)
        for pattern in record.members.topicPatterns {
            names.formUnion(patterns.topics(of: pattern))
        }
        return names.sorted().compactMap { catalog.topic($0) }
    }

    /// Returns the topics that a member subscribes to by name or by pattern.
    private func topics(for member: ConsumerMember) -> [ByteSlice] {
        guard let pattern = member.pattern else { return member.subscription }
        let matched = patterns.topics(of: pattern)
        return member.subscription.isEmpty
            ? matched : Set(member.subscription + matched).sorted()
    }

    private mutating func assign(_ catalog: TopicCatalog, _ step: inout ConsumerStep) {
        precondition(record.epoch > record.assignmentEpoch, "the assignment is already current")
        var claimants = ordered
        patterns.forget(but: record.members.topicPatterns)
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

    /// Moves a member toward its target; `owned` is what it reports, or nil if unchanged.
    mutating func reconcile(
        _ id: ByteSlice,
        owned: [TopicPartition]?,
        _ step: inout ConsumerStep
    ) {
        guard var member = record.member(id) else { return }
        let former = member
        if !member.revoked.isEmpty {
            // The member must acknowledge the revocation before it advances.
            let holdsNone = owned.map { Set($0).isDisjoint(with: member.revoked) }
            guard holdsNone == true else { return }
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

    private mutating func advance(_ member: inout ConsumerMember, _ step: ConsumerStep) {
        precondition(member.revoked.isEmpty, "advancing with unacknowledged revocations")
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

    /// Removes members whose session or revocation deadline has passed.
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

    /// Takes the batched change for proposal; nil if there is none or one is in flight.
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
