public import MartletModel

// Requests.
extension HTTP2Connection {
    /// Whether the peer takes another stream now.
    public var canStartRequest: Bool {
        !isClosed && shutdown == .running && goAwayStream == nil
            && streams.count < peer.concurrentStreams && nextOwnStream <= 0x7fff_ffff
    }

    /// Opens a stream with a request's headers; nil if the peer takes no more.
    ///
    /// The messages follow by `sendMessage`; the last by `finishRequest`.
    public func startRequest(_ request: OutgoingRequest) -> StreamID? {
        guard let id = takeStream() else { return nil }
        headers.write(request, stream: id)
        return StreamID(id)
    }

    /// The same for a request whose headers do not change.
    public func startRequest(_ repeated: inout RepeatedRequest) -> StreamID? {
        guard let id = takeStream() else { return nil }
        headers.write(&repeated, stream: id)
        return StreamID(id)
    }

    private func takeStream() -> UInt32? {
        precondition(role == .client, "only a client starts requests")
        guard canStartRequest else { return nil }
        let id = nextOwnStream
        nextOwnStream += 2
        streams.open(id) { $0.areHeadersSent = true }
        budgets.earnBySending()
        return id
    }

    /// The last message of a request, or none, and the end of our side.
    @discardableResult
    public func finishRequest(_ stream: StreamID, _ message: ByteSlice? = nil) -> Bool {
        guard let slot = streams.openSlot(stream) else { return false }
        guard let message else { return streams.sendBody(slot, .empty, endStream: true) }
        return streams.sendMessage(slot, message, .withBody)
    }
}
