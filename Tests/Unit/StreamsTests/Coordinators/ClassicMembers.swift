import MartletModel

@testable import MartletStreams

/// What a member of the classic protocol does next.
enum ClassicStep {
    case join

    /// With what it assigns, if it leads.
    case sync([MemberAssignment])
    case beat
}

extension TestCoordinator {
    /// What a consumer says that keeps what it has over a rebalance.
    static func subscription(owning places: [TopicPartition]) -> ByteSlice {
        let owned = ConsumerAssignment(places).bytes
        var writer = ByteWriter()
        writer.slice(subscription(["t"]))
        writer.integer(Int32(-1).bigEndian)
        // As in an assignment, but for its version and what is for the assignor.
        writer.slice(owned[2..<owned.count - 4])
        return writer.slice
    }

    static func named(_ places: some Sequence<TopicPartition>) -> [TopicPartition] {
        places.map { TopicPartition(topic: "t", partition: $0.partition) }.sorted()
    }
}

// Members of the classic protocol: they keep what they have while they join again.
extension ConsumerModel {
    mutating func actClassically(_ place: Int) {
        guard let waiter = members[place].waiter else { return speak(place) }
        guard let answer = test.answers[waiter] else { return }
        members[place].waiter = nil
        switch answer {
        case .join(let joined):
            if joined.error == nil || joined.error == .memberIDRequired {
                members[place].id = joined.member
            }
            if let error = joined.error { return follow(error, classicMember: place) }
            members[place].epoch = joined.generation.number
            let leads = joined.leader == joined.member
            members[place].classic = .sync(leads ? assign(to: joined.members) : [])
        case .sync(let synced):
            if let error = synced.error { return follow(error, classicMember: place) }
            let assigned = ConsumerAssignment(synced.assignment)?.places ?? []
            let next = Set(assigned.map { TopicPartition(topic: "T", partition: $0.partition) })
            if next != members[place].owned { handovers += 1 }
            members[place].owned = next
            members[place].classic = .beat
        case .heartbeat(let error):
            if let error { follow(error, classicMember: place) }
        default: violations.append("\(answer) for a member of the classic protocol")
        }
    }

    private mutating func speak(_ place: Int) {
        let member = members[place]
        let identity = TestCoordinator.identity(member.id, member.epoch)
        switch member.classic {
        case .join:
            var request = test.joinRequest(member.id, isSimple: false)
            request.sessionTimeout = 45_000
            request.rebalanceTimeout = 1_000_000
            request.protocols[0].metadata = TestCoordinator.subscription(
                owning: TestCoordinator.named(member.owned)
            )
            request.catalog = catalog
            members[place].waiter = test.ask(.join(request))
        case .sync(let assignments):
            let request = SyncRequest(identity: identity, assignments: assignments)
            members[place].waiter = test.ask(.sync(request))
        case .beat: members[place].waiter = test.ask(.heartbeat(identity))
        case nil: return
        }
    }

    /// Everybody keeps what he has; what nobody has goes to who has least.
    private func assign(to joined: [JoinedMember]) -> [MemberAssignment] {
        var shares = joined.map { ConsumerSubscription($0.metadata)?.owned ?? [] }
        let taken = Set(shares.flatMap { $0 })
        for partition in 0..<(catalog.topic("t")?.partitionCount ?? 0) {
            let free = TopicPartition(topic: "t", partition: partition)
            guard !taken.contains(free),
                let least = shares.indices.min(by: { shares[$0].count < shares[$1].count })
            else { continue }
            shares[least].append(free)
        }
        return zip(joined, shares).map {
            MemberAssignment(member: $0.member, assignment: ConsumerAssignment($1).bytes)
        }
    }

    private mutating func follow(_ error: CoordinatorError, classicMember place: Int) {
        switch error {
        case .coordinatorNotAvailable, .notCoordinator: return
        case .rebalanceInProgress, .memberIDRequired: members[place].classic = .join
        default:
            members[place].owned = []
            members[place].epoch = 0
            if error != .illegalGeneration { members[place].id = .empty }
            members[place].classic = .join
        }
    }
}
