import Testing

@testable import MartletStorage

@Suite struct SnapshotThrottleTests {
    @Test func theThrottleLetsSoMuchGoInATick() {
        var throttle = SnapshotThrottle(tickNanoseconds: 100_000_000)
        throttle.passTick(bytesPerSecond: 1_000)
        #expect(throttle.isOpen)
        throttle.spend(250)
        #expect(!throttle.isOpen)
        throttle.passTick(bytesPerSecond: 1_000)
        #expect(!throttle.isOpen, "what was overspent is made up for")
        throttle.passTick(bytesPerSecond: 1_000)
        #expect(throttle.isOpen)
        for _ in 0..<9 { throttle.passTick(bytesPerSecond: 1_000) }
        throttle.spend(100)
        #expect(!throttle.isOpen, "nothing is saved up")
    }
}
