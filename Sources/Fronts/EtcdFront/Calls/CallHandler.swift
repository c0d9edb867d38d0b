internal import MartletGroups
internal import MartletModel

/// Serves the methods of one API family on the shard that executes a call.
///
/// A handler responds through `ActiveCalls` and never sees the connection, which may be on another
/// shard. Any response may end the call, so `release` can run before the responding method returns.
protocol CallHandler: AnyObject {
    /// A call with a stream of requests has begun; `token` is its authentication token, if any.
    func beginStream(_ call: Call, token: ByteSlice?)

    /// Handles the request of a unary call, or one request of a stream.
    func receive(_ call: Call, _ message: ByteSlice)

    /// The client will send no more requests on its stream.
    func halfClose(_ call: Call)

    /// A proposal or linearizable read that was submitted with `call.waiter` has completed.
    func complete(_ call: Call, _ result: CompletionResult)

    /// The call is writable again after `ActiveCalls.isWritable` was false.
    func resume(_ call: Call)

    /// The node is shutting down: the handler must end the call if it would never end by itself.
    func shutDown(_ call: Call)

    /// The call has ended for any reason; the handler must discard its state. Called exactly once.
    func release(_ call: Call)
}

extension CallHandler {
    func beginStream(_ call: Call, token: ByteSlice?) {}
    func halfClose(_ call: Call) {}
    func complete(_ call: Call, _ result: CompletionResult) {}
    func resume(_ call: Call) {}
    func shutDown(_ call: Call) {}
    func release(_ call: Call) {}
}
