import Dispatch
import Glibc
import Synchronization

/// Keeps SIGINT, SIGTERM and SIGHUP from leaving a command's temporary or partial output behind.
package enum Interruption {
    /// The handlers belong to the process, so only one caller may replace them.
    private static let handlerLock = Mutex(())
    private static let postponedSignal = Atomic<Int32>(0)

    /// Runs a short `body` to its end, and only then lets a signal that arrived meanwhile take effect.
    package static func postponed<Failure>(
        during body: () throws(Failure) -> Void
    ) throws(Failure) {
        try handlerLock.withLock { (_) throws(Failure) in
            let former = [SIGINT, SIGTERM, SIGHUP].map { number in
                (
                    number,
                    signal(number) { Interruption.postponedSignal.store($0, ordering: .relaxed) }
                )
            }
            defer {
                for (number, handler) in former { signal(number, handler) }
                let number = postponedSignal.exchange(0, ordering: .relaxed)
                if number != 0 { kill(getpid(), number) }
            }
            try body()
        }
    }

    /// Runs `body`, which cleans up when it is cancelled; a signal cancels it, and then ends the process.
    package static func cancelling(
        _ body: @escaping @Sendable () async throws -> Void
    ) async throws {
        let (signals, continuation) = AsyncStream.makeStream(of: Void.self)
        let trap = trap { continuation.yield() }
        defer { withExtendedLifetime(trap) {} }
        let task = Task {
            defer { continuation.finish() }
            try await body()
        }
        for await _ in signals {
            task.cancel()
            _ = await task.result
            Output.flush()
            Output.endAtOnce()
        }
        try await task.value
    }

    /// Calls `first` for the first signal; a second one ends the process at once.
    fileprivate static func trap(_ first: @escaping @Sendable () -> Void) -> SignalTrap {
        // The default action is nil. Under nohup, SIGHUP is ignored and must stay so.
        let hangup = signal(SIGHUP, SIG_IGN) == nil ? [SIGHUP] : []
        return SignalTrap([SIGINT, SIGTERM] + hangup) {
            if $0 { first() } else { Output.endAtOnce() }
        }
    }
}

/// Files that are written in steps; a signal deletes them between two steps, and ends the process.
package final class PartialOutput {
    private final class Cleanup: Sendable {
        let discard = Mutex<(@Sendable () -> Void)?>(nil)
        let isDue = Atomic(false)

        func runAndExit() {
            discard.withLock { discard in
                discard?()
                Output.endAtOnce()
            }
        }
    }

    private let cleanup = Cleanup()
    private let trap: SignalTrap

    package init() {
        trap = Interruption.trap { [cleanup] in
            cleanup.isDue.store(true, ordering: .relaxed)
            // The trap's own queue stays free for a second signal.
            DispatchQueue.global().async { cleanup.runAndExit() }
        }
    }

    /// Runs a step, which sets `discard` to what deletes the files so far, or to nil once they are complete.
    package func step<Value: Sendable, Failure>(
        _ body: (_ discard: inout (@Sendable () -> Void)?) throws(Failure) -> Value
    ) throws(Failure) -> Value {
        // The lock is not fair, so the next step could overtake a signal that waits for it.
        if cleanup.isDue.load(ordering: .relaxed) { cleanup.runAndExit() }
        return try cleanup.discard.withLock { (discard) throws(Failure) in try body(&discard) }
    }
}
