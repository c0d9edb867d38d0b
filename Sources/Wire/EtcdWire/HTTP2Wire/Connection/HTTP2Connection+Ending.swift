extension HTTP2Connection {
    /// Tells the shutdown's PING from the driver's own.
    static let shutdownPing: UInt64 = 0x6d61_7274_6c65_7421

    /// Asks for an answer, which comes as `pingAcknowledged`.
    public func ping(_ payload: UInt64) {
        guard !isClosed else { return }
        frames.writePing(payload, isAcknowledgement: false)
    }

    /// Begins to end gracefully: the peer is asked to open no more streams, those open go on.
    ///
    /// Streams that are on their way count until the PING sent with it comes back, or until
    /// `finishShutdown`. Afterwards the driver closes once `isDrained`.
    public func beginShutdown() {
        guard !isClosed, shutdown == .running else { return }
        guard role == .server else {
            shutdown = .draining
            frames.writeGoAway(0, .noError, "")
            return
        }
        shutdown = .announced
        frames.writeGoAway(0x7fff_ffff, .noError, "shutting down")
        frames.writePing(Self.shutdownPing, isAcknowledgement: false)
    }

    /// From now on new streams are ignored; the peer knows which those are and may ask elsewhere.
    public func finishShutdown() {
        guard !isClosed, shutdown != .draining else { return }
        shutdown = .draining
        lastTakenStream = lastPeerStream
        frames.writeGoAway(lastPeerStream, .noError, "shutting down")
    }

    /// Ends the stream at once, whatever waits on it.
    @discardableResult
    public func reset(_ stream: StreamID, _ code: HTTP2ErrorCode) -> Bool {
        guard let slot = streams.slot(of: stream.rawValue) else { return false }
        streams.refuse(stream.rawValue, code)
        streams.remove(slot)
        return true
    }

    /// Ends the connection now: all streams are gone, `isClosed` holds, no event follows.
    public func goAway(_ code: HTTP2ErrorCode, _ reason: String) {
        guard !isClosed else { return }
        close(HTTP2Failure(code, reason))
    }

    func close(_ failure: HTTP2Failure) {
        self.failure = failure
        frames.writeGoAway(min(lastPeerStream, lastTakenStream), failure.code, failure.reason)
        streams.removeAll()
        reader.close()
    }
}
