internal import MartletClientCore

/// A connection to the etcd port that moves to the next endpoint when its node fails.
actor EtcdLink {
    private let endpoints: [Endpoint]
    private let keyspace: String?
    private let access: ClientAccess
    private var first: Int

    /// Shared by all callers, so that a failure causes one reconnect and one login.
    private var connection: Task<EtcdClient, any Error>?

    /// Links with consecutive numbers start at consecutive endpoints.
    init(_ target: WorkloadTarget.Etcd, number: Int) {
        endpoints = target.endpoints
        keyspace = target.keyspace
        access = target.access
        first = number % target.preferredCount
    }

    /// Runs `body` once with the current connection, which is opened if there is none.
    nonisolated func withClient<Value>(
        _ body: (EtcdClient) async throws -> Value
    ) async throws -> Value {
        let used = await current()
        let client: EtcdClient
        do {
            client = try await used.value
        } catch {
            await discard(used)
            throw error
        }
        do {
            return try await body(client)
        } catch let error as ClientError {
            guard case .refused(let code, let message) = error else {
                await discard(used)
                throw error
            }
            // Unauthenticated: a password's token has expired, and a new connection logs in again.
            guard code == 16, access.user != nil else { throw error }
            await discard(used)
            throw ClientError.unreachable(message)
        }
    }

    func close() async {
        let open = connection
        connection = nil
        try? await open?.value.close()
    }

    private func current() -> Task<EtcdClient, any Error> {
        if let connection { return connection }
        let ordered = Array(endpoints[first...] + endpoints[..<first])
        let opening = Task<EtcdClient, any Error> { [keyspace, access] in
            try await EtcdClient.connect(to: ordered, keyspace: keyspace, access)
        }
        connection = opening
        return opening
    }

    private func discard(_ used: Task<EtcdClient, any Error>) {
        guard connection == used else { return }
        connection = nil
        first = (first + 1) % endpoints.count
        // Closing TLS waits for the node, which may be silent.
        Task { try? await used.value.close() }
    }
}
