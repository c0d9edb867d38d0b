import Dispatch
import Glibc
import Synchronization

/// Handles signals for as long as it exists; by default the ones that stop a process.
package final class SignalTrap {
    private let sources: [any DispatchSourceSignal]

    package init(
        _ signals: [Int32] = [SIGINT, SIGTERM],
        _ body: @escaping @Sendable (_ isFirst: Bool) -> Void
    ) {
        signal(SIGPIPE, SIG_IGN)
        let first = FirstOnce()
        sources = signals.map { number in
            signal(number, SIG_IGN)
            let source = DispatchSource.makeSignalSource(signal: number)
            source.setEventHandler { body(first.take()) }
            source.resume()
            return source
        }
    }
}

/// True for the first caller, on any thread.
private final class FirstOnce: Sendable {
    private let isTaken = Atomic(false)

    func take() -> Bool { !isTaken.exchange(true, ordering: .relaxed) }
}
