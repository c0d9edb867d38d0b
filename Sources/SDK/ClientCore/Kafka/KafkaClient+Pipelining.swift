public import MartletKafkaWire

extension KafkaClient {
    /// Sends requests to a broker in order without waiting in between, and returns their responses.
    ///
    /// They use the latest version up to `versionMax` that the broker supports.
    public func pipeline<Request: KafkaMessage, Response: KafkaMessage>(
        _ requests: [Request],
        at node: Int32,
        versionMax: Int16
    ) async throws(KafkaClientError) -> [Response] {
        let connection = try await connection(toNode: node)
        let version = try connection.version(of: Request.api, atMost: versionMax)
        let answers = requests.map { request in
            let (answer, continuation) = AsyncStream.makeStream(of: KafkaSession.Answer.self)
            connection.send(request, version) { continuation.yield($0) }
            return answer
        }
        var responses: [Response] = []
        for answer in answers {
            let frame = await answer.first { _ in true } ?? .failure(.connectionLost)
            responses.append(try BrokerConnection.response(in: frame.get(), version))
        }
        return responses
    }
}
