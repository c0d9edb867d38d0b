public import MartletClientCore
public import MartletKafkaWire
internal import Synchronization

/// One caller's series of requests, which each broker starts and answers in order.
public final class BrokerScope: Sendable {
    public let caller: InternalCaller

    /// The timeout of each request, not counting delays that a quota has announced.
    public let timeoutMilliseconds: Int32
    private let ended = Atomic(false)

    public init(caller: InternalCaller, timeoutMilliseconds: Int32) {
        self.caller = caller
        self.timeoutMilliseconds = timeoutMilliseconds
    }

    public var hasEnded: Bool { ended.load(ordering: .relaxed) }

    func end() { ended.store(true, ordering: .relaxed) }
}

/// A typed request on its way from a feature to a broker's handlers.
public struct BrokerRequest: Sendable {
    public let message: any KafkaMessage
    public let responseType: any KafkaMessage.Type

    /// The broker's ID, or nil for this node.
    public let broker: Int32?
    public let versionLimit: Int16?
    public let scope: BrokerScope

    /// Called once, on the home shard; it must not call the front.
    public let completion: @Sendable (Result<any KafkaMessage, KafkaClientError>) -> Void

    public init<Response: KafkaMessage>(
        _ message: some KafkaMessage,
        at broker: Int32?,
        versionLimit: Int16? = nil,
        in scope: BrokerScope,
        completion: @escaping @Sendable (Result<Response, KafkaClientError>) -> Void
    ) {
        self.message = message
        responseType = Response.self
        self.broker = broker
        self.versionLimit = versionLimit
        self.scope = scope
        self.completion = { result in
            completion(
                result.flatMap {
                    if let response = $0 as? Response { return .success(response) }
                    return .failure(.invalidResponse("expected a \(Response.api.name) response"))
                }
            )
        }
    }
}
