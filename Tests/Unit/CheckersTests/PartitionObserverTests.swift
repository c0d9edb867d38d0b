import MartletCheckers
import MartletModel
import Testing

@Suite struct PartitionObserverTests {
    private let one = NodeID(1)

    private func records(
        at base: Int64,
        _ count: Int64 = 1,
        of source: UInt64 = 7,
        from first: UInt64 = 0,
        producer: Int64 = 1,
        isTransactional: Bool = false
    ) -> ObservedBatch {
        ObservedBatch(
            baseOffset: Offset(base),
            lastOffset: Offset(base + count - 1),
            leaderEpoch: LeaderEpoch(1),
            producer: ProducerID(producer),
            contentHash: UInt32(first),
            content: .records(source: source, first: first, isTransactional: isTransactional)
        )
    }

    private func marker(at base: Int64, isCommitted: Bool) -> ObservedBatch {
        var batch = records(at: base)
        batch.content = .marker(isCommitted: isCommitted)
        return batch
    }

    private func observer(_ batches: [ObservedBatch]) throws -> PartitionObserver {
        var observer = PartitionObserver(name: "p")
        for batch in batches { try observer.holds(batch, on: one) }
        return observer
    }

    private func invariant(_ body: () throws -> Void) -> Invariant? {
        do {
            try body()
            return nil
        } catch let violation as Violation {
            return violation.invariant
        } catch {
            return nil
        }
    }

    @Test func replicasWithTheSameLogAgree() throws {
        var observer = try observer([records(at: 0, 2), records(at: 2, from: 2)])
        try observer.holds(records(at: 2, from: 2), on: NodeID(2))
        #expect(observer.endOffset == Offset(3))
        #expect(observer.batch(holding: Offset(1)) == records(at: 0, 2))
        #expect(observer.batch(holding: Offset(3)) == nil)
    }

    @Test func anotherBatchAtAnOffsetIsFound() throws {
        var observer = try observer([records(at: 0)])
        let other = records(at: 0, of: 8)
        #expect(invariant { try observer.holds(other, on: NodeID(2)) } == .offsetAgreement)
    }

    @Test func anOffsetThatNobodyHasIsFound() throws {
        var observer = try observer([records(at: 0)])
        let next = records(at: 2, from: 1)
        #expect(invariant { try observer.holds(next, on: one) } == .offsetAgreement)
    }

    @Test(arguments: [0, 2] as [UInt64])
    func aRecordThatComesTwiceOrIsMissingIsFound(first: UInt64) throws {
        var observer = try observer([records(at: 0)])
        let next = records(at: 1, from: first)
        #expect(invariant { try observer.holds(next, on: one) } == .recordOrder)
    }

    @Test func anAcknowledgementOfWhatIsNotThereIsFound() throws {
        let observer = try observer([records(at: 0), records(at: 1, from: 1)])
        try observer.acknowledged(1, of: 7, at: Offset(1))
        #expect(
            invariant { try observer.acknowledged(1, of: 7, at: Offset(0)) } == .recordDurability
        )
        #expect(
            invariant { try observer.acknowledged(2, of: 7, at: Offset(2)) } == .recordDurability
        )
    }

    @Test func aReaderWhoMissesABatchIsTold() throws {
        let observer = try observer([records(at: 0, 2), records(at: 2, from: 2)])
        try observer.checkRead([records(at: 0, 2)], for: Offset(1))
        let later = records(at: 2, from: 2)
        #expect(invariant { try observer.checkRead([later], for: Offset(1)) } == .readStability)
    }

    @Test func endsThatFallAreFound() throws {
        let observer = try observer([])
        func ends(_ highWatermark: Int64, _ lastStable: Int64) -> PartitionEnds {
            PartitionEnds(
                highWatermark: Offset(highWatermark),
                lastStableOffset: Offset(lastStable)
            )
        }
        for next in [ends(3, 2), ends(3, 3), ends(4, 2)] {
            try observer.checkEnds(next, after: ends(3, 2))
        }
        for next in [ends(2, 2), ends(3, 1), ends(4, 1), ends(3, 4)] {
            #expect(invariant { try observer.checkEnds(next, after: ends(3, 2)) } == .risingEnds)
        }
    }

    @Test func whoReadsWhatIsCommittedSeesThatAlone() throws {
        let first = records(at: 0, isTransactional: true)
        let second = records(at: 2, of: 8, isTransactional: true)
        let open = records(at: 4, of: 9, isTransactional: true)
        let observer = try observer([
            first, marker(at: 1, isCommitted: true), second, marker(at: 3, isCommitted: false),
            open,
        ])
        try observer.checkVisible(first, true)
        try observer.checkVisible(second, false)
        #expect(invariant { try observer.checkVisible(first, false) } == .transactionAtomicity)
        #expect(invariant { try observer.checkVisible(second, true) } == .transactionAtomicity)
        #expect(invariant { try observer.checkVisible(open, true) } == .transactionAtomicity)
    }

    @Test func aRecordBehindItsTransactionsEndIsFound() throws {
        var observer = try observer([
            records(at: 0, isTransactional: true), marker(at: 1, isCommitted: true),
        ])
        let late = records(at: 2, from: 1, isTransactional: true)
        #expect(invariant { try observer.holds(late, on: one) } == .transactionAtomicity)
    }

    @Test func aTransactionThatIsTornIsFound() throws {
        let batch = records(at: 0, isTransactional: true)
        let committed = try observer([batch, marker(at: 1, isCommitted: true)])
        let aborted = try observer([batch, marker(at: 1, isCommitted: false)])
        let undecided = try observer([batch])
        var checker = TransactionChecker()
        checker.begin(7)
        #expect(invariant { try checker.check([committed]) } == .transactionAtomicity)
        checker.note(7) { $0.wasToBeCommitted = true }
        try checker.check([committed, committed])
        try checker.check([aborted])
        #expect(invariant { try checker.check([committed, aborted]) } == .transactionAtomicity)
        #expect(invariant { try checker.check([undecided]) } == .transactionAtomicity)
        checker.note(7) { $0.isCommitted = true }
        #expect(invariant { try checker.check([aborted]) } == .transactionAtomicity)
        checker.note(7) { $0.records = [(0, 2)] }
        #expect(invariant { try checker.check([committed]) } == .recordDurability)
    }
}

