internal import MartletEtcdWire
internal import MartletModel

/// What returns a `ClientConnection`'s responses: gRPC over HTTP/2, JSON over HTTP/1, or a direct call.
///
/// The sending methods only buffer, and must not call the connection.
protocol CallTransport: AnyObject {
    func sendHeaders(on stream: StreamID)

    /// Sends the only message of a unary call and ends it successfully.
    func sendReply(on stream: StreamID, _ encode: (inout ByteWriter) -> Void)

    /// Sends one message of a stream; false if the stream cannot take it and must end.
    func sendMessage(on stream: StreamID, _ encode: (inout ByteWriter) -> Void) -> Bool

    /// Sends bytes that already have gRPC's framing; false if the stream cannot take them.
    func sendBody(on stream: StreamID, _ bytes: ByteSlice) -> Bool

    func end(_ stream: StreamID, _ status: GRPCStatus)

    /// If false, the transport later calls `ClientConnection.becameWritable`.
    func isWritable(_ stream: StreamID) -> Bool

    /// The response bytes that wait for the client.
    var queuedBytes: Int { get }

    /// Closes the channel at once, and discards its output.
    func dropChannel()

    /// Writes buffered output to the channel.
    func flush()

    /// Runs the connection's timeouts.
    func tick()

    /// Asks the client to send no more requests, and closes once the pending ones are answered.
    func beginShutdown()

    /// Stops waiting for the client to acknowledge the shutdown.
    func finishShutdown()
}
