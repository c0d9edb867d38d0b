public import MartletModel

// Responses. Each returns whether the stream took it; a stream that is gone does not.
extension HTTP2Connection {
    /// A gRPC reply's headers: for a stream of messages, before the first of them.
    @discardableResult
    public func respondHeaders(_ stream: StreamID) -> Bool {
        guard let slot = streams.openSlot(stream), !streams[slot].areHeadersSent else {
            return false
        }
        streams.sendReplyHead(slot)
        return true
    }

    /// The whole reply of a unary call: headers, one message, `grpc-status: 0`.
    ///
    /// A message of any size is taken, unless the connection's queues are full: then the stream is
    /// reset.
    @discardableResult
    public func respondUnary(_ stream: StreamID, _ message: ByteSlice) -> Bool {
        guard let slot = streams.openSlot(stream) else { return false }
        streams.sendReplyHead(slot)
        return streams.sendMessage(slot, message, .withTrailers(.ok, "")) || giveUp(stream)
    }

    /// The same, with the message written straight into the output.
    ///
    /// `encode` appends to what the writer holds and must not call the connection.
    @discardableResult
    public func respondUnary(_ stream: StreamID, _ encode: (inout ByteWriter) -> Void) -> Bool {
        guard let slot = streams.openSlot(stream) else { return false }
        streams.sendReplyHead(slot)
        return streams.sendMessage(slot, .withTrailers(.ok, ""), encode) || giveUp(stream)
    }

    /// Resets a stream whose response does not fit in the queues.
    private func giveUp(_ stream: StreamID) -> Bool {
        reset(stream, .enhanceYourCalm)
        return false
    }

    /// One message of a stream of them; false also if too much waits already.
    @discardableResult
    public func sendMessage(_ stream: StreamID, _ message: ByteSlice) -> Bool {
        guard let slot = streams.openSlot(stream), streams.hasRoomInQueue(slot) else {
            return false
        }
        return streams.sendMessage(slot, message, .notYet)
    }

    @discardableResult
    public func sendMessage(_ stream: StreamID, _ encode: (inout ByteWriter) -> Void) -> Bool {
        guard let slot = streams.openSlot(stream), streams.hasRoomInQueue(slot) else {
            return false
        }
        return streams.sendMessage(slot, .notYet, encode)
    }

    /// A part of a body as it is, without gRPC's prefix.
    @discardableResult
    public func sendBody(_ stream: StreamID, _ bytes: ByteSlice, endStream: Bool) -> Bool {
        guard let slot = streams.openSlot(stream) else { return false }
        return streams.sendBody(slot, bytes, endStream: endStream)
    }

    /// Ends the reply after what waits; as "trailers only" if nothing was sent before.
    ///
    /// `reason` and `detail` have trailers of their own, because etcd's clients depend on a message's exact text.
    @discardableResult
    public func sendTrailers(
        _ stream: StreamID,
        _ status: GRPCStatusCode,
        _ message: String = "",
        reason: FailureReason? = nil,
        detail: String? = nil
    ) -> Bool {
        guard let slot = streams.openSlot(stream) else { return false }
        var extra: [HeaderField] = []
        if let reason { extra.append(HeaderField("martlet-reason", ByteSlice(reason.rawValue))) }
        if let detail {
            extra.append(HeaderField("martlet-detail", PercentEncoding.encode(detail)))
        }
        streams.sendTrailers(slot, status, message, extra)
        return true
    }

    /// A whole reply without gRPC, as for `/health`; `content-length` is added.
    @discardableResult
    public func respond(
        _ stream: StreamID,
        status: Int,
        _ fields: [HeaderField],
        _ body: ByteSlice
    ) -> Bool {
        let length = HeaderField("content-length", ByteSlice("\(body.count)"))
        guard respondHeaders(stream, status: status, fields + [length], endStream: body.isEmpty)
        else { return false }
        return body.isEmpty || sendBody(stream, body, endStream: true) || giveUp(stream)
    }

    /// The head of a reply without gRPC, whose body follows by `sendBody`.
    @discardableResult
    public func respondHeaders(
        _ stream: StreamID,
        status: Int,
        _ fields: [HeaderField],
        endStream: Bool = false
    ) -> Bool {
        guard let slot = streams.openSlot(stream), !streams[slot].areHeadersSent else {
            return false
        }
        streams.sendHead(slot, status: status, fields, endStream: endStream)
        return true
    }
}
