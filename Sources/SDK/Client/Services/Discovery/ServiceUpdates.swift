internal import MartletResilience
public import MartletServiceModel

/// A service's current state, followed by its latest state after each change.
///
/// It skips the states that a slow reader has missed, and never goes back to an older one. It keeps
/// trying while the cluster is unreachable, and throws `CancellationError` when its task is cancelled.
public struct ServiceUpdates: AsyncSequence, Sendable {
    /// How long a node that has been cut off from the others can keep a change from this client.
    private static let pollDuration = Duration.seconds(5)

    let client: ServicesClient
    let name: String

    /// Starts with the current state.
    ///
    /// - Returns: The iterator.
    public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(source: self) }

    /// Receives the states.
    public struct AsyncIterator: AsyncIteratorProtocol {
        let source: ServiceUpdates
        var version: String?

        /// Waits until the state differs from the one that was last returned.
        ///
        /// - Returns: The state; the sequence never ends by itself.
        /// - Throws: ``MartletError`` if access is denied or the client has shut down.
        public mutating func next() async throws -> ServiceDetails? {
            let (client, path) = (source.client, try DiscoveryClient.path(source.name))
            let request = ServiceRequest("discovery.poll", .get, path, query: ["after": version])
                .waiting(ServiceUpdates.pollDuration)
            while true {
                let details: ServiceDetails = try await Retry.whileRetryable {
                    try await client.call(request)
                }
                guard details.version != version else { continue }
                version = details.version
                return details
            }
        }
    }
}
