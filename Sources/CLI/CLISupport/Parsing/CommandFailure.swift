package import ArgumentParser
package import MartletHost

/// An error with its exit code.
///
/// A bare `CLIError` that leaves a command is a usage error.
package struct CommandFailure: Error {
    package var error: CLIError
    package var exitCode: ExitCode

    /// Set if an ACL could allow the request.
    package var denial: Denial?

    package init(_ error: CLIError, _ exitCode: ExitCode = .failure) {
        self.error = error
        self.exitCode = exitCode
    }

    package init(_ exitCode: ExitCode = .failure, failure: String, cause: String, fix: String) {
        self.init(CLIError(failure: failure, cause: cause, fix: fix), exitCode)
    }
}

/// The codes of docs/reference/cli.md. 64, 69 and 77 come from sysexits.h, and 124 from timeout(1).
extension ExitCode {
    /// `cluster status` found a node that is down, or `cluster health` or `doctor` a problem.
    package static let degraded = ExitCode(2)

    /// `diff` found a difference.
    package static let differs = ExitCode(2)

    /// The node has left its cluster permanently, so restarting it is pointless.
    package static let removed = ExitCode(3)
    package static let usage = ExitCode(64)
    package static let unavailable = ExitCode(69)
    package static let denied = ExitCode(77)
    package static let timedOut = ExitCode(124)

    /// The exit code of a shell's command that Ctrl-C has ended.
    package static let interrupted = ExitCode(130)

    /// The reader of standard output has gone; a shell reports the same for SIGPIPE.
    static let brokenPipe = ExitCode(141)
}
