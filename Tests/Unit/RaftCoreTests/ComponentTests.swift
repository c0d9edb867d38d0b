import MartletModel
import Testing

@testable import MartletRaftCore

/// A durable log of term 1 that ends at index 2.
private let shortLog = RaftLog(baseIndex: .zero, baseTerm: .zero, entries: log(1, 1))
private let trio = GroupConfiguration(voters: [one, two, three])

struct ElectionTimerTests {
    private func ticksLeft(_ timer: ElectionTimer) -> Int {
        var (timer, ticks) = (timer, 0)
        while !timer.hasExpired {
            timer.tick()
            ticks += 1
        }
        return ticks
    }

    @Test func timeoutsCoverOneToTwoElectionTimeouts() {
        var timer = ElectionTimer(electionTicks: 5, seed: 1)
        var timeouts: Set<Int> = []
        for _ in 0..<100 {
            timer.reset(isOnlyVoter: false)
            timeouts.insert(ticksLeft(timer))
        }
        #expect(timeouts == Set(5..<10))
        timer.reset(isOnlyVoter: true)
        #expect(ticksLeft(timer) == 1 && timer.isShortened)
    }

    @Test func aRestartKeepsTheTimeout() {
        var timer = ElectionTimer(electionTicks: 5, seed: 1)
        timer.reset(isOnlyVoter: false)
        let timeout = ticksLeft(timer)
        timer.skipMinimum()
        #expect(ticksLeft(timer) == timeout - 5 && timer.hasMinimumElapsed)
        timer.restart()
        timer.shorten(to: 100)
        #expect(ticksLeft(timer) == timeout)
    }
}

struct TermStateTests {
    @Test func aVoteIsDurableWithTheWriteThatFirstCarriedIt() {
        var state = TermState(restored: .initial, lastLogTerm: Term(3))
        state.vote(for: two)
        #expect(!state.isDurable(atWrite: .max))
        let written = state.take(forWrite: 4, commitIndex: .zero, hasEntries: false)
        #expect(written == HardState(term: Term(3), votedFor: two, commitIndex: .zero))
        _ = state.take(forWrite: 5, commitIndex: LogIndex(1), hasEntries: true)
        #expect(!state.isDurable(atWrite: 3) && state.isDurable(atWrite: 4))
    }

    @Test(arguments: [false, true])
    func aCommitIndexIsWrittenOnlyWithEntries(hasEntries: Bool) {
        var state = TermState(restored: .initial, lastLogTerm: .zero)
        let written = state.take(forWrite: 1, commitIndex: LogIndex(1), hasEntries: hasEntries)
        #expect((written != nil) == hasEntries)
    }
}

struct OutboxTests {
    @Test func onlyMessagesAboutUnsyncedEntriesStayDeferred() {
        var outbox = Outbox(source: one)
        for index: UInt64 in [2, 1] { outbox.acknowledge(LogIndex(index), to: two, in: Term(1)) }
        for body: Message.Body in [.accepted(3), .beatReply(), .accepted(4)] {
            outbox.sendWhenDurable(body, to: two, in: Term(1))
        }
        var sent = outbox.takeImmediate()
        outbox.release(upTo: LogIndex(2), into: &sent)
        #expect(sent.to(two) == [.accepted(2), .beatReply()])
        #expect(outbox.takeDeferred().to(two) == [.accepted(3), .accepted(4)])
        #expect(outbox.isEmpty)
    }

    @Test func receiptsMergeOnlyWithinATerm() {
        var outbox = Outbox(source: one)
        for term: UInt64 in [1, 1, 2] {
            outbox.confirmReceipt(of: LogIndex(1), to: two, in: Term(term))
        }
        outbox.discardDeferred()
        #expect(outbox.takeImmediate().map(\.term) == [Term(1), Term(2)])
    }
}

struct RepairStateTests {
    @Test func aRepairEndsWhenItsOwnPointIsDurableInTheSameTerm() {
        var (repair, log) = (RepairState(RepairID(2)), shortLog)
        let accepted = [RepairID(1), RepairID(2)].map {
            repair.accept(RepairPoint(repair: $0, index: LogIndex(3)), from: two, in: Term(2))
        }
        #expect(accepted == [false, true])
        log.append(entry(3, term: 2))
        #expect(repair.finish(in: log) == nil)
        log.completeWrite(log.beginWrite())
        var inNextTerm = repair
        inNextTerm.forgetPoint()
        #expect(inNextTerm.finish(in: log) == nil)
        #expect(repair.finish(in: log) == two)
        #expect(repair.id == nil && repair.repairedIndex == LogIndex(3))
    }
}

struct CampaignTests {
    @Test func repeatedVotesAndPreVotesDoNotWinAnElection() {
        var campaign = Campaign(kind: .election)
        let outcomes = [(one, false), (one, false), (two, true), (two, false)].map {
            campaign.count(VoteReply(isPreVote: $1, isGranted: true), of: $0, in: JointQuorum(trio))
        }
        #expect(outcomes == [.open, .open, nil, .won])
    }
}

struct LeadershipTests {
    private let quorum = JointQuorum(trio)
    private var log = shortLog
    private var leadership = Leadership(
        of: one,
        log: shortLog,
        commitIndex: .zero,
        settings: RaftSettings()
    )

    init() {
        leadership.follow(trio, nextIndex: LogIndex(3), RaftSettings())
        log.append(entry(3, term: 2))
        leadership.didAppend(weight: entry(3, term: 2).weight)
        _ = leadership.receive(.accepted(matchIndex: LogIndex(3)), from: three, log: log)
    }

    @Test mutating func onlyASyncedEntryOfTheOwnTermCommits() {
        #expect(leadership.commit(after: .zero, of: log, by: quorum) == nil)
        #expect(leadership.replicatedIndex(lastIndex: log.lastIndex, in: quorum) == LogIndex(3))
        log.completeWrite(log.beginWrite())
        #expect(leadership.commit(after: .zero, of: log, by: quorum) == LogIndex(3))
        #expect(leadership.uncommittedBytes == 0)
    }

    @Test mutating func aReplyCountsForOneQuorumCheck() {
        #expect(leadership.likelySuccessor { _ in true } == three)
        #expect([leadership.checkQuorum(quorum), leadership.checkQuorum(quorum)] == [true, false])
        #expect(leadership.likelySuccessor { _ in true } == nil)
    }
}
