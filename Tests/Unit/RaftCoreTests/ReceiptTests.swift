import MartletModel
import MartletRaftCore
import Testing

/// Entries whose proposers do not wait for the disks.
@Suite struct ReceiptTests {
    private func received(_ index: UInt64) -> Message.Body {
        .appendReply(.received(lastIndex: LogIndex(index)))
    }

    private func wanted(_ entries: [Entry], after previous: UInt64, of term: UInt64) -> Message.Body
    {
        .append(
            AppendEntries(
                previousIndex: LogIndex(previous),
                previousTerm: Term(term),
                entries: entries,
                commitIndex: .zero,
                wantsReceipt: true
            )
        )
    }

    @Test func aLeaderAsksForReceiptsOnlyIfSomebodyWantsThem() {
        var raft = settledLeader()
        _ = raft.propose("a", kind: .command)
        #expect(raft.settle().appends.map(\.wantsReceipt) == [false, false])
        _ = raft.propose("b", kind: .command, wantsReceipt: true)
        #expect(raft.settle().appends.map(\.wantsReceipt) == [true, true])
        _ = raft.propose("c", kind: .command)
        #expect(raft.settle().appends.map(\.wantsReceipt) == [false, false])
    }

    @Test func aMajoritysReceiptsCommitNothing() {
        var raft = settledLeader(of: [one, two, three, four, five])
        _ = raft.propose("a", kind: .command, wantsReceipt: true)
        _ = raft.takeReady()
        raft.hear(received(2), from: two)
        #expect(raft.replicatedIndex == LogIndex(1))
        raft.hear(received(2), from: three)
        #expect(raft.replicatedIndex == LogIndex(2))
        #expect(raft.commitIndex == LogIndex(1))
    }

    @Test func aFollowerSaysAtOnceWhatItHasAndLaterWhatItKeeps() throws {
        var raft = replica(two, term: 1)
        raft.hear(wanted([entry(1, term: 1)], after: 0, of: 0), from: one)
        raft.hear(wanted([entry(2, term: 1, "a")], after: 1, of: 1), from: one)
        let ready = raft.takeReady()
        #expect(ready.messages.map(\.body) == [received(2)])
        #expect(try #require(ready.persist).messages.map(\.body) == [.accepted(2)])
    }

    @Test func whoWasAwayIsNotCountedForWhatItMayHaveForgotten() {
        var raft = settledLeader()
        _ = raft.propose("a", kind: .command, wantsReceipt: true)
        _ = raft.takeReady()
        raft.hear(received(2), from: two)
        #expect(raft.replicatedIndex == LogIndex(2))
        // It has started anew, and lacks what it had in memory.
        raft.hear(.rejected(2, hint: 1, term: 1), from: two)
        #expect(raft.replicatedIndex == LogIndex(1))
    }

    @Test func nobodyButALeaderKnowsWhatAMajorityHas() {
        var raft = leader(log: log(1, 1))
        // What is of earlier terms may be replaced yet.
        raft.hear(received(2), from: two)
        #expect(raft.replicatedIndex == nil)
        raft.hear(received(3), from: two)
        #expect(raft.replicatedIndex == LogIndex(3))
        raft.hear(.beat(), from: three, term: 9)
        #expect(raft.replicatedIndex == nil)
    }
}
