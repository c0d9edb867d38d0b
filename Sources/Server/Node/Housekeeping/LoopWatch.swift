internal import MartletTelemetry
internal import NIOCore
internal import NIOPosix
internal import Synchronization

/// Measures how long each event loop runs tasks before it polls its sockets again.
final class LoopWatch: NIOEventLoopMetricsDelegate {
    private final class Holds: Sendable {
        let histogram = Mutex(Histogram.loopTime)
    }

    private let holds = ThreadSpecificVariable<Holds>()

    /// The measurements of the calling thread's loop.
    var histogram: Histogram { holds.currentValue?.histogram.withLock { $0 } ?? .loopTime }

    func processedTick(info: NIOEventLoopTickInfo) {
        let held = UInt64(max(0, (info.endTime - info.startTime).nanoseconds))
        if holds.currentValue == nil { holds.currentValue = Holds() }
        holds.currentValue?.histogram.withLock { $0.observe(held) }
    }
}
