internal import Glibc
internal import MartletHost
internal import Synchronization

/// The files and sockets that the process may have open.
public enum Descriptors {
    private static let resource = __rlimit_resource_t(RLIMIT_NOFILE.rawValue)
    private static let nodeCount = Atomic(1)
    private static let exhaustion = Mutex(Exhaustion())

    private struct Exhaustion {
        var report: (@Sendable (String) -> Void)?
        var nextReport = ContinuousClock.now
    }

    private static let retryMicroseconds: UInt32 = 20_000
    private static let reportInterval = Duration.seconds(60)

    /// Takes as many as the system grants: the hard limit, in place of the soft one (getrlimit(2)).
    ///
    /// The soft one is mostly 1,024, for the sake of programs that use `select`; a thousand partitions and
    /// their clients need more. Should the system refuse, it stays as it is.
    public static func raiseLimit() {
        var limit = rlimit()
        guard getrlimit(resource, &limit) == 0 else { return }
        limit.rlim_cur = limit.rlim_max
        setrlimit(resource, &limit)
    }

    /// Divides the limit equally among the nodes that run in this process.
    public static func share(amongNodes count: Int) {
        nodeCount.store(max(1, count), ordering: .relaxed)
    }

    /// One node's budget under the current limit, which `prlimit` can change at any time.
    public static var budget: DescriptorBudget {
        var limit = rlimit()
        let total = getrlimit(resource, &limit) == 0 ? Int(clamping: limit.rlim_cur) : .max
        return DescriptorBudget(limit: total / nodeCount.load(ordering: .relaxed))
    }

    /// Makes storage wait for a free descriptor from now on, and call `report` at most once a minute.
    ///
    /// Until this is called, running out is an error: during startup no connection could free one.
    public static func waitWhenExhausted(report: @escaping @Sendable (String) -> Void) {
        exhaustion.withLock { $0.report = report }
    }

    /// Runs a call that needs a descriptor, retrying while it fails with EMFILE or ENFILE.
    ///
    /// These errors say nothing about the disk, so the caller sees a slow disk instead of a failed one.
    static func acquire<Value>(_ call: () throws(FileError) -> Value) throws(FileError) -> Value {
        while true {
            do throws(FileError) {
                return try call()
            } catch {
                guard error.code == EMFILE || error.code == ENFILE, reportWait(for: error.code)
                else { throw error }
            }
            usleep(retryMicroseconds)
        }
    }

    /// Returns false if waiting is not enabled.
    private static func reportWait(for code: Int32) -> Bool {
        exhaustion.withLock { state in
            guard let report = state.report else { return false }
            if state.nextReport <= .now {
                state.nextReport = .now + reportInterval
                report(String(cString: strerror(code)))
            }
            return true
        }
    }
}
