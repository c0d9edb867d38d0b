/// Why a call failed, whether it may be repeated, and whether it may have taken effect.
///
/// A call whose task is cancelled throws `CancellationError` instead. A write that is cancelled
/// may still be applied.
public struct MartletError: Error, Sendable {
    /// The kind of failure.
    public var code: Code

    /// What failed and why, for people to read.
    public var message: String

    /// Whether the failure is transient, so that the same call may succeed later.
    ///
    /// See ``isSafeToRetry`` before repeating a write.
    public var isRetryable: Bool

    /// Whether the call was a write that may or may not have been applied.
    public var isOutcomeUnknown: Bool

    /// Whether the call may be repeated without the risk of applying a write twice.
    public var isSafeToRetry: Bool { isRetryable && !isOutcomeUnknown }

    /// Whether the request left the client; retrying one that did not costs no retry budget.
    public var wasSent = true

    /// The gRPC status code, Kafka error code or HTTP status, if the server sent one.
    public var serverCode: Int?

    /// The error that led to this one.
    public var cause: (any Error)?

    /// Creates an error.
    ///
    /// - Parameters:
    ///   - code: The kind of failure.
    ///   - message: What failed and why.
    ///   - isRetryable: Whether the failure is transient.
    ///   - isOutcomeUnknown: Whether the call was a write that may have been applied.
    ///   - serverCode: The gRPC status code, Kafka error code or HTTP status.
    ///   - cause: The error that led to this one.
    public init(
        _ code: Code,
        _ message: String,
        isRetryable: Bool = false,
        isOutcomeUnknown: Bool = false,
        serverCode: Int? = nil,
        cause: (any Error)? = nil
    ) {
        self.code = code
        self.message = message
        self.isRetryable = isRetryable
        self.isOutcomeUnknown = isOutcomeUnknown
        self.serverCode = serverCode
        self.cause = cause
    }

    /// A kind of failure; later releases may add more.
    public struct Code: Sendable, Hashable, CustomStringConvertible {
        /// The name of the code, which is also the value of the `error.type` metric dimension.
        public let description: String

        package init(_ name: String) { description = name }

        /// The client's configuration is incomplete or contradictory.
        public static let invalidConfiguration = Code("invalid_configuration")

        /// The client or the server rejected an argument.
        public static let invalidArgument = Code("invalid_argument")

        /// No node could be reached, or the cluster has no leader.
        public static let unavailable = Code("unavailable")

        /// No response arrived in time.
        public static let timedOut = Code("timed_out")

        /// The connection ended before the response.
        public static let connectionLost = Code("connection_lost")

        /// The credentials are missing or were rejected, or the TLS handshake failed.
        public static let unauthenticated = Code("unauthenticated")

        /// The user may not make this request.
        public static let permissionDenied = Code("permission_denied")

        /// The request names something that does not exist.
        public static let notFound = Code("not_found")

        /// The request would create something that already exists.
        public static let alreadyExists = Code("already_exists")

        /// A quota, a rate limit or one of the client's own limits was reached.
        public static let resourceExhausted = Code("resource_exhausted")

        /// A value could not be encoded or decoded.
        public static let codec = Code("codec")

        /// The server's response is malformed.
        public static let invalidResponse = Code("invalid_response")

        /// The server rejected the request for another reason; see ``MartletError/serverCode``.
        public static let rejected = Code("rejected")

        /// The client has shut down.
        public static let closed = Code("closed")
    }
}

extension MartletError: CustomStringConvertible {
    /// The message, with a warning if the outcome is unknown.
    public var description: String {
        message + (isOutcomeUnknown ? " (the write may or may not have been applied)" : "")
    }
}
