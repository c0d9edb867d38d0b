import MartletController
import MartletModel
import Testing

@testable import MartletNodeRuntime

struct WriteWindowsTests {
    private let windows = WriteWindows()
    private let tenant = TenantID(1)

    /// A flood into a pipeline that takes `delay` milliseconds, and finishes 50 writes in each.
    @Test(arguments: [1, 10, 200]) func aFloodFillsThePipelineButNotItsQueue(delay: Int) {
        var pending: ArraySlice<(at: Int, ticket: WriteWindows.Ticket)> = []
        var (completed, slowest) = (0, 0)
        for now in 0..<2_000 {
            if now.isMultiple(of: 50) { windows.tick(at: Instant(UInt64(now * 1_000_000))) }
            if now == 1_500 { completed = 0 }
            for write in Array(pending.prefix(50)) where write.at + delay <= now {
                windows.end(write.ticket, latency: UInt64((now - write.at) * 1_000_000))
                pending.removeFirst()
                (completed, slowest) = (completed + 1, max(slowest, now - write.at))
            }
            while pending.count < 20_000, !windows.holdsInput(of: tenant, isContested: true) {
                pending.append((now, windows.begin(for: tenant)))
            }
        }
        #expect(completed == 25_000)
        #expect(slowest <= max(6, 3 * delay))
    }

    @Test func stuckWritesHoldInputForTwoTicks() {
        var openCount = 0
        windows.onOpen = { _ in openCount += 1 }
        for _ in 0..<WriteWindows.writesMin { _ = windows.begin(for: tenant) }
        var held: [Bool] = []
        for _ in 0..<3 {
            held.append(windows.holdsInput(of: tenant, isContested: false))
            windows.tick(at: .zero)
        }
        #expect(held == [true, true, false] && openCount == 2)
    }
}
