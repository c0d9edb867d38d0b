#if canImport(Glibc)
internal import Glibc
#else
internal import Darwin
#endif

/// A file system call that failed.
public struct FileError: Error, Sendable, Equatable, CustomStringConvertible {
    /// What was attempted, as a verb such as "read".
    public let operation: String
    public let path: String

    /// The value of `errno`.
    public let code: Int32

    public init(_ operation: String, _ path: String, code: Int32) {
        self.operation = operation
        self.path = path
        self.code = code
    }

    /// Whether there is no such entry.
    ///
    /// No other error says anything about what exists.
    public var isAbsent: Bool { code == ENOENT }

    /// Whether the path leads to nothing that this user can reach, however often the call is repeated.
    public var isUnreachable: Bool {
        [ENOENT, ENOTDIR, EACCES, ELOOP, ENAMETOOLONG].contains(code)
    }

    /// Whether the file exceeds the limit that `FileSystem.read` was given.
    public var isTooLarge: Bool { code == EFBIG }

    /// The system's text for `code`.
    public var reason: String {
        let text = String(cString: strerror(code))
        guard code == ELOOP || code == EMLINK, geteuid() == 0 else { return text }
        return text + " (root does not write through a link that another user could have made)"
    }

    public var description: String { "cannot \(operation) \(path): \(reason)" }

    /// Runs a system call that returns -1 on failure, and repeats it if a signal interrupts it.
    @discardableResult
    public static func check<Value: SignedInteger>(
        _ operation: String,
        _ path: String,
        _ call: () -> Value
    ) throws(FileError) -> Value {
        while true {
            let (result, code) = (call(), errno)
            if result != -1 { return result }
            if code != EINTR { throw FileError(operation, path, code: code) }
        }
    }
}
