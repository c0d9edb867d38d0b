// It comes first because only then may concurrent code name `stdout`, which stdio locks by itself.
#if canImport(Glibc)
@preconcurrency import Glibc
#endif

package import ArgumentParser
import MartletHost
import Synchronization

/// Makes a command fail if any of its standard output was not written.
package enum StandardStreams {
    /// The `errno` of the first failed write.
    private static let failure = Mutex<Int32?>(nil)

    private static let needsReader = Mutex(true)

    /// Lets a command that only reads succeed if its pipe is closed early, as by `head`.
    package static func allowClosedPipe() { needsReader.withLock { $0 = false } }

    /// Occupies closed standard descriptors, which would otherwise be reused for sockets and files.
    package static func reserveClosed() {
        for descriptor in [STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO]
        where fcntl(descriptor, F_GETFD) < 0 {
            // A directory can be neither read nor written, even if it is reopened as /dev/stdin.
            _ = open("/", O_RDONLY | O_CLOEXEC)
        }
    }

    /// Writes to the buffer of standard output.
    static func buffer(_ bytes: [UInt8]) {
        if fwrite(bytes, 1, bytes.count, stdout) != bytes.count { noteFailure(errno) }
    }

    /// Writes the buffer, and returns whether all output so far was written.
    @discardableResult
    package static func flush() -> Bool {
        if fflush(stdout) != 0 { noteFailure(errno) }
        // stdio does not keep the reason of an earlier failure.
        if ferror(stdout) != 0 { noteFailure(hasLostReader ? EPIPE : EIO) }
        return failure.withLock { $0 == nil }
    }

    private static var hasLostReader: Bool {
        var output = pollfd(fd: STDOUT_FILENO, events: 0, revents: 0)
        return poll(&output, 1, 0) == 1
    }

    static func noteFailure(_ code: Int32) { failure.withLock { $0 = $0 ?? code } }

    /// Returns the exit code for a command that ended with `code`, and reports a failed write.
    package static func finish(with code: ExitCode) -> ExitCode {
        flush()
        // A service manager must still learn that a restart is pointless.
        guard let reason = failure.withLock({ $0 }), code != .removed else { return code }
        guard reason != EPIPE else { return needsReader.withLock { $0 } ? .brokenPipe : .success }
        Output.printError(
            CLIError(
                failure: "cannot write to standard output",
                cause: String(cString: strerror(reason)),
                fix: "the output is incomplete: check where it goes, and the free disk space"
            )
        )
        return .failure
    }
}
