extension HTTP2Connection {
    struct Dispatcher<Sink: HTTP2EventSink>: FrameHandler {
        let connection: HTTP2Connection
        let sink: Sink
        let now: UInt64

        func handle(_ frame: Frame) throws(HTTP2Failure) {
            try connection.dispatch(frame, atMilliseconds: now, into: sink)
        }
    }

    /// Takes bytes as they came from the socket, in any portions, and tells the sink what they mean.
    ///
    /// `now` is a monotonic clock, for the budgets against floods and for bandwidth PINGs. Must not be
    /// called from within an event.
    public func receive<Sink: HTTP2EventSink>(
        _ bytes: UnsafeRawBufferPointer,
        atMilliseconds now: UInt64,
        into sink: Sink
    ) {
        precondition(!isReceiving, "receive was called from within an event")
        guard !isClosed else { return }
        isReceiving = true
        defer { isReceiving = false }
        budgets.advance(toMilliseconds: now)
        do throws(HTTP2Failure) {
            try reader.read(bytes, Dispatcher(connection: self, sink: sink, now: now))
        } catch {
            guard !isClosed else { return }
            close(error)
            sink.connectionFailed(error)
        }
    }

    private func dispatch<Sink: HTTP2EventSink>(
        _ frame: Frame,
        atMilliseconds now: UInt64,
        into sink: Sink
    ) throws(HTTP2Failure) {
        switch frame.type {
        case .data: try receiveBody(frame, into: sink)
        case .headers: try receiveHeaders(frame, into: sink)
        case .continuation: throw HTTP2Failure(.protocolError, "CONTINUATION without HEADERS")
        case .windowUpdate: try receiveWindowUpdate(frame, into: sink)
        case .settings: try receiveSettings(frame, into: sink)
        case .ping: try receivePing(frame, atMilliseconds: now, into: sink)
        case .resetStream: try receiveReset(frame, into: sink)
        case .goAway: try receiveGoAway(frame, into: sink)
        case .priority: try spendControl("PRIORITY frames")
        case .pushPromise: throw HTTP2Failure(.protocolError, "unexpected PUSH_PROMISE")
        case nil: return try spendControl("unknown frames")
        }
        if streams.hasNewlyWritable { announceWritable(into: sink) }
    }

    private func receiveBody<Sink: HTTP2EventSink>(
        _ frame: Frame,
        into sink: Sink
    ) throws(HTTP2Failure) {
        let stream = frame.stream
        guard stream != 0, !isIdle(stream) else {
            throw HTTP2Failure(.protocolError, "DATA on idle stream \(stream)")
        }
        let bytes = try frame.unpadded()
        let endStream = frame.flags.contains(.endStream)
        if bytes.isEmpty, !endStream {
            guard budgets.emptyFrames.spend() else { throw .flood("empty DATA frames") }
        }
        // Padding counts too, and so do frames that are ignored (RFC 9113, section 6.9.1).
        try streams.spendConnectionWindow(frame.payload.count)
        guard let slot = streams.slot(of: stream) else {
            // The frame may have been in flight when its stream was reset.
            if streams.wasRecentlyReset(stream) || shutdown == .draining { return }
            return try failStream(stream, .streamClosed, into: sink)
        }
        let code = streams.receiveData(
            slot,
            count: bytes.count,
            flowCount: frame.payload.count,
            endStream: endStream
        )
        if let code { return try failStream(stream, code, into: sink) }
        sink.bodyReceived(StreamID(stream), bytes, endStream: endStream)
    }

    private func receiveSettings<Sink: HTTP2EventSink>(
        _ frame: Frame,
        into sink: Sink
    ) throws(HTTP2Failure) {
        guard budgets.settings.spend() else { throw .flood("SETTINGS frames") }
        guard !frame.flags.contains(.acknowledge) else {
            guard frame.payload.isEmpty else {
                throw HTTP2Failure(.frameSizeError, "SETTINGS acknowledgement with a payload")
            }
            guard !isSettingsAcknowledged else { return }
            isSettingsAcknowledged = true
            streams.applyReceiveWindow()
            return sink.settingsAcknowledged()
        }
        try peer.apply(frame, isFromClient: role == .server) { headers.limitTable(to: $0) }
        frames.frameBytesMax = peer.frameBytesMax
        // Once per frame: each change visits every stream, and a frame may hold many.
        try streams.changeStreamWindows(to: peer.streamWindow)
        frames.writeSettings([], flags: .acknowledge)
        try streams.pumpWithinBudget()
    }

