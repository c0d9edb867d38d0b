import MartletBytes
import MartletController
import MartletModel
import Testing

@testable import MartletCoordinatorService

@Suite struct CommitHoldsTests {
    private let acme = TenantID(3)
    private var own: ByteSlice { acme.qualify(id: "job") }

    @Test func aHoldPausesOnlyItsTenantAndReleasesInOrder() {
        var holds = CommitHolds<Int>()
        let generation = holds.begin(1, of: acme, seconds: 2, at: .zero)
        let parked = [holds.park(1, of: own), holds.park(2, of: "job"), holds.park(3, of: own)]
        #expect(parked == [true, false, true])
        holds.noteCommit(of: "job")
        let ended = holds.end(1)
        #expect(ended.generation == generation && ended.requests == [1, 3])
    }

    @Test func aCommitAfterThePauseIsStillNoticed() {
        var holds = CommitHolds<Int>()
        let generation = holds.begin(1, of: acme, seconds: 2, at: .zero)
        _ = holds.park(1, of: own)
        let released = holds.expire(at: Instant(2_000_000_000))
        let isParked = holds.park(1, of: own)
        #expect(released == [1] && !isParked)
        let before = holds.begin(1, of: acme, seconds: 2, at: .zero)
        holds.noteCommit(of: own)
        let after = holds.end(1).generation
        #expect(before == generation && after != generation)
    }

    @Test func aHoldThatBeginsAgainHasANewGeneration() {
        var holds = CommitHolds<Int>()
        let first = holds.begin(1, of: acme, seconds: 2, at: .zero)
        _ = holds.expire(at: Instant(.max))
        let second = holds.begin(1, of: acme, seconds: 2, at: .zero)
        #expect(first != second)
    }
}
