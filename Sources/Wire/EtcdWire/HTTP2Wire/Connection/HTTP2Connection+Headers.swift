internal import MartletModel

extension HTTP2Connection {
    /// Handles a complete header block, which is always decoded because it changes HPACK's table.
    func receiveHeaders<Sink: HTTP2EventSink>(_ frame: Frame, into sink: Sink) throws(HTTP2Failure)
    {
        let (stream, endStream) = (frame.stream, frame.flags.contains(.endStream))
        do throws(HPACKError) {
            try decoder.decode(frame.payload)
        } catch {
            throw HTTP2Failure(.compressionError, "HPACK: \(error)")
        }
        defer { decoder.releaseLargeBlock() }
        if let slot = streams.slot(of: stream) {
            if role == .client, !streams[slot].areHeadersReceived {
                try startResponse(stream, slot, endStream, into: sink)
            } else {
                try receiveTrailers(stream, slot, endStream, into: sink)
            }
            return
        }
        if role == .server, stream & 1 == 1, stream > lastPeerStream {
            try startRequest(stream, endStream, into: sink)
            return
        }
        guard !isIdle(stream) else {
            throw HTTP2Failure(.protocolError, "HEADERS with invalid stream ID \(stream)")
        }
        guard streams.wasRecentlyReset(stream) || shutdown == .draining else {
            throw HTTP2Failure(.streamClosed, "HEADERS on closed stream \(stream)")
        }
        try spendControl("frames on closed streams")
    }

    private func startRequest<Sink: HTTP2EventSink>(
        _ stream: UInt32,
        _ endStream: Bool,
        into sink: Sink
    ) throws(HTTP2Failure) {
        lastPeerStream = stream
        guard shutdown != .draining else { return }
        guard streams.count < settings.concurrentStreams else {
            guard budgets.resets.spend() else { throw .flood("streams") }
            streams.refuse(stream, .refusedStream)
            return
        }
        guard var head = decoder.request() else {
            try failStream(stream, .protocolError, into: sink)
            return
        }
        head.endStream = endStream
        if endStream, (head.contentLength ?? 0) != 0 {
            try failStream(stream, .protocolError, into: sink)
            return
        }
        streams.open(stream) { state in
            state.isRemoteEnded = endStream
            state.areHeadersReceived = true
            state.bodyLeft = head.contentLength
        }
        guard !decoder.isListTooLarge else {
            respond(StreamID(stream), status: 431, [], .empty)
            return
        }
        sink.requestStarted(StreamID(stream), head)
    }

    private func startResponse<Sink: HTTP2EventSink>(
        _ stream: UInt32,
        _ slot: Int,
        _ endStream: Bool,
        into sink: Sink
    ) throws(HTTP2Failure) {
        guard !decoder.isListTooLarge, !streams[slot].isRemoteEnded,
            let (head, contentLength) = MessageHead.response(decoder)
        else {
            try failStream(stream, .protocolError, into: sink)
            return
        }
        if head.status < 200 {
            // Interim responses (RFC 9113, section 8.1) end nothing and say nothing to gRPC.
            try spendControl("interim responses")
            if endStream || head.status == 101 {
                try failStream(stream, .protocolError, into: sink)
            }
            return
        }
        var response = head
        response.endStream = endStream
        streams.receiveResponseHead(slot, contentLength: contentLength, endStream: endStream)
        sink.responseStarted(StreamID(stream), response)
    }

    private func receiveTrailers<Sink: HTTP2EventSink>(
        _ stream: UInt32,
        _ slot: Int,
        _ endStream: Bool,
        into sink: Sink
    ) throws(HTTP2Failure) {
        guard !streams[slot].isRemoteEnded else {
            try failStream(stream, .streamClosed, into: sink)
            return
        }
        guard endStream, !decoder.isListTooLarge, (streams[slot].bodyLeft ?? 0) == 0,
            let trailers = MessageHead.trailers(decoder)
        else {
            try failStream(stream, .protocolError, into: sink)
            return
        }
        streams.endRemote(slot)
        if role == .client {
            sink.trailersReceived(StreamID(stream), trailers)
        } else {
            // gRPC has no trailers of requests; for a front they are only the end.
            let nothing = UnsafeRawBufferPointer(start: nil, count: 0)
            sink.bodyReceived(StreamID(stream), nothing, endStream: true)
        }
    }
}
