/// The server side of one client connection: a synchronous state machine above a ``SessionChannel``.
///
/// The channel calls `channelOpened` first and `channelClosed` last, each exactly once, and all methods
/// on the shard's thread. The channel retains the session until it closes.
public protocol ProtocolSession: AnyObject {
    /// Whether the end of the client's input is reported by `inputClosed` instead of closing the channel.
    var allowsHalfClosure: Bool { get }

    /// Whether the channel may read more; if not, it pauses until ``SessionChannel/resumeReading()``.
    ///
    /// Pausing is advisory: when a client disconnects, everything in the socket buffer is delivered.
    /// A channel asks during a flush only if the write failed, which is the last chance to read what
    /// has arrived.
    var acceptsInput: Bool { get }

    /// Starts the session, which may reject the connection by closing `channel`.
    func channelOpened(_ channel: any SessionChannel)

    /// Takes bytes from the client, which are valid only during the call.
    func receive(_ bytes: UnsafeRawBufferPointer)

    /// Ends a burst of `receive` calls; this is the time to request a turn and to flush.
    func readCompleted()

    /// Reports that the channel has become writable again.
    func channelBecameWritable()

    /// Reports, at most once, that the client has shut down its sending side.
    func inputClosed()

    /// Reports that the channel has closed; the session may outlive it to finish received requests.
    func channelClosed()
}

extension ProtocolSession {
    public var allowsHalfClosure: Bool { false }

    public func inputClosed() {}
}
