internal import MartletController
internal import Synchronization

/// Bounds the requests in progress, so that one caller's long polls cannot take a node's descriptors.
final class RequestLimiter: Sendable {
    private struct Source: Hashable {
        let identity: Identity

        /// Tells anonymous callers apart.
        let host: String
    }

    private let counts = Mutex<[Source: Int]>([:])

    func run<Value>(for caller: Caller, _ body: () async throws -> Value) async throws -> Value {
        let identity = caller.identity
        let source = Source(identity: identity, host: identity.isAnonymous ? caller.host : "")
        let isAdmitted = counts.withLock { counts in
            guard counts[source, default: 0] < Limits.callerRequestsMax,
                counts.values.reduce(0, +) < Limits.requestsMax
            else { return false }
            counts[source, default: 0] += 1
            return true
        }
        guard isAdmitted else {
            throw APIError(.throttled, "too many requests are in progress: wait for some to finish")
        }
        defer { counts.withLock { $0[source] = $0[source].flatMap { $0 > 1 ? $0 - 1 : nil } } }
        return try await body()
    }
}
