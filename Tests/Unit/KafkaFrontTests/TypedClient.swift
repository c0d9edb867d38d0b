import MartletClientCore
import MartletController
import MartletKafkaFront
import MartletKafkaWire
import MartletNodeRuntime
import MartletOperations
import Synchronization

/// A feature's scope on a broker.
struct TypedClient {
    /// Every result that one request has got.
    final class Outcome<Response: KafkaMessage>: Sendable {
        fileprivate let results = Mutex<[Result<Response, KafkaClientError>]>([])

        var all: [Result<Response, KafkaClientError>] { results.withLock { $0 } }
        var response: Response? { try? all.first?.get() }
    }

    let broker: Broker
    let scope: BrokerScope

    init(_ broker: Broker, as identity: Identity = .anonymous, timeoutMilliseconds: Int32 = 10_000)
    {
        self.broker = broker
        let caller = InternalCaller(identity: identity, host: "192.0.2.1")
        scope = BrokerScope(caller: caller, timeoutMilliseconds: timeoutMilliseconds)
    }

    func send<Response: KafkaMessage>(
        _ message: some KafkaMessage,
        for _: Response.Type,
        at target: Int32? = nil,
        version: Int16? = nil
    ) -> Outcome<Response> {
        let outcome = Outcome<Response>()
        let request = BrokerRequest(message, at: target, versionLimit: version, in: scope) {
            (result: Result<Response, KafkaClientError>) in
            outcome.results.withLock { $0.append(result) }
        }
        broker.front.submit(request)
        broker.node.settle()
        return outcome
    }
}
