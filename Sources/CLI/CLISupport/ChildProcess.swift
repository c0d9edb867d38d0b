import Dispatch
package import MartletHost
import Synchronization

#if canImport(Glibc)
import Glibc
#endif

/// A program that this process has started, with the same environment and standard streams.
package final class ChildProcess: Sendable {
    /// The signals whose meaning is up to a program, with Linux's real-time ones.
    package static let applicationSignals =
        [SIGQUIT, SIGUSR1, SIGUSR2, SIGALRM, SIGWINCH] + [Int32](34...64)

    private let pid: pid_t
    private let hasOwnGroup: Bool

    /// Set before the process is reaped, after which its ID could be another process's.
    private let hasExited = Mutex(false)

    /// Starts a program from `PATH`; with its own process group, signals reach its children too.
    package init(_ words: [ByteArgument], hasOwnGroup: Bool = false) throws(CLIError) {
        // If this process was started with SIGCHLD ignored, exit statuses would be discarded.
        signal(SIGCHLD, SIG_DFL)
        var attributes = posix_spawnattr_t()
        posix_spawnattr_init(&attributes)
        defer { posix_spawnattr_destroy(&attributes) }
        // The child would inherit the signals that this process ignores or this thread blocks.
        var signals = sigset_t()
        sigemptyset(&signals)
        posix_spawnattr_setsigmask(&attributes, &signals)
        for number in [SIGINT, SIGTERM, SIGHUP, SIGPIPE] + Self.applicationSignals {
            sigaddset(&signals, number)
        }
        posix_spawnattr_setsigdefault(&attributes, &signals)
        let group = hasOwnGroup ? POSIX_SPAWN_SETPGROUP : 0
        posix_spawnattr_setflags(
            &attributes,
            Int16(POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF | group)
        )
        let texts: [[CChar]] = words.map { $0.bytes.map { CChar(truncatingIfNeeded: $0) } + [0] }
        let arguments = texts.map { strdup($0) } + [nil]
        defer { for text in arguments { free(text) } }
        var pid: pid_t = 0
        let code = posix_spawnp(&pid, texts[0], nil, &attributes, arguments, environ)
        guard code == 0 else {
            throw CLIError(
                failure: "cannot run '\(words[0])'",
                cause: String(cString: strerror(code)),
                fix: "give an executable file, or the name of one on PATH"
            )
        }
        self.pid = pid
        self.hasOwnGroup = hasOwnGroup
    }

    /// Sends a signal, unless the process has exited.
    package func send(_ number: Int32) {
        hasExited.withLock { if !$0 { kill(hasOwnGroup ? -pid : pid, number) } }
    }

    /// Returns the exit status, or 128 plus the fatal signal as a shell does; it must be called once.
    package func wait() async -> Int32 {
        await withCheckedContinuation { continuation in
            DispatchQueue.global().async { [self] in
                var info = siginfo_t()
                while waitid(P_PID, id_t(pid), &info, WEXITED | WNOWAIT) != 0, errno == EINTR {}
                hasExited.withLock { $0 = true }
                var status: Int32 = 0
                waitpid(pid, &status, 0)
                let fatalSignal = status & 0x7f
                continuation.resume(returning: fatalSignal == 0 ? status >> 8 : 128 + fatalSignal)
            }
        }
    }
}
