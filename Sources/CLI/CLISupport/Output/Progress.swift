import Synchronization

#if canImport(Glibc)
import Glibc
#endif

/// A status line on standard error, redrawn in place.
///
/// It appears only on a terminal.
package enum Progress {
    private struct State {
        /// Nil while no operation is running.
        var text: String?
        var isDrawn = false
    }

    private static let state = Mutex(State())

    /// Also the delay before the line first appears, so that quick commands show none.
    private static let interval = Duration.milliseconds(500)

    /// Returns to the first column and erases the line.
    private static let eraseLine = "\r\u{1b}[K"

    /// Shows `text` and the elapsed time while `body` runs.
    package static func during<Value>(
        _ text: String,
        if isWanted: Bool = true,
        _ body: () async throws -> Value
    ) async rethrows -> Value {
        guard isWanted, Terminal.canRedraw(STDERR_FILENO) else { return try await body() }
        state.withLock { $0.text = text }
        let start = ContinuousClock.now
        let ticker = Task {
            while (try? await Task.sleep(for: interval)) != nil {
                draw(seconds: start.duration(to: .now).components.seconds)
            }
        }
        defer {
            ticker.cancel()
            state.withLock { $0.text = nil }
            erase()
        }
        return try await body()
    }

    /// Replaces the text of the running operation.
    package static func update(_ text: @autoclosure () -> String) {
        state.withLock { if $0.text != nil { $0.text = text() } }
    }

    /// Removes the line before other output.
    ///
    /// The next tick redraws it.
    static func erase() {
        state.withLock { state in
            if state.isDrawn { _ = Output.write(Array(eraseLine.utf8), to: STDERR_FILENO) }
            state.isDrawn = false
        }
    }

    private static func draw(seconds: Int64) {
        // A line that wraps could not be erased.
        let width = Terminal.size(of: STDERR_FILENO).columns - 1
        state.withLock { state in
            guard let text = state.text else { return }
            let line = "\(TerminalText.escape(text)) (\(seconds) s)".prefix(width)
            state.isDrawn = Output.write(Array((eraseLine + line).utf8), to: STDERR_FILENO)
        }
    }
}
