internal import CoreMetrics
internal import Logging
internal import MartletClientCore
internal import MartletEtcdWire
internal import MartletModel
internal import MartletResilience

/// Grants, renews and revokes leases.
///
/// Background renewals bypass the resilience policy, so that other calls cannot use up their retry
/// budget or their place in a queue.
struct LeaseKeeper: Sendable {
    /// The longest time to live that etcd grants.
    private static let secondsMax: Int64 = 9_000_000_000

    let channel: CoordinationChannel

    /// Grants a lease whose ID the client chooses, which makes it safe to repeat the request.
    func grant(timeToLive: Duration) async throws -> Lease {
        guard timeToLive > .zero, timeToLive <= .seconds(Self.secondsMax) else {
            let message = "a lease's time to live must be between 1 and \(Self.secondsMax) seconds"
            throw MartletError(.invalidArgument, message)
        }
        let id = LeaseID(rawValue: Int64.random(in: 1 ... .max))
        let request = LeaseGrantRequest(ttl: timeToLive.secondsRoundedUp, id: id.rawValue)
        do {
            let reply: CoordinationChannel.Reply<LeaseGrantResponse> = try await channel.timedCall(
                "lease_grant",
                .leaseGrant,
                request,
                .idempotentWrite
            )
            return Self.lease(id, seconds: reply.response.ttl, renewedAt: reply.sentAt)
        } catch {
            guard (error as? MartletError)?.code == .alreadyExists else { throw error }
        }
        return try await renew(id)
    }

    func renew(_ id: LeaseID) async throws -> Lease {
        let reply: CoordinationChannel.Reply<LeaseKeepAliveResponse> = try await channel.timedCall(
            "lease_renew",
            .leaseKeepAlive,
            LeaseKeepAliveRequest(id: id.rawValue),
            .idempotentWrite
        )
        guard reply.response.ttl > 0 else {
            throw MartletError(.leaseLost, "lease \(id) has expired or was revoked")
        }
        return Self.lease(id, seconds: reply.response.ttl, renewedAt: reply.sentAt)
    }

    func revoke(_ id: LeaseID) async throws {
        do {
            let _: LeaseRevokeResponse = try await channel.call(
                "lease_revoke",
                .leaseRevoke,
                LeaseRevokeRequest(id: id.rawValue),
                .idempotentWrite
            )
        } catch {
            let cause = (error as? MartletError)?.cause as? ClientError
            guard cause?.reason == .leaseNotFound else { throw error }
        }
    }

    /// Runs `body` while a new lease is alive, and revokes the lease afterwards.
    func withLease<Result: Sendable>(
        timeToLive: Duration,
        _ body: @escaping @Sendable (Lease) async throws -> Result
    ) async throws -> Result {
        try await channel.pool.holdingOpen {
            let lease = try await grant(timeToLive: timeToLive)
            do {
                let result = try await supervise(
                    by: [{ try await keepAlive(lease) }, { try await enforceExpiry(of: lease) }]
                ) {
                    try await body(lease)
                }
                // A process that was paused may finish its body before the timer fires.
                guard lease.isValid else { throw lease.lose("it was not renewed in time") }
                await release(lease)
                return result
            } catch {
                if (error as? MartletError)?.code == .leaseLost, !lease.isValid {
                    channel.telemetry.counter("leases.lost").increment()
                    channel.logger.warning("a lease was lost", metadata: ["error": "\(error)"])
                }
                await release(lease)
                throw error
            }
        }
    }

    /// Renews after a third of the time to live, which leaves time to time out on two nodes.
    private func keepAlive(_ lease: Lease) async throws {
        let timeToLive = lease.timeToLive
        let backoff = Backoff.exponential(
            initial: .milliseconds(20),
            maximum: min(timeToLive / 10, .seconds(1))
        )
        var options = CallOptions()
        options.requiresLeader = true
        options.timeout = min(timeToLive / 4, channel.timeouts.request)
        var failures = 0
        while true {
            if failures == 0 {
                try await channel.clock.sleep(for: lease.untilRenewal)
            } else {
                try await channel.pause(afterFailures: failures, backoff)
            }
            // A lost lease is always due, and would be renewed without pause until the body ends.
            guard lease.isValid else { return }
            let reply: CoordinationChannel.Reply<LeaseKeepAliveResponse>
            do {
                let request = LeaseKeepAliveRequest(id: lease.id.rawValue)
                reply = try await channel.attempt(.leaseKeepAlive, request, options, isWrite: false)
            } catch {
                failures += 1
                channel.logger.debug("cannot renew a lease", metadata: ["error": "\(error)"])
                continue
            }
            guard reply.response.ttl > 0 else { throw lease.lose("it has expired or was revoked") }
            lease.extend(from: reply.sentAt)
            failures = 0
        }
    }

    private func enforceExpiry(of lease: Lease) async throws {
        while case let remaining = lease.remaining, remaining > .zero {
            try await channel.clock.sleep(for: remaining)
        }
        throw lease.lose("it was not renewed in time")
    }

    /// Revokes the lease if that is possible soon; otherwise it expires by itself.
    ///
    /// No later call uses this lease, so a revocation that arrives late cannot release a retry's lock.
    private func release(_ lease: Lease) async {
        lease.invalidate()
        let deadline = Deadline(min(lease.timeToLive, channel.timeouts.request))
        // A task of its own is not cancelled with this one, whose lock must be released all the same.
        await Task {
            do {
                try await Deadline.ignoringInherited {
                    try await deadline.run(name: "lease_revoke") { _ in try await revoke(lease.id) }
                }
            } catch {
                channel.logger.debug("cannot revoke a lease", metadata: ["error": "\(error)"])
            }
        }.value
    }

    private static func lease(
        _ id: LeaseID,
        seconds: Int64,
        renewedAt time: ContinuousClock.Instant
    ) -> Lease {
        Lease(id: id, timeToLive: .seconds(min(max(seconds, 1), secondsMax)), renewedAt: time)
    }
}
