internal import MartletController
internal import Synchronization

/// Bounds the requests in progress, so that one caller's long polls cannot take a node's descriptors.
final class RequestLimiter: Sendable {
    private struct Source: Hashable {
        let identity: Identity

        /// Tells anonymous callers apart.
        let host: String
    }

    private struct Counts {
        var total = 0
        var bySource: [Source: Int] = [:]
    }

    private let counts = Mutex(Counts())
    private let totalMax: Int
    private let callerMax: Int

    init(totalMax: Int, callerMax: Int) {
        self.totalMax = totalMax
        self.callerMax = callerMax
    }

    func run<Value>(for caller: Caller, _ body: () async throws -> Value) async throws -> Value {
        let identity = caller.identity
        let source = Source(identity: identity, host: identity.isAnonymous ? caller.host : "")
        let isAdmitted = counts.withLock { counts in
            guard counts.bySource[source, default: 0] < callerMax, counts.total < totalMax
            else { return false }
            counts.bySource[source, default: 0] += 1
            counts.total += 1
            return true
        }
        guard isAdmitted else {
            throw APIError(.throttled, "too many requests are in progress: wait for some to finish")
        }
        defer {
            counts.withLock { counts in
                counts.bySource[source] = counts.bySource[source].flatMap { $0 > 1 ? $0 - 1 : nil }
                counts.total -= 1
            }
        }
        return try await body()
    }
}
