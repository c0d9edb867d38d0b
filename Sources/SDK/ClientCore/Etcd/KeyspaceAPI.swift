public import MartletEtcdWire
public import MartletModel

/// The operations on a keyspace and its cluster, on behalf of one caller.
///
/// `EtcdClient` performs them over a connection, and a node performs them directly. Cancelling a task
/// cancels its call.
public protocol KeyspaceAPI: Sendable {
    /// Performs one request and returns its response.
    @discardableResult
    func call<Request: EtcdRequest>(
        _ request: Request,
        options: CallOptions
    ) async throws(ClientError) -> Request.Response

    /// Passes responses to `receive` until it throws or the server ends the stream.
    ///
    /// A slow `receive` slows the server down. `second` follows the request at once, for a method that
    /// takes a stream of requests. Cancellation throws `ClientError.cancelled`, so that a part of a
    /// snapshot does not pass for the whole.
    func stream<Request: EtcdRequest>(
        _ request: Request,
        followedBy second: Request?,
        _ receive: (Request.Response) async throws -> Void
    ) async throws

    /// Opens the stream of an `EtcdWatch`, which never holds up other calls.
    func openWatch(
        _ request: WatchRequest,
        options: CallOptions,
        idleInterval: Duration
    ) -> any WatchResponses
}

extension KeyspaceAPI {
    /// Performs one request and returns its response; `keyspace` overrides the selected one.
    @discardableResult
    public func call<Request: EtcdRequest>(
        _ request: Request,
        keyspace: String? = nil
    ) async throws(ClientError) -> Request.Response {
        try await call(request, options: CallOptions(keyspace: keyspace))
    }

    public func stream<Request: EtcdRequest>(
        _ request: Request,
        _ receive: (Request.Response) async throws -> Void
    ) async throws {
        try await stream(request, followedBy: nil, receive)
    }
}

/// The responses of a watch stream, which is cancelled when this object is released.
public protocol WatchResponses: AnyObject {
    /// Returns the next item, or nil if the server has ended the stream or the task is cancelled.
    func next() async throws(ClientError) -> StreamItem<WatchResponse>?

    /// Sends another request; one before the first item may be dropped.
    func send(_ request: WatchRequest)
}

public enum StreamItem<Response> {
    case message(Response)

    /// Nothing has arrived for the idle interval.
    case idle

    /// The stream was cancelled because too many of its messages were waiting.
    case overflow
}
