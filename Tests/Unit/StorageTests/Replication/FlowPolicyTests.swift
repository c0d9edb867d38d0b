import MartletModel
import Testing

@testable import MartletStorage

struct FlowPolicyTests {
    private var policy = FlowPolicy()

    init() { policy.windowBytes = 1_000 }

    private func backlog(_ byteCount: Int, of follower: UInt64 = 2) -> FollowerBacklog {
        FollowerBacklog(
            follower: ReplicaID(follower),
            byteCount: byteCount,
            retainedByteCount: byteCount,
            laggingGroupCount: 1
        )
    }

    /// The majority commits 100 bytes in each of 2,000 ticks, unless it waits.
    private mutating func saturate(followerRate: Int) -> (committed: Int, isReleased: Bool) {
        var (lag, committed) = (0, 0)
        for _ in 0..<2_000 {
            let decision = policy.decide([backlog(lag)])
            policy.passTick(under: decision)
            let written = decision.awaited.isEmpty ? 100 : 0
            committed += written
            lag = max(0, lag + written - followerRate)
        }
        return (committed, !policy.decide([backlog(lag)]).released.isEmpty)
    }

    @Test(arguments: [51, 70, 99, 100])
    mutating func aFollowerAboveHalfSpeedSetsThePace(rate: Int) {
        let result = saturate(followerRate: rate)
        #expect(!result.isReleased)
        #expect(result.committed >= rate * 2_000)
    }

    @Test(arguments: [0, 10, 40])
    mutating func aSlowerFollowerIsLeftBehind(rate: Int) {
        let result = saturate(followerRate: rate)
        #expect(result.isReleased)
        #expect(result.committed > 85 * 2_000)
    }

    @Test mutating func waitingIsFreeWhileTheMajorityWrites() {
        var busy = backlog(2_000)
        busy.uncommittedByteCount = 500
        for _ in 0..<100 {
            let decision = policy.decide([busy])
            #expect(decision.awaited == [busy.follower])
            policy.passTick(under: decision)
        }
    }

    @Test func followersShareOneMemoryLimit() {
        let decision = policy.decide([backlog(3_000, of: 2), backlog(2_000, of: 3)])
        #expect(decision.released == [ReplicaID(2)])
        #expect(decision.awaited == [ReplicaID(3)])
    }

    @Test func aFollowerThatNeedsSnapshotsDelaysNoWriter() {
        var recovering = backlog(2_000)
        recovering.lostGroupCount = 1
        #expect(policy.decide([recovering]) == FlowPolicy.Decision())
    }
}
