import MartletCoordination

public func greeting(from client: CoordinationClient) async throws -> String? {
    try await client.get(Key<String>("greeting"))?.value
}
