internal import MartletBytes
internal import MartletKafkaWire
internal import MartletSessions

/// Tells a client on another host why a cluster that requires no login does not serve it.
struct ProtectionHandler: RequestHandler {
    unowned let context: HandlerContext

    /// Denies the requested topics and lists no broker.
    ///
    /// Every client starts with Metadata, whose response has no error message. Clients log the names of the
    /// topics that fail, so a further topic has the message as its name.
    func refuse(_ request: MetadataRequest, _ call: Call) {
        var response = MetadataResponse()
        response.topics = (request.topics ?? []).map {
            .init(
                errorCode: .topicAuthorizationFailed,
                name: $0.name ?? .empty,
                topicID: $0.topicID
            )
        }
        let message = ByteSlice("martlet: " + ConnectionPolicy.refusal(on: "kafka"))
        response.topics.append(.init(errorCode: .topicAuthorizationFailed, name: message))
        reply(response, to: call)
    }
}
