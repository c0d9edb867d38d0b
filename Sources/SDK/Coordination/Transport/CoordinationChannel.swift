internal import Logging
internal import MartletClientCore
internal import MartletEtcdWire
internal import MartletResilience
internal import Synchronization

/// Sends unary calls through the resilience policy and the connection pool.
final class CoordinationChannel: Sendable {
    /// What a call does, which decides when it may be repeated.
    enum Effect: Sendable {
        case read

        /// A read that a node may serve without a leader.
        case localRead
        case write

        /// A write that does no harm if it is applied twice.
        case idempotentWrite

        var isWrite: Bool { self == .write || self == .idempotentWrite }
    }

    struct Reply<Response: Sendable>: Sendable {
        let response: Response

        /// A time before the server received the request.
        let sentAt: ContinuousClock.Instant
    }

    private static let spanAttributes = ["db.system.name": "etcd"]

    let pool: ConnectionPool
    let telemetry: ClientTelemetry
    let logger: Logger
    let timeouts: ClientConfiguration.Timeouts

    /// Always the real time, on which leases depend, even if the resilience policy has a test clock.
    let clock = ResilienceClock(ContinuousClock())

    private let resilience: Resilience
    private let gate: LeaderlessGate

    init(_ configuration: ClientConfiguration, _ target: ConnectionPool.Target) {
        telemetry = ClientTelemetry(api: "coordination", configuration)
        pool = ConnectionPool(target, configuration, telemetry)
        logger = configuration.logger
        timeouts = configuration.timeouts
        resilience = configuration.makeResilience(api: "coordination")
        gate = LeaderlessGate(clock: clock)
    }

    /// Makes a call with retries, a span and metrics; `name` is a metric dimension.
    func call<Request: WireMessage, Response: WireMessage>(
        _ name: String,
        _ method: EtcdMethod,
        _ request: Request,
        _ effect: Effect
    ) async throws -> Response {
        let reply: Reply<Response> = try await timedCall(name, method, request, effect)
        return reply.response
    }

    func timedCall<Request: WireMessage, Response: WireMessage>(
        _ name: String,
        _ method: EtcdMethod,
        _ request: Request,
        _ effect: Effect
    ) async throws -> Reply<Response> {
        try await telemetry.measure(name, attributes: Self.spanAttributes) {
            let unanswered = UnansweredAttempt()
            let idempotency: Idempotency = effect == .write ? .nonIdempotent : .idempotent
            do {
                return try await resilience.run(idempotency, name: name) { _ in
                    try await self.attempt(method, request, effect, after: unanswered)
                }
            } catch {
                try Task.checkCancellation()
                guard var failure = MartletError.wrapping(error) as? MartletError else {
                    throw error
                }
                if !effect.isWrite { failure.isOutcomeUnknown = false }
                throw failure
            }
        }
    }

    /// Sends a request once, and a second time only if the server has rejected an expired credential.
    func attempt<Response: WireMessage>(
        _ method: EtcdMethod,
        _ request: some WireMessage,
        _ options: CallOptions,
        isWrite: Bool,
        onSend: (NodeConnection) -> Void = { _ in }
    ) async throws -> Reply<Response> {
        var options = options
        var mayLogInAgain = true
        while true {
            let route = try await beforeSending { try await pool.route() }
            options.credential = route.credential
            onSend(route.connection)
            let sentAt = ContinuousClock.now
            do throws(ClientError) {
                let response: Response = try await route.connection.call(method, request, options)
                if options.requiresLeader { gate.open() }
                return Reply(response: response, sentAt: sentAt)
            } catch {
                pool.report(error, on: route.connection)
                if error.reason == .noLeader { gate.close() }
                guard error.isStaleCredential, mayLogInAgain, pool.discardCredential(of: route)
                else { throw MartletError(etcd: error, isWrite: isWrite) }
                mayLogInAgain = false
            }
        }
    }

    func pause(afterFailures count: Int, _ backoff: Backoff = .standard) async throws {
        try await clock.sleep(for: backoff.delay(beforeRetry: count, using: RandomSource()))
    }

    private func attempt<Response: WireMessage>(
        _ method: EtcdMethod,
        _ request: some WireMessage,
        _ effect: Effect,
        after unanswered: UnansweredAttempt
    ) async throws -> Reply<Response> {
        if let slow = unanswered.connection.withLock({ $0 }) {
            pool.avoid(slow, reason: "an attempt got no response in time")
        }
        var options = CallOptions()
        options.requiresLeader = effect != .localRead
        if options.requiresLeader { try await beforeSending { try await gate.pass() } }
        options.timeout = min(timeouts.request, Deadline.remaining ?? timeouts.request)
        options.headers = telemetry.traceHeaders()
        do {
            return try await attempt(method, request, options, isWrite: effect.isWrite) { used in
                unanswered.connection.withLock { $0 = used }
            }
        } catch {
            if !Task.isCancelled { unanswered.connection.withLock { $0 = nil } }
            throw error
        }
    }

    /// Turns cancellation into an error that tells the resilience policy that nothing was sent.
    private func beforeSending<Value>(_ step: () async throws -> Value) async throws -> Value {
        do {
            try Task.checkCancellation()
            return try await step()
        } catch {
            guard error is CancellationError else { throw error }
            var failure = MartletError(
                .unavailable,
                "the request was still waiting for a connection or a leader",
                isRetryable: true
            )
            failure.wasSent = false
            throw failure
        }
    }
}

/// The connection of a call's attempt that is in flight or was cancelled, which the next attempt avoids.
private final class UnansweredAttempt: Sendable {
    let connection = Mutex<NodeConnection?>(nil)
}
