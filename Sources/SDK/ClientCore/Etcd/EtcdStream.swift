internal import MartletBytes
internal import MartletEtcdWire
internal import MartletHTTP2Wire
internal import NIOCore

/// The responses of a streaming call, which is cancelled when this object is released.
final class EtcdStream {
    enum Item<Response> {
        case message(Response)

        /// Nothing has arrived for the idle interval.
        case idle

        /// The stream was cancelled because too many of its messages were waiting.
        case overflow
    }

    private let session: NIOLoopBound<ClientSession>
    private var answers: AsyncStream<ClientSession.Answer>.Iterator
    private var id: StreamID?

    init(_ session: NIOLoopBound<ClientSession>, _ answers: AsyncStream<ClientSession.Answer>) {
        self.session = session
        self.answers = answers.makeAsyncIterator()
    }

    /// Returns the next item, or nil if the server has ended the stream or the task is cancelled.
    func next<Response: WireMessage>(
        _: Response.Type,
        isolation: isolated (any Actor)? = #isolation
    ) async throws(ClientError) -> Item<Response>? {
        var iterator = answers
        let answer = await iterator.next(isolation: isolation)
        answers = iterator
        switch answer {
        case .message(let bytes, let stream):
            release(bytes.count, of: stream)
            return .message(try EtcdClient.decode(bytes))
        case .idle(let stream):
            release(0, of: stream)
            return .idle
        case .overflow: return .overflow
        case .failed(let error): throw error
        case nil: return nil
        }
    }

    /// Sends another request; does nothing before the first item.
    func send(_ request: some WireMessage) {
        guard let id else { return }
        let (session, message) = (session, request.encoded)
        session.eventLoop.execute { session.value.send(message, on: id) }
    }

    private func release(_ count: Int, of stream: StreamID) {
        id = stream
        let session = session
        session.eventLoop.execute { session.value.taken(count, of: stream) }
    }
}
