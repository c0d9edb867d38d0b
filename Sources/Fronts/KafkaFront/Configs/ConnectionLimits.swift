/// The cluster settings that connections consult for each request, parsed once.
struct ConnectionLimits {
    let idleNanoseconds: UInt64
    let requestBytes: Int

    /// Bytes of a request from a client that has yet to authenticate.
    let loginBytes: Int
    let fetchBytes: Int

    /// The node's own clients keep these, so that no setting can break a backup or a restore.
    static let builtIn = ConnectionLimits(ClusterSettings())

    init(_ settings: ClusterSettings) {
        idleNanoseconds = settings.nanoseconds(.idleTimeout)
        requestBytes = Int(settings[.requestBytes])
        loginBytes = Int(settings[.loginBytes])
        fetchBytes = Int(settings[.fetchBytes])
    }
}
