internal import Dispatch
internal import MartletClientCore
internal import MartletModel
internal import Synchronization

/// Lets a query's thread, whose SQLite callbacks must block, have the caller's task do its I/O.
///
/// The thread waits for each reply, so at most one message is under way.
final class QueryChannel: Sendable {
    enum Message: Sendable {
        case topicNames(Reply<[String]>)
        case offsets(OffsetQuery, topic: String, Reply<[Int32: Int64]>)
        case fetch(TopicPartition, offset: Int64, bytesMax: Int, Reply<RecordPage?>)
        case range(RangeRequest, keyspace: String?, Reply<RangeResponse>)
        case decoder(schemaID: Int32, Reply<SchemaDecoder?>)

        /// The reply says whether more rows are wanted.
        case rows(QueryRows, Reply<Bool>)
        case finished(Result<QueryStatistics, any Error>)
    }

    final class Reply<Value: Sendable>: Sendable {
        private let result = Mutex<Result<Value, any Error>>(.failure(CancellationError()))
        private let isReady = DispatchSemaphore(value: 0)

        /// Wakes the thread with the result of `body`.
        func complete(with body: () async throws -> Value) async {
            do {
                try Task.checkCancellation()
                let value = try await body()
                result.withLock { $0 = .success(value) }
            } catch {
                result.withLock { $0 = .failure(error) }
            }
            isReady.signal()
        }

        fileprivate func wait() throws -> Value {
            isReady.wait()
            return try result.withLock { $0 }.get()
        }
    }

    private enum State {
        case empty
        case posted(Message)
        case awaited(CheckedContinuation<Message, Never>)
    }

    private let state = Mutex(State.empty)
    private let isCancelled = Atomic(false)

    /// Posts a message, and blocks until its reply.
    func call<Value>(_ message: (Reply<Value>) -> Message) throws -> Value {
        let reply = Reply<Value>()
        post(message(reply))
        return try reply.wait()
    }

    func post(_ message: Message) {
        state.withLock { state in
            guard case .awaited(let receiver) = state else { return state = .posted(message) }
            state = .empty
            receiver.resume(returning: message)
        }
    }

    /// Waits for the next message, even in a cancelled task, because the thread must not be left waiting.
    func next() async -> Message {
        await withCheckedContinuation { receiver in
            state.withLock { state in
                guard case .posted(let message) = state else { return state = .awaited(receiver) }
                state = .empty
                receiver.resume(returning: message)
            }
        }
    }

    func cancel() { isCancelled.store(true, ordering: .relaxed) }

    func checkCancellation() throws {
        if isCancelled.load(ordering: .relaxed) { throw CancellationError() }
    }
}
