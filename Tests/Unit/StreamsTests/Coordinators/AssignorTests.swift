import MartletCheckers
import MartletModel
import Testing

@testable import MartletStreams

@Suite struct AssignorTests {
    private func member(_ id: String, _ topics: [ByteSlice]) -> ConsumerMember {
        var member = ConsumerMember(id: ByteSlice(id))
        member.subscription = topics
        return member
    }

    private let topics = [
        CatalogTopic(name: "t", id: "T", partitionCount: 7),
        CatalogTopic(name: "u", id: "U", partitionCount: 7),
    ]

    @Test func rangesAreNeighbours() {
        let members = ["a", "b", "c"].map { member($0, ["t", "u"]) }
        let targets = Assignor.range.targets(for: members, of: topics)
        #expect(
            targets[0] == ConsumerTests.places("T", [0, 1, 2])
                + ConsumerTests.places("U", [0, 1, 2])
        )
        #expect(
            targets[2] == ConsumerTests.places("T", [5, 6]) + ConsumerTests.places("U", [5, 6])
        )
    }

    /// Each partition that somebody wants has one owner, who wants it; shares are as even as can be; and
    /// what stays possible stays.
    @Test(arguments: Assignor.allCases)
    func everythingIsAssignedOnce(_ assignor: Assignor) {
        var random = SeededGenerator(seed: 3)
        var members: [ConsumerMember] = []
        for round in 0..<300 {
            if round % 3 != 2 || members.isEmpty {
                let choices: [[ByteSlice]] = [["t"], ["t", "u"], ["u"]]
                let wants = round < 150 ? ["t", "u"] : choices[Int(random.next() % 3)]
                members.append(member("m\(round)", wants))
            } else {
                members.remove(at: Int(random.next() % UInt64(members.count)))
            }
            if members.count > 9 { members.removeFirst() }
            members.sort { $0.id < $1.id }
            let targets = assignor.targets(for: members, of: topics)
            let all = targets.flatMap(\.self)
            #expect(Set(all).count == all.count)
            for topic in topics
            where members.contains(where: { $0.subscription.contains(topic.name) }) {
                #expect(all.count { $0.topic == topic.id } == 7)
            }
            for (member, target) in zip(members, targets) {
                let wanted = topics.filter { member.subscription.contains($0.name) }.map(\.id)
                #expect(target.allSatisfy { wanted.contains($0.topic) })
                #expect(target == target.sorted())
            }
            if assignor == .uniform, round < 150 {
                let counts = targets.map(\.count)
                #expect((counts.max() ?? 0) - (counts.min() ?? 0) <= 1)
            }
            for place in members.indices { members[place].target = targets[place] }
            #expect(assignor.targets(for: members, of: topics) == targets, "not at rest")
        }
    }

    @Test func uniformMovesAsLittleAsCanBe() {
        var members = ["a", "b"].map { member($0, ["t", "u"]) }
        let targets = Assignor.uniform.targets(for: members, of: topics)
        for place in members.indices { members[place].target = targets[place] }
        members.append(member("c", ["t", "u"]))
        let next = Assignor.uniform.targets(for: members, of: topics)
        #expect(next.map(\.count) == [5, 5, 4])
        for place in 0..<2 { #expect(Set(next[place]).isSubset(of: Set(targets[place]))) }
    }

    /// Each heartbeat that changes a group waits for this; to look at each pair of members for each
    /// partition would take minutes.
    @Test func manyMembersWithWishesOfTheirOwnAreLevelled() {
        let topics = (100..<160).map {
            CatalogTopic(name: ByteSlice("t\($0)"), id: ByteSlice("T\($0)"), partitionCount: 50)
        }
        let members = (100..<400).map { number in
            // Neighbours share half of their topics, so that what is even takes many moves.
            let first = number % 6 * 10
            return member("m\(number)", topics[first..<min(first + 20, 60)].map(\.name))
        }
        let targets = Assignor.uniform.targets(for: members, of: topics)
        #expect(Set(targets.flatMap(\.self)).count == 3_000)
        for (poor, wishes) in zip(targets, members) {
            let richer = targets.filter { $0.count > poor.count + 1 }.flatMap(\.self)
            let wanted = Set(topics.filter { wishes.subscription.contains($0.name) }.map(\.id))
            #expect(!richer.contains { wanted.contains($0.topic) })
        }
    }

    @Test func unevenWishesAreMadeAsEvenAsTheyCan() {
        let members = [member("a", ["t"]), member("b", ["t", "u"]), member("c", ["u"])]
        let counts = Assignor.uniform.targets(for: members, of: topics).map(\.count)
        #expect(counts.sorted() == [4, 5, 5])
    }
}
