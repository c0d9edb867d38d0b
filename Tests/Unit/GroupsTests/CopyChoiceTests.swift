import MartletModel
import MartletRaftCore
import Testing

@testable import MartletGroups

/// Checks the choice in every history of three terms of a naive Raft group, for two or three survivors.
@Suite struct CopyChoiceTests {
    /// Three logs, as the terms of their entries.
    private struct History: Hashable {
        var logs: [[UInt64]] = [[], [], []]
        var committed: [UInt64] = []

        /// Each electable leader appends one or two entries, which reach any set of followers.
        func successors(in term: UInt64) -> [History] {
            var found: [History] = []
            for (leader, log) in logs.enumerated() {
                let end = (log.last ?? 0, log.count)
                guard logs.count(where: { ($0.last ?? 0, $0.count) <= end }) >= 2 else { continue }
                for reached in CopyChoiceTests.subsets where reached.contains(leader) {
                    for added in [[term], [term, term]] {
                        var next = self
                        for node in reached { next.logs[node] = log + added }
                        if reached.count >= 2 { next.committed = log + added }
                        found.append(next)
                    }
                }
            }
            return found
        }

        func committedCount(on node: Int) -> Int {
            zip(logs[node], committed).prefix { $0 == $1 }.count
        }
    }

    private static let subsets = [[0], [1], [2], [0, 1], [1, 2], [2, 0], [0, 1, 2]]

    private func copy(on node: Int, _ terms: [UInt64], snapshot count: Int = 0) -> GroupCopy {
        let entries = terms.enumerated().map {
            Entry(index: LogIndex(UInt64($0 + 1)), term: Term($1), kind: .empty, payload: .empty)
        }
        let last = entries.prefix(count).last
        let mark = SnapshotMetadata(
            index: last?.index ?? .zero,
            term: last?.term ?? .zero,
            configuration: .unknown
        )
        let restored = RestoredReplica(
            hardState: .initial,
            snapshot: mark,
            entries: Array(entries[count...])
        )
        let replica = RecoveredReplica(
            id: GroupID(100),
            source: .empty(.partition),
            restored: restored
        )
        return GroupCopy(node: NodeID(UInt64(node + 1)), name: "", shard: .home, replica: replica) {
            _,
            _,
            _,
            _ in .empty
        }
    }

    @Test(arguments: [false, true]) func noSurvivingCommittedEntryIsLost(hasSnapshots: Bool) {
        var histories: Set = [History()]
        for term: UInt64 in 1...3 { histories = Set(histories.flatMap { $0.successors(in: term) }) }
        #expect(histories.count > 100)
        for history in histories {
            for survivors in Self.subsets where survivors.count > 1 {
                let copies = survivors.map {
                    copy(
                        on: $0,
                        history.logs[$0],
                        snapshot: hasSnapshots ? history.committedCount(on: $0) : 0
                    )
                }
                let best = Int(CopyChoice(copies).best.node.number) - 1
                #expect(history.logs[best].starts(with: history.committed))
            }
        }
    }

    /// Figure 3.7 of the Raft thesis: the entry of term 2 was committed in term 4.
    @Test func aSnapshotOutranksAnAbandonedEntryOfALaterTerm() {
        let choice = CopyChoice([copy(on: 0, [1, 3]), copy(on: 1, [1, 2], snapshot: 2)])
        #expect(choice.best.node == NodeID(2))
    }
}
