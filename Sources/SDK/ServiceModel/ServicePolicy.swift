/// How a service is published and how its callers send traffic to it.
///
/// Martlet enforces ``dns``. The rest is configuration for xDS clients, which enforce it themselves.
public struct ServicePolicy: Sendable, Hashable, Codable {
    /// What a service speaks.
    public enum ApplicationProtocol: String, Sendable, Codable, CaseIterable {
        /// HTTP/1.1.
        case http

        /// gRPC, or anything else over HTTP/2.
        case grpc

        /// Opaque connections, which have no routes, timeout or retries.
        case tcp
    }

    /// A subset of the instances and its share of the traffic.
    public struct Destination: Sendable, Hashable, Codable {
        /// The labels that the subset's instances have; empty selects all instances.
        public var labels: [String: String]

        /// The share relative to the split's other destinations, from 0 to 10,000.
        public var weight: Int

        /// Creates a destination.
        public init(labels: [String: String], weight: Int) {
            self.labels = labels
            self.weight = weight
        }
    }

    /// Traffic rules for the requests that have a path prefix and headers.
    public struct Route: Sendable, Hashable, Codable {
        /// What the request's path starts with; nil matches every path.
        public var pathPrefix: String?

        /// Headers, named in lower case, that the request has with exactly these values.
        public var headers: [String: String]?

        /// Where the requests go; nil uses the policy's split.
        public var split: [Destination]?

        /// Replaces the policy's timeout.
        public var timeoutMs: Int?

        /// Replaces the policy's retries.
        public var retries: Retries?

        /// Creates a route.
        public init(
            pathPrefix: String? = nil,
            headers: [String: String]? = nil,
            split: [Destination]? = nil,
            timeoutMs: Int? = nil,
            retries: Retries? = nil
        ) {
            self.pathPrefix = pathPrefix
            self.headers = headers
            self.split = split
            self.timeoutMs = timeoutMs
            self.retries = retries
        }
    }

    /// When and how often a failed request is sent again.
    public struct Retries: Sendable, Hashable, Codable {
        /// The values that ``on`` may have, which are Envoy's names.
        public static let conditions = [
            "5xx", "gateway-error", "connect-failure", "refused-stream", "reset", "unavailable",
            "cancelled", "deadline-exceeded", "internal", "resource-exhausted",
        ]

        /// The retries after the first try, from 1 to 10.
        public var attempts: Int

        /// The failures that are retried: at least one of ``conditions``.
        public var on: [String]

        /// The timeout of each try, in milliseconds.
        public var perTryTimeoutMs: Int?

        /// The delay before the first retry, in milliseconds; later ones wait longer.
        public var backoffMs: Int?

        /// Creates retry rules.
        public init(
            attempts: Int,
            on: [String],
            perTryTimeoutMs: Int? = nil,
            backoffMs: Int? = nil
        ) {
            self.attempts = attempts
            self.on = on
            self.perTryTimeoutMs = perTryTimeoutMs
            self.backoffMs = backoffMs
        }
    }

    /// When a caller stops using an instance that fails; a field that is nil has its default.
    public struct OutlierEjection: Sendable, Hashable, Codable {
        /// The errors in a row that eject an instance; only Envoy supports this.
        public var consecutiveErrors: Int?

        /// The percentage of failed requests in an interval that ejects an instance.
        public var failurePercent: Int?

        /// The requests that an instance needs in an interval before ``failurePercent`` applies.
        public var minimumRequests: Int?

        /// How often instances are evaluated, in milliseconds.
        public var intervalMs: Int?

        /// How long the first ejection lasts, in milliseconds.
        public var ejectionMs: Int?

        /// The most instances that are ejected at once, as a percentage.
        public var maxEjectedPercent: Int?

        /// Creates ejection rules.
        public init(
            consecutiveErrors: Int? = nil,
            failurePercent: Int? = nil,
            minimumRequests: Int? = nil,
            intervalMs: Int? = nil,
            ejectionMs: Int? = nil,
            maxEjectedPercent: Int? = nil
        ) {
            self.consecutiveErrors = consecutiveErrors
            self.failurePercent = failurePercent
            self.minimumRequests = minimumRequests
            self.intervalMs = intervalMs
            self.ejectionMs = ejectionMs
            self.maxEjectedPercent = maxEjectedPercent
        }
    }

    /// Requires callers to use mutual TLS.
    public struct MutualTLS: Sendable, Hashable, Codable {
        /// The services that may call; nil allows every service of the tenant, and empty allows none.
        public var allowedCallers: [String]?

        /// Creates the requirement.
        public init(allowedCallers: [String]? = nil) { self.allowedCallers = allowedCallers }
    }

    /// Whether anyone who can reach a DNS listener may look up the service's instances.
    public var dns = false

    /// What the service speaks.
    public var `protocol` = ApplicationProtocol.http

    /// Where the traffic goes that no route matches; empty means all instances.
    public var split: [Destination] = []

    /// Routes that are tried in order; the first that matches applies.
    public var routes: [Route] = []

    /// The timeout of a request including its retries, in milliseconds; nil means none.
    public var timeoutMs: Int?

    /// Nil means that requests are not retried.
    public var retries: Retries?

    /// Nil means that failing instances are not ejected.
    public var outlierEjection: OutlierEjection?

    /// Nil means plain text.
    public var mtls: MutualTLS?

    /// Creates the policy of a service that has none.
    public init() {}

    /// Decodes a policy, in which every field is optional.
    public init(from decoder: any Decoder) throws {
        let fields = try decoder.container(keyedBy: CodingKeys.self)
        dns = try fields.decodeIfPresent(Bool.self, forKey: .dns) ?? false
        self.protocol =
            try fields.decodeIfPresent(ApplicationProtocol.self, forKey: .protocol) ?? .http
        split = try fields.decodeIfPresent([Destination].self, forKey: .split) ?? []
        routes = try fields.decodeIfPresent([Route].self, forKey: .routes) ?? []
        timeoutMs = try fields.decodeIfPresent(Int.self, forKey: .timeoutMs)
        retries = try fields.decodeIfPresent(Retries.self, forKey: .retries)
        outlierEjection = try fields.decodeIfPresent(OutlierEjection.self, forKey: .outlierEjection)
        mtls = try fields.decodeIfPresent(MutualTLS.self, forKey: .mtls)
    }
}