@Suite struct GroupCheckerTests {
    @Test func aPartitionWithTwoMembersIsFound() throws {
        var checker = GroupChecker()
        try checker.assigned([0, 1], to: 1, in: 4)
        try checker.assigned([2], to: 2, in: 4)
        try checker.assigned([0], to: 2, in: 5)
        try checker.assigned([0, 1], to: 1, in: 4)
        #expect(throws: Violation.self) { try checker.assigned([1], to: 2, in: 4) }
    }

    @Test func aCommitOfAFormerGenerationIsFound() throws {
        let checker = GroupChecker()
        try checker.checkCommit(of: 4, after: 4)
        #expect(throws: Violation.self) { try checker.checkCommit(of: 3, after: 4) }
    }

    @Test func anOffsetThatIsLostIsFound() throws {
        var checker = OffsetsChecker()
        checker.begin(1, of: 0, at: 10)
        try checker.found(nil, in: 0, from: 11, to: 12)
        checker.end(1, isTaken: true, at: 20)
        checker.begin(2, of: 0, at: 30)
        try checker.found(1, in: 0, from: 31, to: 32)
        #expect(throws: Violation.self) { try checker.found(nil, in: 0, from: 31, to: 32) }
        checker.end(2, isTaken: true, at: 40)
        try checker.found(1, in: 0, from: 39, to: 42)
        try checker.found(2, in: 0, from: 41, to: 42)
        #expect(throws: Violation.self) { try checker.found(1, in: 0, from: 41, to: 42) }
    }

    @Test func anOffsetThatWasSeenIsNotTakenBack() throws {
        var checker = OffsetsChecker()
        checker.begin(1, of: 0, at: 10)
        checker.end(1, isTaken: true, at: 11)
        checker.begin(2, of: 0, at: 20)
        try checker.found(2, in: 0, from: 30, to: 31)
        #expect(throws: Violation.self) { try checker.found(1, in: 0, from: 32, to: 33) }
    }

    @Test func anOffsetThatWasLeftOpenIsNotTakenBehindALaterOne() throws {
        var checker = OffsetsChecker()
        checker.begin(1, of: 0, at: 10)
        var answered = checker
        answered.leftOpen(1, at: 15)
        for isAnswered in [false, true] {
            var checker = isAnswered ? answered : checker
            checker.begin(2, of: 0, at: 20)
            checker.end(2, isTaken: true, at: 21)
            let isFound =
                (try? checker.found(1, in: 0, from: 30, to: 31)) == nil
            #expect(isFound == isAnswered)
        }
    }

    @Test func anOffsetThatWasRefusedIsFound() throws {
        var checker = OffsetsChecker()
        checker.begin(1, of: 0, at: 10)
        checker.end(1, isTaken: false, at: 11)
        #expect(throws: Violation.self) { try checker.found(1, in: 0, from: 12, to: 13) }
        #expect(throws: Violation.self) { try checker.found(5, in: 0, from: 12, to: 13) }
    }
}
