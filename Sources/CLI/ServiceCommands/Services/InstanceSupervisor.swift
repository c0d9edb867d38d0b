import MartletCLISupport
import MartletClient
import MartletServiceModel

#if canImport(Glibc)
import Glibc
#endif

/// Keeps an instance registered for `martlet service run`.
///
/// It reports on standard error, because standard output is the command's.
struct InstanceSupervisor: Sendable {
    private enum Event: Sendable {
        case signalled
        case exited(status: Int32)
        case failed(any Error)
    }

    private static let retryInterval = Duration.seconds(1)

    let service: String
    let instance: ServiceInstance
    let timeToLive: Duration
    let check: HealthCheck?
    let drainTime: Duration
    let forwardsHangup: Bool

    /// Runs `command`, which may be empty, and returns its exit status.
    ///
    /// If the instance cannot be registered for a lasting reason, it stops the command and throws.
    func run(
        _ command: [ByteArgument],
        connect: @escaping @Sendable () async throws -> ServicesClient
    ) async throws -> Int32 {
        let (events, continuation) = AsyncStream.makeStream(of: Event.self)
        let forwarded = ChildProcess.applicationSignals + (forwardsHangup ? [SIGHUP] : [])
        let stopping = [SIGINT, SIGTERM, SIGHUP].filter { !forwarded.contains($0) }
        // The traps come first, so that no signal ends this process and leaves the command running.
        let (signals, received) = AsyncStream.makeStream(of: Int32.self)
        var traps = [SignalTrap(stopping) { _ in continuation.yield(.signalled) }]
        for number in forwarded where !command.isEmpty {
            traps.append(SignalTrap([number]) { _ in received.yield(number) })
        }
        defer { withExtendedLifetime(traps) { received.finish() } }
        let child = command.isEmpty ? nil : try ChildProcess(command)
        if let child {
            Task { continuation.yield(.exited(status: await child.wait())) }
            Task { for await number in signals { child.send(number) } }
        }
        let registering = Task {
            do {
                try await keepRegistered(connect)
            } catch {
                if !Task.isCancelled { continuation.yield(.failed(error)) }
            }
        }
        var first: Event?
        for await event in events {
            first = event
            break
        }
        registering.cancel()
        await registering.value
        switch first {
        case .exited(let status): return status
        case .failed(let error):
            if let child { _ = await stop(child, after: .zero, events) }
            throw error
        case .signalled, nil:
            guard let child else { return 0 }
            return await stop(child, after: drainTime, events)
        }
    }

    /// Sends SIGTERM after the delay, or at once for each further signal, and waits for the exit.
    private func stop(
        _ child: ChildProcess,
        after delay: Duration,
        _ events: AsyncStream<Event>
    ) async -> Int32 {
        let timer = Task {
            try await Task.sleep(for: delay)
            child.send(SIGTERM)
        }
        defer { timer.cancel() }
        for await event in events {
            switch event {
            case .exited(let status): return status
            case .signalled: child.send(SIGTERM)
            case .failed: continue
            }
        }
        return 0
    }

    /// An outage of the cluster is no reason to stop the command, so it is waited out.
    private func keepRegistered(_ connect: () async throws -> ServicesClient) async throws {
        var instance = instance
        var isFailing = false
        while true {
            try await check?.waitUntilHealthy { Output.note("waiting for the health check: \($0)") }
            do {
                let client = try await connect()
                defer { client.shutdown() }
                instance = try await client.discovery.withRegistration(
                    of: instance,
                    in: service,
                    timeToLive: timeToLive,
                    holdWhileHealthy
                )
                isFailing = false
            } catch {
                guard (error as? MartletError)?.isRetryable == true else { throw error }
                if !isFailing { Output.warn("cannot register yet, and will keep trying: \(error)") }
                isFailing = true
                try await Task.sleep(for: Self.retryInterval)
            }
        }
    }

    /// Returns the instance with the drain state and weight that its next registration must keep.
    private func holdWhileHealthy(
        _ registration: ServiceRegistration
    ) async throws -> ServiceInstance {
        Output.note("registered instance \(instance.id) of \(service)")
        guard let check else { while true { try await Task.sleep(for: .seconds(3_600)) } }
        Output.warn(
            "deregistering, because the health check fails: \(try await check.waitUntilUnhealthy())"
        )
        // An operator drains an instance and then stops it, often between two heartbeats.
        await registration.refresh()
        return registration.instance
    }
}
