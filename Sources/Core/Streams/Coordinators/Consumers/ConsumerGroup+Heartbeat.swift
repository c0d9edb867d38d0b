internal import MartletModel

/// The changes that one request or timeout makes to a consumer group.
struct ConsumerStep {
    let now: GroupTime
    let settings: GroupSettings
    var changed: Set<ByteSlice> = []
    var removed: Set<ByteSlice> = []
    var isEpochRaised = false

    var isEmpty: Bool { changed.isEmpty && removed.isEmpty && !isEpochRaised }
}

/// The member changes that are batched into the group's next proposal.
struct GatheredSteps: Sendable {
    /// The sequence number of the last step, which held responses wait for.
    private(set) var number: UInt64 = 0
    private(set) var changed: Set<ByteSlice> = []
    private(set) var removed: Set<ByteSlice> = []

    mutating func add(_ step: ConsumerStep, _ number: UInt64) {
        precondition(number > self.number, "steps must be batched in order")
        self.number = number
        changed = changed.subtracting(step.removed).union(step.changed)
        removed = removed.subtracting(step.changed).union(step.removed)
    }
}

// Handles ConsumerGroupHeartbeat (KIP-848).
extension ConsumerGroup {
    mutating func hear(
        _ request: ConsumerHeartbeatRequest,
        _ step: inout ConsumerStep
    ) -> ConsumerHeartbeatAnswer {
        let isLeaving = request.epoch == ConsumerEpoch.leaving
        if isLeaving || request.epoch == ConsumerEpoch.awayForNow { return part(request, &step) }
        guard hasRoom(for: request) else { return refusal(of: request, .groupMaxSizeReached) }
        guard canFollow(request) else { return refusal(of: request, .invalidRegularExpression) }
        if let error = admit(request, &step) { return refusal(of: request, error) }
        guard let former = record.member(request.member) else {
            return ConsumerHeartbeatAnswer(error: .unknownMemberID, member: request.member)
        }
        extendSession(of: request.member, step.settings, now: step.now)
        adopt(request, &step)
        followCatalog(request.catalog, &step)
        reconcile(request.member, owned: request.owned, &step)
        guard let member = record.member(request.member) else {
            return ConsumerHeartbeatAnswer(error: .unknownMemberID, member: request.member)
        }
        var answer = ConsumerHeartbeatAnswer(member: member.id, epoch: member.epoch)
        answer.heartbeatInterval = step.settings.timing(of: id).heartbeatInterval
        let isFull = request.saysWhatItWants && request.owned != nil
        let holdsOther = request.owned.map { $0.sorted() != member.assigned } ?? false
        let isNew = request.epoch == ConsumerEpoch.joining || request.epoch != former.epoch
        if isFull || isNew || holdsOther || member.assigned != former.assigned {
            answer.assignment = member.assigned
        }
        return answer
    }

    /// Whether the member's pattern can be matched against the catalog within the work limit.
    private mutating func canFollow(_ request: ConsumerHeartbeatRequest) -> Bool {
        patterns.beginTurn()
        let known = record.member(request.member)?.pattern
        guard let pattern = request.pattern ?? known, !pattern.isEmpty else { return true }
        return patterns.canFollow(request.catalog, pattern)
    }

    /// Builds an error response and evicts unused patterns, so rejected requests retain no memory.
    private mutating func refusal(
        of request: ConsumerHeartbeatRequest,
        _ error: CoordinatorError
    ) -> ConsumerHeartbeatAnswer {
        if request.pattern != nil { patterns.forget(but: record.members.topicPatterns) }
        return ConsumerHeartbeatAnswer(error: error, member: request.member)
    }

    /// Whether the group's subscriptions would still fit in one log entry.
    private func hasRoom(for request: ConsumerHeartbeatRequest) -> Bool {
        guard let subscription = request.subscription else { return true }
        let own = record.member(request.member)?.subscription.byteCount ?? 0
        let others = record.members.subscriptionBytes - own
        return others + subscription.byteCount <= CoordinatorLimits.groupBytesMax
    }

    /// Adds a joining member, or validates an existing member's IDs and epoch.
    private mutating func admit(
        _ request: ConsumerHeartbeatRequest,
        _ step: inout ConsumerStep
    ) -> CoordinatorError? {
        let holder = request.instance.flatMap { instances[$0] }
        if request.epoch == ConsumerEpoch.joining {
            if let holder, holder != request.member { return replace(holder, request, &step) }
            guard record.member(request.member) == nil else { return nil }
            guard record.members.count < step.settings.consumersMax else {
                return .groupMaxSizeReached
            }
            add(ConsumerMember(id: request.member.compacted), request.instance, &step)
            raiseEpoch(&step)
            return nil
        }
        if request.instance != nil {
            guard let holder else { return .unknownMemberID }
            guard holder == request.member else { return .fencedInstanceID }
        }
        guard let member = record.member(request.member) else { return .unknownMemberID }
        if request.epoch == member.epoch { return nil }
        // The response that carried the new epoch may have been lost.
        let isBehind =
            request.epoch == member.formerEpoch
            && request.owned.map { Set(member.assigned).isSuperset(of: $0) } ?? false
        return isBehind ? nil : .fencedMemberEpoch
    }

