internal import MartletEnvironment
internal import MartletEtcdWire
internal import MartletModel

/// Ends the streams and waiting calls of callers that have lost their access.
///
/// Other calls are authorized when their request arrives, and again before they read.
final class AccessReview {
    private let calls: ActiveCalls
    private let context: ShardContext
    private var reviewedGeneration: UInt64 = 0

    /// No OIDC token of a long-running call expires earlier; in milliseconds since the Unix epoch.
    private var nextExpiry: Int64?

    init(_ calls: ActiveCalls) {
        self.calls = calls
        context = calls.context
    }

    func track(_ call: Call) {
        guard case .bearer(let expiry) = call.caller.credential, call.method.isLongRunning else {
            return
        }
        nextExpiry = min(nextExpiry ?? expiry, expiry)
    }

    /// Reviews the calls if the tenants or users have changed.
    func turnEnded() {
        guard reviewedGeneration != context.access.generation else { return }
        reviewedGeneration = context.access.generation
        review()
    }

    func tick() {
        if let nextExpiry, context.wallClock.milliseconds >= nextExpiry { review() }
    }

    private func review() {
        nextExpiry = nil
        for call in calls.all where call.role != .forwarding && call.method.isLongRunning {
            if calls.denial(of: call) == nil {
                track(call)
            } else {
                calls.end(call, calls.interruption(of: call))
            }
        }
    }
}

extension EtcdMethod {
    fileprivate var isLongRunning: Bool { streamsRequests || streamsResponses || waitsIndefinitely }
}
