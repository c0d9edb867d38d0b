import MartletCacheStore
import MartletModel
import Testing

@Suite struct LostWritesTests {
    private func superseded(with permission: PartitionLeases.FlushPermission) -> LostWrites {
        var losses = LostWrites()
        for partition in [1, 1, 2] {
            losses.noteSuperseded(in: partition, permission: permission, at: Instant(10))
        }
        return losses
    }

    @Test func aWriteThatIsSupersededInItsTenureIsNotLost() {
        var losses = superseded(with: .granted)
        losses.noteTenureEnded(of: 1)
        #expect(losses.count == 0)
    }

    @Test func aWriteThatIsSupersededAfterItsTenureIsLost() {
        #expect(superseded(with: .denied).count == 3)
    }

    @Test func withoutALeaseTheWritesOfAnEndedTenureAreCountedOnce() {
        var losses = superseded(with: .postponed)
        #expect(losses.count == 0)
        for _ in 0..<2 { losses.noteTenureEnded(of: 1) }
        #expect(losses.count == 2)
    }

    @Test func aStopCountsTheUndecidedWritesOnce() {
        var losses = superseded(with: .postponed)
        for _ in 0..<2 { losses.noteStop() }
        #expect(losses.count == 3)
    }

    @Test(arguments: [(start: UInt64(9), lost: UInt64(2)), (10, 0)])
    func onlyALaterReadShowsThatTheTenureHeld(read: (start: UInt64, lost: UInt64)) {
        var losses = superseded(with: .postponed)
        losses.noteRenewal(readStartedAt: Instant(read.start))
        losses.noteTenureEnded(of: 1)
        #expect(losses.count == read.lost)
    }
}