    /// Transfers a departed static member's assignment to its new member ID.
    private mutating func replace(
        _ former: ByteSlice,
        _ request: ConsumerHeartbeatRequest,
        _ step: inout ConsumerStep
    ) -> CoordinatorError? {
        guard var member = record.member(former) else { return .unknownMemberID }
        guard member.epoch == ConsumerEpoch.awayForNow else { return .unreleasedInstanceID }
        remove(former, &step)
        member.id = request.member.compacted
        member.epoch = member.formerEpoch
        // It restarted, and so holds nothing any more.
        member.revoked = []
        add(member, request.instance, &step)
        return nil
    }

    private mutating func add(
        _ member: ConsumerMember,
        _ instance: ByteSlice?,
        _ step: inout ConsumerStep
    ) {
        var member = member
        member.instance = instance?.compacted
        record.members[member.id] = member
        for partition in member.assigned { holders[partition] = member.id }
        if let instance = member.instance { instances[instance] = member.id }
        step.changed.insert(member.id)
        step.removed.remove(member.id)
    }

    /// Removes a member and releases its partitions, without bumping the group epoch.
    mutating func remove(_ id: ByteSlice, _ step: inout ConsumerStep) {
        guard let member = record.member(id) else { return }
        record.members[id] = nil
        for partition in member.assigned + member.revoked where holders[partition] == id {
            holders[partition] = nil
        }
        if let instance = member.instance, instances[instance] == id { instances[instance] = nil }
        sessions[id] = nil
        revocations[id] = nil
        step.changed.remove(id)
        step.removed.insert(id)
    }

    mutating func raiseEpoch(_ step: inout ConsumerStep) {
        guard !step.isEpochRaised else { return }
        step.isEpochRaised = true
        record.epoch += record.epoch == .max ? 0 : 1
    }

    /// Updates the member from the fields that the heartbeat sets.
    private mutating func adopt(_ request: ConsumerHeartbeatRequest, _ step: inout ConsumerStep) {
        guard var member = record.member(request.member) else { return }
        let former = member
        if let rack = request.rack { member.rack = rack.compacted }
        if request.epoch == ConsumerEpoch.joining {
            member.clientID = request.clientID.compacted
            member.clientHost = request.clientHost.compacted
        }
        if request.rebalanceTimeout >= 0 {
            member.rebalanceTimeout = min(
                request.rebalanceTimeout,
                CoordinatorLimits.rebalanceTimeoutMax
            )
        }
        if let subscription = request.subscription {
            member.subscription = subscription.map(\.compacted).sorted()
        }
        if let pattern = request.pattern {
            member.pattern = pattern.isEmpty ? nil : pattern.compacted
        }
        if let assignor = request.assignor { member.assignor = assignor.compacted }
        guard member != former else { return }
        if member.subscription != former.subscription || member.pattern != former.pattern
            || member.assignor != former.assignor
        {
            raiseEpoch(&step)
        }
        record.members[member.id] = member
        step.changed.insert(member.id)
    }

    private mutating func part(
        _ request: ConsumerHeartbeatRequest,
        _ step: inout ConsumerStep
    ) -> ConsumerHeartbeatAnswer {
        var answer = ConsumerHeartbeatAnswer(member: request.member, epoch: request.epoch)
        if let instance = request.instance {
            guard let holder = instances[instance] else {
                answer.error = .unknownMemberID
                return answer
            }
            guard holder == request.member else {
                answer.error = .fencedInstanceID
                return answer
            }
        }
        guard record.member(request.member) != nil else {
            answer.error = .unknownMemberID
            return answer
        }
        if request.epoch == ConsumerEpoch.awayForNow {
            setAside(request.member, &step)
        } else {
            remove(request.member, &step)
            raiseEpoch(&step)
        }
        return answer
    }

    /// Marks a static member as temporarily absent and reserves its assignment.
    mutating func setAside(_ id: ByteSlice, _ step: inout ConsumerStep) {
        guard var member = record.member(id), member.epoch != ConsumerEpoch.awayForNow else {
            return
        }
        member.formerEpoch = member.epoch
        member.epoch = ConsumerEpoch.awayForNow
        for partition in member.revoked where holders[partition] == member.id {
            holders[partition] = nil
        }
        member.revoked = []
        revocations[member.id] = nil
        record.members[member.id] = member
        step.changed.insert(member.id)
    }
}

extension [ByteSlice] {
    var byteCount: Int { reduce(0) { $0 + $1.count } }
}
