internal import Logging
package import MartletClientCore
package import MartletEtcdWire
package import MartletModel
internal import MartletResilience

// Wire-level access for the package's own programs, which report `ClientError`s.
extension CoordinationClient {
    /// Creates a client that does not log and starts at the endpoint with the index `first`.
    package convenience init(
        endpoints: [Endpoint],
        first: Int,
        keyspace: String?,
        access: ClientAccess
    ) {
        var configuration = ClientConfiguration(endpoints: [])
        configuration.logger.logLevel = .critical
        configuration.timeouts.connect = .seconds(access.timeoutSeconds)
        configuration.timeouts.request = max(
            configuration.timeouts.request,
            configuration.timeouts.connect
        )
        self.init(
            configuration,
            ConnectionPool.Target(
                endpoints: endpoints,
                first: first,
                keyspace: keyspace,
                access: .fixed(access)
            )
        )
    }

    /// Connects and logs in, unless that has been done.
    package func connect() async throws {
        _ = try await Self.unwrappingErrors { try await channel.pool.route() }
    }

    /// Sends a request once; after a failure, the next one may go to another endpoint.
    package func attempt<Response: WireMessage>(
        _ method: EtcdMethod,
        _ request: some WireMessage
    ) async throws -> Response {
        try await Self.unwrappingErrors {
            try await channel.attempt(method, request, CallOptions(), isWrite: true).response
        }
    }

    /// Reads with retries and failover; unlike the other calls here, it throws `MartletError`.
    package func range(_ request: RangeRequest) async throws -> RangeResponse {
        try await channel.range(request)
    }

    /// Delivers events until the task is cancelled, and skips those that are compacted.
    package func follow(
        _ request: WatchCreateRequest,
        onDisconnect: () -> Void,
        _ receive: ([Event]) -> Void
    ) async throws {
        var request = request
        var feed = WatchFeed(channel, request)
        while true {
            switch try await feed.next() {
            case .connected: continue
            case .disconnected: onDisconnect()
            case .events(let events): receive(events)
            case .compacted(let oldest):
                request.startRevision = oldest
                feed = WatchFeed(channel, request)
            }
        }
    }

    private static func unwrappingErrors<Value>(
        _ body: () async throws -> Value
    ) async throws -> Value {
        do {
            return try await body()
        } catch {
            throw (error as? MartletError)?.cause ?? error
        }
    }
}

extension MartletError {
    /// The error of the last etcd request behind this one.
    package var etcdError: ClientError? {
        cause as? ClientError
            ?? ((cause as? ResilienceError)?.underlying as? MartletError)?.etcdError
    }
}
