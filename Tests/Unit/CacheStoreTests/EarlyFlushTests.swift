import MartletCacheStore
import MartletModel
import Testing

@Suite struct EarlyFlushTests {
    private static let hold = EarlyFlush.holdNanoseconds
    private var flush = EarlyFlush()

    private mutating func request(at time: UInt64) -> EarlyFlush.Progress {
        flush.request(at: Instant(time))
    }

    @Test mutating func oneFlushServesRepeatedRequestsHoweverLongItTakes() {
        #expect(flush.allowsDelay(at: .zero))
        var progress = [request(at: 0), request(at: 2 * Self.hold)]
        flush.finish()
        progress.append(request(at: 2 * Self.hold + 1))
        #expect(progress == [.begun, .running, .finished])
        #expect(!flush.allowsDelay(at: Instant(3 * Self.hold)))
    }

    @Test(arguments: [true, false])
    mutating func writesAreDelayedAgainOnceTheRequestsEnd(isReleased: Bool) {
        _ = request(at: 0)
        flush.finish()
        if isReleased { flush.release() }
        let time = isReleased ? 1 : Self.hold
        #expect(flush.allowsDelay(at: Instant(time)))
        let progress = request(at: time)
        #expect(progress == .begun)
    }
}
