internal import MartletEtcdWire
internal import MartletModel
internal import NIOCore

/// A watch stream on a connection; see `ClientSession.Kind.resumableStream`.
final class EtcdStream: WatchResponses {
    private let session: NIOLoopBound<ClientSession>
    private var answers: AsyncStream<ClientSession.Answer>.Iterator
    private var id: StreamID?

    init(_ session: NIOLoopBound<ClientSession>, _ answers: AsyncStream<ClientSession.Answer>) {
        self.session = session
        self.answers = answers.makeAsyncIterator()
    }

    func next() async throws(ClientError) -> StreamItem<WatchResponse>? {
        var iterator = answers
        let answer = await iterator.next(isolation: #isolation)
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

    func send(_ request: WatchRequest) {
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
