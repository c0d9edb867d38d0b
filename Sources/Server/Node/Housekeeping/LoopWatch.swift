internal import MartletNodeRuntime
internal import NIOCore
internal import NIOPosix
internal import Synchronization

/// Measures how long each event loop runs tasks before it polls its sockets again.
final class LoopWatch: NIOEventLoopMetricsDelegate {
    final class Measurements: Sendable {
        fileprivate let holds = Mutex(Histogram.loopTime)
        fileprivate let polls = Atomic<UInt64>(0)

        var pollCount: UInt64 { polls.load(ordering: .relaxed) }
    }

    private static let measurements = ThreadSpecificVariable<Measurements>()

    /// The measurements of the calling thread's loop.
    static var current: Measurements {
        if let existing = measurements.currentValue { return existing }
        let created = Measurements()
        measurements.currentValue = created
        return created
    }

    var histogram: Histogram { Self.current.holds.withLock { $0 } }

    func processedTick(info: NIOEventLoopTickInfo) {
        let held = UInt64(max(0, (info.endTime - info.startTime).nanoseconds))
        let current = Self.current
        current.holds.withLock { $0.observe(held) }
        current.polls.store(current.pollCount + 1, ordering: .relaxed)
    }
}
