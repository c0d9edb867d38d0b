internal import CoreMetrics
internal import Logging
internal import MartletResilience
public import MartletServiceModel
internal import Synchronization

/// An instance that ``DiscoveryClient/withRegistration(of:in:timeToLive:_:)`` keeps registered.
public final class ServiceRegistration: Sendable {
    private struct State {
        var listed: ServiceInstance

        /// Whether this process has asked to drain, which no response may undo.
        var isDrainRequested = false
    }

    /// A failover takes an attempt or two.
    private static let failuresBeforeWarning = 3

    private let service: String
    private let timeToLive: Duration
    private let client: ServicesClient
    private let endpoint: InstanceEndpoint
    private let state: Mutex<State>

    init(
        _ instance: ServiceInstance,
        in service: String,
        timeToLive: Duration,
        _ discovery: DiscoveryClient
    ) throws {
        let session = String(UInt64.random(in: 0 ... .max), radix: 16)
        endpoint = try InstanceEndpoint(service: service, id: instance.id, session: session)
        self.service = service
        self.timeToLive = timeToLive
        client = discovery.client
        state = Mutex(State(listed: instance))
    }

    /// The instance as of the last heartbeat, which shows if an operator has drained it.
    public var instance: ServiceInstance {
        state.withLock { state in
            var instance = state.listed
            instance.draining = instance.draining || state.isDrainRequested
            return instance
        }
    }

    /// Stops new traffic to the instance for the rest of the registration, as before a shutdown.
    ///
    /// - Throws: ``MartletError`` if the request fails; the heartbeats then keep trying.
    public func drain() async throws {
        state.withLock { $0.isDrainRequested = true }
        do {
            try await client.send(endpoint.update(InstanceChange(draining: true, weight: nil)))
        } catch {
            guard (error as? MartletError)?.code == .notFound else { throw error }
        }
    }

    /// Brings ``instance`` up to date by an extra heartbeat, if a node responds within a second.
    package func refresh() async {
        _ = try? await sendOnce(endpoint.heartbeat, within: .seconds(1))
    }

    func run<Result: Sendable>(
        _ body: @escaping @Sendable (ServiceRegistration) async throws -> Result
    ) async throws -> Result {
        let request = try endpoint.register(instance, timeToLive: timeToLive)
        let listed: ServiceInstance = try await client.call(request)
        state.withLock { $0.listed = listed }
        do {
            let result = try await supervise(by: [{ try await self.keepAlive() }]) {
                try await body(self)
            }
            await deregister()
            return result
        } catch {
            await deregister()
            throw error
        }
    }

    /// Renews after a third of the time to live, which leaves time to try other nodes.
    private func keepAlive() async throws {
        let backoff = Backoff.exponential(
            initial: .milliseconds(20),
            maximum: min(timeToLive / 5, .seconds(2))
        )
        var failures = 0
        while true {
            let delay =
                failures == 0
                ? timeToLive / 3 : backoff.delay(beforeRetry: failures, using: RandomSource())
            try await Task.sleep(for: delay)
            var isRegistering = false
            do {
                isRegistering = try await !renew()
                if isRegistering { try await registerAgain() }
                failures = 0
            } catch {
                try Task.checkCancellation()
                let code = (error as? MartletError)?.code
                // A registration conflicts with a limit or a quota, which may be raised.
                guard code != .closed, code != .conflict || isRegistering else { throw error }
                failures += 1
                if failures == Self.failuresBeforeWarning {
                    log(.warning, "cannot renew a service instance; retrying", error)
                }
            }
        }
    }

    /// Returns false if the instance has expired.
    private func renew() async throws -> Bool {
        do {
            let listed = try await sendOnce(endpoint.heartbeat)
            // A failure is repeated after the next heartbeat.
            if instance.draining, !listed.draining {
                _ = try? await sendOnce(
                    endpoint.update(InstanceChange(draining: true, weight: nil))
                )
            }
            return true
        } catch {
            guard (error as? MartletError)?.code == .notFound else { throw error }
            return false
        }
    }

    private func registerAgain() async throws {
        try await sendOnce(endpoint.register(instance, timeToLive: timeToLive))
        client.telemetry.counter("registrations.lost").increment()
        log(.warning, "a service instance was no longer listed, and was registered again")
    }

    /// Bypasses the resilience policy, so that other calls cannot use up its retries or delay it.
    @discardableResult
    private func sendOnce(
        _ request: ServiceRequest,
        within limit: Duration? = nil
    ) async throws -> ServiceInstance {
        let deadline = Deadline(limit ?? max(timeToLive / 4, .seconds(1)))
        let listed: ServiceInstance = try await Deadline.ignoringInherited {
            try await deadline.run(name: request.name) { [client] _ in
                try await client.attempt(request).decode()
            }
        }
        state.withLock { $0.listed = listed }
        return listed
    }

    /// Deregisters if that is possible soon; otherwise the instance expires by itself.
    private func deregister() async {
        let deadline = Deadline(min(timeToLive, .seconds(5)))
        // A task of its own is not cancelled with this one.
        await Task {
            do {
                _ = try await Deadline.ignoringInherited {
                    try await deadline.run(name: "discovery.deregister") { _ in
                        try await self.client.send(self.endpoint.deregister)
                    }
                }
            } catch {
                log(.debug, "cannot deregister a service instance", error)
            }
        }.value
    }

    private func log(_ level: Logger.Level, _ message: Logger.Message, _ error: (any Error)? = nil)
    {
        var metadata: Logger.Metadata = ["service": "\(service)", "instance": "\(instance.id)"]
        if let error { metadata["error"] = "\(error)" }
        client.logger.log(level: level, message, metadata: metadata)
    }
}
