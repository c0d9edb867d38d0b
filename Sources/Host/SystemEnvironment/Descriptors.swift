internal import Glibc

/// The files and sockets that the process may have open.
public enum Descriptors {
    /// Takes as many as the system grants: the hard limit, in place of the soft one (getrlimit(2)).
    ///
    /// The soft one is mostly 1,024, for the sake of programs that use `select`; a thousand partitions and
    /// their clients need more. Should the system refuse, it stays as it is.
    public static func raiseLimit() {
        let resource = __rlimit_resource_t(RLIMIT_NOFILE.rawValue)
        var limit = rlimit()
        guard getrlimit(resource, &limit) == 0 else { return }
        limit.rlim_cur = limit.rlim_max
        setrlimit(resource, &limit)
    }
}
