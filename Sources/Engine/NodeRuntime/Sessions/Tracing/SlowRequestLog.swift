internal import MartletModel
internal import Synchronization

/// A request that took longer than the node's threshold.
public struct SlowRequest: Sendable, Equatable, Codable {
    /// When it ended, in milliseconds since the Unix epoch.
    public var time: Int64

    /// `etcd` or `kafka`.
    public var `protocol`: String
    public var method: String
    public var tenant: String

    /// Nil for an anonymous caller.
    public var user: String?

    /// The keyspace or the first topic; empty if the request has none.
    public var resource: String
    public var durationMilliseconds: UInt64
    public var status: String

    /// 32 hexadecimal digits; nil unless the caller sent a `traceparent` or the request was sampled.
    public var traceID: String?

    public init(
        time: Int64,
        protocol: String,
        method: String,
        tenant: String,
        user: String?,
        resource: String,
        durationMilliseconds: UInt64,
        status: String,
        traceID: String?
    ) {
        self.time = time
        self.protocol = `protocol`
        self.method = method
        self.tenant = tenant
        self.user = user
        self.resource = resource
        self.durationMilliseconds = durationMilliseconds
        self.status = status
        self.traceID = traceID
    }
}

/// Logs a node's slow requests at a limited rate, and keeps the latest; any thread may use it.
public final class SlowRequestLog: Sendable {
    /// The number of requests that ``recent()`` returns at most.
    public static let capacity = 100

    /// The records per second of slow requests, and likewise of failed sampled requests.
    public static let recordsPerSecond: UInt64 = 10

    /// `UInt64.max` if the log is off.
    let thresholdNanoseconds: UInt64
    private let log: Log?
    private let slowLimiter = RateLimiter()
    private let failureLimiter = RateLimiter()
    private let suppressedCount = Atomic<UInt64>(0)
    private let requests = Mutex<[SlowRequest]>([])

    /// Without a threshold, no request is slow.
    public init(thresholdNanoseconds: UInt64? = nil, log: Log? = nil) {
        self.thresholdNanoseconds = thresholdNanoseconds ?? .max
        self.log = log
    }

    /// The latest requests that were logged, oldest first.
    public func recent() -> [SlowRequest] { requests.withLock { $0 } }

    /// Whether the rate limit allows a record; if not, the next record counts this request as suppressed.
    func admitsSlowRequest(at now: Instant) -> Bool {
        if slowLimiter.admitsEvent(perSecond: Self.recordsPerSecond, at: now) { return true }
        suppressedCount.wrappingAdd(1, ordering: .relaxed)
        return false
    }

    func record(_ request: SlowRequest, host: String) {
        requests.withLock { requests in
            if requests.count == Self.capacity { requests.removeFirst() }
            requests.append(request)
        }
        var fields = request.logFields(host: host)
        let suppressed = suppressedCount.exchange(0, ordering: .relaxed)
        if suppressed > 0 { fields.append(.number("suppressed", suppressed)) }
        log?.tell(LogRecord(.warn, "slow request", fields))
    }

    /// Logs a sampled request that ended with a server error, so that the log leads to its trace.
    func recordFailure(_ request: @autoclosure () -> SlowRequest, host: String, at now: Instant) {
        guard failureLimiter.admitsEvent(perSecond: Self.recordsPerSecond, at: now) else { return }
        log?.tell(LogRecord(.warn, "traced request failed", request().logFields(host: host)))
    }
}

extension SlowRequest {
    fileprivate func logFields(host: String) -> [LogRecord.Field] {
        var fields: [LogRecord.Field] = [
            .text("protocol", self.protocol), .text("method", method), .text("tenant", tenant),
        ]
        if let user { fields.append(.text("user", user)) }
        if !host.isEmpty { fields.append(.text("client", host)) }
        if !resource.isEmpty {
            fields.append(.text(self.protocol == "kafka" ? "topic" : "keyspace", resource))
        }
        fields += [.number("duration_ms", durationMilliseconds), .text("status", status)]
        if let traceID { fields.append(.text("trace_id", traceID)) }
        return fields
    }
}
