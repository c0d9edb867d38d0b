package import ArgumentParser
package import MartletHost
package import MartletModel

#if canImport(Glibc)
import Glibc
#endif

/// Shadows the standard library's `print` in every command, so that none can bypass ``Output``.
package func print(_ item: Any, terminator: String = "\n") {
    StandardStreams.buffer(Output.printable(Array("\(item)\(terminator)".utf8)))
}

/// Standard output and standard error.
///
/// Data reaches a pipe or a file unchanged, and a terminal with its control characters escaped. Messages
/// are escaped wherever they go.
package enum Output {
    private static let isTerminal = isatty(STDOUT_FILENO) == 1

    fileprivate static func printable(_ bytes: [UInt8]) -> [UInt8] {
        isTerminal ? TerminalText.escape(keepingLayout: bytes) : bytes
    }

    /// Whether standard output is redirected to a regular file.
    package static var isFile: Bool {
        let file = OpenFile(borrowing: STDOUT_FILENO, name: "standard output")
        return (try? file.status())?.kind == .regular
    }

    /// Prints one line of text on standard output.
    package static func message(_ text: String) {
        Progress.erase()
        print(TerminalText.escape(text))
        flush()
    }

    package static func warn(_ text: String) { log("warning: \(Hints.completed(text))") }

    package static func note(_ text: String) { log("note: \(Hints.completed(text))") }

    /// Prints one line of text on standard error.
    package static func log(_ text: String) {
        writeError(TerminalText.escape(Redaction.message(text)) + "\n")
    }

    package static func printError(_ error: CLIError) {
        let escaped = CLIError(
            failure: TerminalText.escape(Hints.completed(error.failure)),
            cause: TerminalText.escape(error.cause),
            fix: TerminalText.escape(Hints.completed(error.fix))
        )
        writeError(escaped.report + "\n")
    }

    /// Runs `body`, and reports its error as a usage error.
    package static func usage<Value>(
        _ body: () throws(CLIError) -> Value
    ) throws(ExitCode) -> Value {
        do throws(CLIError) {
            return try body()
        } catch {
            printError(error)
            throw .usage
        }
    }

    /// Prints data, followed by a line feed.
    package static func line(_ bytes: ByteSlice) {
        StandardStreams.buffer(printable(bytes.array + [0x0a]))
    }

    /// Writes data to standard output at once, and throws as `check` does.
    package static func send(_ bytes: [UInt8]) throws(ExitCode) {
        try sendUnescaped(printable(bytes))
    }

    static func sendUnescaped(_ bytes: [UInt8]) throws(ExitCode) {
        try check()
        guard !write(bytes, to: STDOUT_FILENO) else { return }
        StandardStreams.noteFailure(errno)
        throw .failure
    }

    package static func send(line: String) throws(ExitCode) { try send(Array(line.utf8) + [0x0a]) }

    /// Flushes standard output, and throws if any of it was lost; the reason is printed at the exit.
    package static func check() throws(ExitCode) {
        guard StandardStreams.flush() else { throw .failure }
    }

    /// Writes the bytes unbuffered.
    ///
    /// Returns false, with the reason in `errno`, unless all were written.
    static func write(_ bytes: [UInt8], to descriptor: Int32) -> Bool {
        var rest = bytes[...]
        while !rest.isEmpty {
            let count = Glibc.write(descriptor, [UInt8](rest), rest.count)
            if count < 0, errno == EAGAIN {
                // Another process has made the pipe non-blocking.
                var output = pollfd(fd: descriptor, events: Int16(POLLOUT), revents: 0)
                _ = poll(&output, 1, -1)
                continue
            }
            guard count > 0 || errno == EINTR else { return false }
            rest = rest.dropFirst(max(0, count))
        }
        return true
    }

    /// Exits without cleaning up, as after a second Ctrl-C.
    package static func endAtOnce() -> Never { _exit(130) }

    package static func flush() { StandardStreams.flush() }

    /// Writes lines to standard error, after any buffered output.
    package static func writeError(_ text: String) {
        Progress.erase()
        flush()
        _ = write(TerminalText.escape(keepingLayout: Array(text.utf8)), to: STDERR_FILENO)
    }
}
