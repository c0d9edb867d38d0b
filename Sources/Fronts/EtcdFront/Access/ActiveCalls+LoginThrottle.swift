internal import MartletBytes
internal import MartletGroups
internal import MartletSessions

// Cluster users and keyspace users share one count per name, so the throttle does not reveal which
// kind of user a name belongs to.
extension ActiveCalls {
    /// Fails the call and returns false if its client has failed too many logins with this name.
    ///
    /// Call it before and after a password is checked, because other attempts may fail meanwhile.
    func admitsLogin(_ call: Call, as name: String) -> Bool {
        let throttle = context.budgets.loginThrottle
        throttle.advance(to: context.now)
        guard throttle.isThrottled(Self.clipped(name), from: ByteSlice(call.caller.host)) else {
            return true
        }
        fail(call, ErrorMapping.throttled)
        return false
    }

    func countFailedLogin(_ call: Call, as name: String) {
        let host = ByteSlice(call.caller.host)
        context.budgets.loginThrottle.recordFailure(Self.clipped(name), from: host)
    }

    private static func clipped(_ name: String) -> String {
        String(decoding: name.utf8.prefix(Limits.throttledNameBytesMax), as: UTF8.self)
    }
}
