import MartletModel
import MartletRaftCore
import Testing

@Suite struct BatchingTests {
    @Test func aBatchCarriesTheCommitIndexToFollowersThatDoNotWaitForIt() {
        var raft = settledLeader()
        _ = raft.propose("a", kind: .command)
        raft.noteAwaited(by: three)
        _ = raft.settle()
        _ = raft.propose("b", kind: .command)
        raft.isBatching = true
        raft.hear(.accepted(2), from: two)
        let held = raft.takeReady()
        #expect(held.persist == nil && held.committed.count == 1 && !raft.hasReady)
        #expect(held.messages.map(\.target) == [three] && held.messages.appends[0].entries.isEmpty)
        _ = raft.propose("c", kind: .command)
        raft.isBatching = false
        let released = raft.takeReady()
        #expect(released.persist?.entries.count == 2)
        #expect(released.messages.appends.map(\.commitIndex.number) == [2, 2])
    }

    @Test func aLeaderThatStepsDownPersistsItsBatch() {
        var raft = settledLeader()
        _ = raft.propose("a", kind: .command)
        raft.isBatching = true
        raft.hear(.beat(), from: two, term: raft.term.number + 1)
        #expect(raft.takeReady().persist?.entries.count == 1)
    }
}