    private func receiveWindowUpdate<Sink: HTTP2EventSink>(
        _ frame: Frame,
        into sink: Sink
    ) throws(HTTP2Failure) {
        try spendControl("WINDOW_UPDATE frames")
        let increment = Int(frame.payload.integer(at: 0) & 0x7fff_ffff)
        guard frame.stream != 0 else {
            try streams.widenConnection(by: increment)
            return
        }
        guard !isIdle(frame.stream) else {
            throw HTTP2Failure(.protocolError, "WINDOW_UPDATE on an idle stream")
        }
        guard let slot = streams.slot(of: frame.stream),
            let code = try streams.widenStream(slot, by: increment)
        else { return }
        try failStream(frame.stream, code, into: sink)
    }

    private func receivePing<Sink: HTTP2EventSink>(
        _ frame: Frame,
        atMilliseconds now: UInt64,
        into sink: Sink
    ) throws(HTTP2Failure) {
        let word = UInt64(frame.payload.integer(at: 0)) << 32 | UInt64(frame.payload.integer(at: 4))
        guard frame.flags.contains(.acknowledge) else {
            guard budgets.pings.spend() else { throw .flood("PING frames") }
            return answerPing(word, atMilliseconds: now)
        }
        try spendControl("PING acknowledgements")
        if word == Self.shutdownPing, shutdown == .announced {
            finishShutdown()
        } else {
            sink.pingAcknowledged(word)
        }
    }

    private func receiveReset<Sink: HTTP2EventSink>(
        _ frame: Frame,
        into sink: Sink
    ) throws(HTTP2Failure) {
        guard frame.stream != 0, !isIdle(frame.stream) else {
            throw HTTP2Failure(.protocolError, "RST_STREAM on an idle stream")
        }
        guard let slot = streams.slot(of: frame.stream) else {
            try spendControl("RST_STREAM frames")
            return
        }
        guard budgets.resets.spend() else { throw .flood("stream resets") }
        streams.remove(slot)
        sink.streamReset(
            StreamID(frame.stream),
            HTTP2ErrorCode(rawValue: frame.payload.integer(at: 0))
        )
    }

    private func receiveGoAway<Sink: HTTP2EventSink>(
        _ frame: Frame,
        into sink: Sink
    ) throws(HTTP2Failure) {
        try spendControl("GOAWAY frames")
        let last = frame.payload.integer(at: 0) & 0x7fff_ffff
        guard last <= goAwayStream ?? .max else {
            throw HTTP2Failure(.protocolError, "GOAWAY increased the last stream ID")
        }
        goAwayStream = last
        let text = frame.payload[8...].prefix(HTTP2Limits.goAwayTextBytesMax)
        sink.goingAway(
            lastStream: StreamID(last),
            code: HTTP2ErrorCode(rawValue: frame.payload.integer(at: 4)),
            text: String(decoding: text, as: UTF8.self)
        )
        guard role == .client else { return }
        for id in streams.ids where id > last {
            guard let slot = streams.slot(of: id) else { continue }
            streams.remove(slot)
            sink.streamReset(StreamID(id), .refusedStream)
        }
    }

    /// Resets a stream after a stream error, which counts against the peer's budget.
    func failStream<Sink: HTTP2EventSink>(
        _ stream: UInt32,
        _ code: HTTP2ErrorCode,
        into sink: Sink
    ) throws(HTTP2Failure) {
        guard budgets.provokedResets.spend() else { throw .flood("stream errors") }
        streams.refuse(stream, code)
        guard let slot = streams.slot(of: stream) else { return }
        streams.remove(slot)
        sink.streamReset(StreamID(stream), code)
    }

    func spendControl(_ what: StaticString) throws(HTTP2Failure) {
        guard budgets.control.spend() else { throw .flood("\(what)") }
    }

    /// Whether the peer (or we) cannot have opened the stream yet.
    func isIdle(_ stream: UInt32) -> Bool {
        let isPeers = (stream & 1 == 1) == (role == .server)
        return isPeers ? stream > lastPeerStream : stream >= nextOwnStream
    }
}
