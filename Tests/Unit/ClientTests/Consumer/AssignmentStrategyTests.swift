import Testing

@testable import MartletClient

struct AssignmentStrategyTests {
    private typealias Assignment = [String: [TopicPartition]]

    private func text(_ assignment: Assignment) -> [String: String] {
        assignment.mapValues { $0.map { "\($0.topic)\($0.partition)" }.joined(separator: " ") }
    }

    private func partitions(_ indices: Int32...) -> Set<TopicPartition> {
        Set(indices.map { TopicPartition(topic: "x", partition: $0) })
    }

    private let members = [
        MemberSubscription(id: "b", topics: ["x", "y"]),
        MemberSubscription(id: "a", topics: ["x"]),
        MemberSubscription(id: "c", topics: ["x", "y", "unknown"]),
    ]

    @Test func rangeDividesEachTopicInMemberOrder() {
        let assignment = AssignmentStrategy.range.assign(["x": 5, "y": 3], to: members)
        #expect(text(assignment) == ["a": "x0 x1", "b": "x2 x3 y0 y1", "c": "x4 y2"])
    }

    @Test func roundRobinSkipsMembersThatDoNotSubscribe() {
        let assignment = AssignmentStrategy.roundRobin.assign(["x": 5, "y": 3], to: members)
        #expect(text(assignment) == ["a": "x0 x3", "b": "x1 x4 y1", "c": "x2 y0 y2"])
    }

    @Test func staticMembersAreOrderedByInstance() {
        let members = [
            MemberSubscription(id: "a", topics: ["x"]),
            MemberSubscription(id: "b", instanceID: "2", topics: ["x"]),
            MemberSubscription(id: "c", instanceID: "1", topics: ["x"]),
        ]
        let assignment = AssignmentStrategy.range.assign(["x": 3], to: members)
        #expect(text(assignment) == ["c": "x0", "b": "x1", "a": "x2"])
    }

    @Test func stickyTrustsTheLatestClaimAndWithholdsATie() {
        let members = [
            MemberSubscription(id: "a", topics: ["x"], owned: partitions(0, 1), generation: 4),
            MemberSubscription(id: "b", topics: ["x"], owned: partitions(1, 2), generation: 4),
            MemberSubscription(id: "c", topics: ["x"], owned: partitions(0), generation: 3),
        ]
        let assignment = AssignmentStrategy.cooperativeSticky.assign(["x": 3], to: members)
        #expect(text(assignment) == ["a": "x0", "b": "x2", "c": ""])
    }

    /// Members join and leave; each change is followed by rebalances until nothing is revoked.
    @Test(arguments: [true, false])
    func stickyNeverGivesAPartitionTwoOwners(isUniform: Bool) {
        var seed: UInt64 = 1
        func random(_ limit: Int) -> Int {
            seed = seed &* 6_364_136_223_846_793_005 &+ 1
            return Int(seed >> 33) % limit
        }
        let counts = ["x": 7, "y": 4, "z": 1]
        var group = [MemberSubscription(id: "first", topics: Set(counts.keys))]
        for step in 0..<150 {
            if group.count > 1, random(2) == 0 || group.count > 6 {
                group.remove(at: 1 + random(group.count - 1))
            } else {
                let topics = counts.keys.sorted().filter { _ in isUniform || random(2) == 0 }
                group.append(MemberSubscription(id: "m\(step)", topics: Set(topics)))
            }
            let before = group.map(\.owned)
            #expect(settle(&group, counts) <= (isUniform ? 2 : 4))
            #expect(group.flatMap(\.owned).count == 12)
            #expect(group.allSatisfy { $0.topics.isSuperset(of: $0.owned.map(\.topic)) })
            guard isUniform else { continue }
            let sizes = group.map(\.owned.count).sorted()
            #expect(sizes[sizes.count - 1] - sizes[0] <= 1)
            for (old, new) in zip(before, group.map(\.owned)) {
                #expect(old.isSubset(of: new) || new.isSubset(of: old))
            }
        }
    }

    private func settle(_ group: inout [MemberSubscription], _ counts: [String: Int]) -> Int {
        for round in 1...10 {
            let assignment = AssignmentStrategy.cooperativeSticky.assign(counts, to: group)
            let owned = Set(group.flatMap(\.owned))
            var hasRevoked = false
            for index in group.indices {
                let share = Set(assignment[group[index].id] ?? [])
                #expect(share.subtracting(group[index].owned).isDisjoint(with: owned))
                hasRevoked = hasRevoked || !group[index].owned.isSubset(of: share)
                group[index].owned = share
            }
            let all = group.flatMap(\.owned)
            #expect(all.count == Set(all).count)
            if !hasRevoked { return round }
        }
        return .max
    }
}
