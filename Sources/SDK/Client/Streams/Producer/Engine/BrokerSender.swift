internal import MartletClientCore
internal import MartletKafkaWire
internal import NIOCore
internal import Synchronization

/// Compresses and writes a producer's requests to one broker, in order and without waiting for responses.
///
/// Its queue is bounded by the producer's limit on requests in flight.
final class BrokerSender: Sendable {
    typealias Completion = @Sendable (ProduceCall, Result<ProduceResponse, MartletError>) -> Void

    private let core: KafkaClient
    private let node: Int32
    private let transactionalID: String?
    private let isShared: Bool
    private let completion: Completion
    private let calls = AsyncStream.makeStream(of: ProduceCall.self)

    /// The sender's own connection, which it has unless `isShared`.
    private let connection = Mutex<BrokerConnection?>(nil)

    init(
        _ core: KafkaClient,
        node: Int32,
        transactionalID: String?,
        isShared: Bool,
        completion: @escaping Completion
    ) {
        self.core = core
        self.node = node
        self.transactionalID = transactionalID
        self.isShared = isShared
        self.completion = completion
    }

    func submit(_ call: ProduceCall) { calls.continuation.yield(call) }

    /// Fails the requests in flight.
    func disconnect() async { await connection.withLock { $0 }?.close() }

    /// Sends requests until the task is cancelled.
    func run() async {
        var failure: (error: MartletError, time: NIODeadline)?
        for await call in calls.stream where !Task.isCancelled {
            // Requests that waited behind a failed connection attempt do not each make another.
            if let failure, call.createdAt < failure.time {
                completion(call, .failure(failure.error))
                continue
            }
            do throws(KafkaClientError) {
                try await send(call)
            } catch {
                var unsent = MartletError(kafka: error)
                unsent.isOutcomeUnknown = false
                unsent.wasSent = false
                failure = (unsent, .now())
                completion(call, .failure(unsent))
            }
        }
        await disconnect()
    }

    private func send(_ call: ProduceCall) async throws(KafkaClientError) {
        let connection = try await connect()
        let timeout = core.timeoutMilliseconds
        let version = try connection.version(of: .produce, atMost: call.versionMax)
        let request = try call.request(
            transactionalID: transactionalID,
            timeoutMilliseconds: timeout
        )
        try await connection.renewLoginIfDue()
        connection.post(request, version, heldFor: timeout) {
            [completion] (result: Result<ProduceResponse, KafkaClientError>) in
            completion(call, result.mapError { MartletError(kafka: $0) })
        }
    }

    private func connect() async throws(KafkaClientError) -> BrokerConnection {
        guard !isShared else { return try await core.connection(toNode: node) }
        let previous = connection.withLock { $0 }
        if let previous, previous.isOpen { return previous }
        let opened = try await core.reopen(previous, toNode: node)
        connection.withLock { $0 = opened }
        return opened
    }
}
