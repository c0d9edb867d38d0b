internal import CoreMetrics
internal import Logging
internal import MartletClientCore
internal import MartletEtcdWire
internal import MartletModel

/// A watch that moves to another node when its own fails, freezes or loses its leader.
///
/// It has no task of its own: all work happens in `next`.
struct WatchFeed {
    enum Update {
        case connected

        /// The watch has lost its node, and `next` will try to resume it.
        case disconnected

        /// The events of one or more whole revisions.
        case events([Event])

        /// The watch cannot continue, because the history before this revision is compacted.
        case compacted(Int64)
    }

    /// The number of consecutive failures after which a warning is logged.
    private static let failuresBeforeWarning = 5

    private let channel: CoordinationChannel
    private var watch: EtcdWatch
    private var route: ConnectionPool.Route?
    private var failures = 0
    private var mayLogInAgain = true

    /// Creates a feed that drops the events up to and including `revision`.
    init(_ channel: CoordinationChannel, _ request: WatchCreateRequest, after revision: Int64 = 0) {
        self.channel = channel
        watch = EtcdWatch(request, after: revision, idleInterval: NodeConnection.silenceMax)
    }

    /// Waits for the next update; throws on cancellation and on errors that resuming cannot cure.
    mutating func next() async throws -> Update {
        try Task.checkCancellation()
        do {
            if route == nil, failures > 0 { try await channel.pause(afterFailures: failures) }
            let current: ConnectionPool.Route
            if let route { current = route } else { current = try await channel.pool.route() }
            route = current
            return try await receive(on: current)
        } catch {
            let used = route
            route = nil
            watch.disconnect()
            try Task.checkCancellation()
            try recover(from: error, on: used)
            return .disconnected
        }
    }

    /// Waits for the next events, and throws if they are compacted.
    mutating func nextEvents() async throws -> [Event] {
        while true {
            switch try await next() {
            case .connected, .disconnected: continue
            case .events(let events): return events
            case .compacted(let oldest): throw MartletError.compacted(before: oldest)
            }
        }
    }

    private mutating func receive(on route: ConnectionPool.Route) async throws -> Update {
        let connection = route.connection
        var options = CallOptions(credential: route.credential)
        options.requiresLeader = true
        while true {
            switch try await watch.next(on: connection.client, options: options) {
            case .created:
                connection.noteResponse()
                failures = 0
                mayLogInAgain = true
                return .connected
            case .events(let events):
                connection.noteResponse()
                return .events(events)
            case .compacted(let oldest): return .compacted(oldest)
            case .idle:
                var probe = CallOptions(credential: route.credential)
                probe.timeout = channel.timeouts.connect
                try await connection.probe(probe)
                if connection.hasReliableProgress { watch.requestProgress() }
            }
        }
    }

    /// Prepares another attempt, or throws if the error is permanent.
    private mutating func recover(from error: any Error, on used: ConnectionPool.Route?) throws {
        var failure = error
        if let error = error as? ClientError, let used {
            channel.pool.report(error, on: used.connection)
            // etcd 3.5 reports a watch with an expired token as a missing permission.
            if error.isStaleCredential || error.reason == .permissionDenied, mayLogInAgain,
                channel.pool.discardCredential(of: used)
            {
                mayLogInAgain = false
                return
            }
            failure = MartletError(etcd: error, isWrite: false)
        }
        guard (failure as? MartletError)?.isRetryable == true else { throw failure }
        failures += 1
        channel.telemetry.counter("watch.interruptions").increment()
        channel.logger.log(
            level: failures == Self.failuresBeforeWarning ? .warning : .debug,
            "a watch was interrupted and will resume",
            metadata: ["revision": "\(watch.revision)", "error": "\(failure)"]
        )
    }
}
