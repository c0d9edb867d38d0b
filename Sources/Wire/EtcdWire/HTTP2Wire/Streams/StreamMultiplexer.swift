internal import MartletModel

/// A connection's open streams, with flow control in both directions (RFC 9113, section 5).
///
/// What the windows and the output buffer allow is written at once. The rest waits in its stream's
/// outbox, and streams are served round-robin, one frame each. A slot is valid until a stream is
/// opened or removed. No method calls the connection's sink.
final class StreamMultiplexer {
    private let role: HTTP2Connection.Role
    private let settings: HTTP2Settings
    private let frames: FrameWriter
    private let headers: HeaderWriter
    private let budgets: FloodBudgets
    private var streams = StreamTable()
    private var resetStreams = ResetStreams()

    private var sendWindow = HTTP2Limits.windowAtStart
    private(set) var receiveWindow: Int

    /// The bytes received and not yet returned by WINDOW_UPDATE.
    private var receiveCredit = 0

    /// The windows of a new stream.
    private var initialSendWindow = HTTP2Limits.windowAtStart
    private var initialReceiveWindow: Int

    /// The streams that wait for the connection's window or for room in the output, in order.
    private(set) var waiting: [UInt32] = []
    private var writableStreams: [UInt32] = []
    private(set) var queuedBytes = 0
    private(set) var streamsCompleted = 0

    private static let waitingKept = 64

    init(
        role: HTTP2Connection.Role,
        settings: HTTP2Settings,
        frames: FrameWriter,
        headers: HeaderWriter,
        budgets: FloodBudgets
    ) {
        self.role = role
        self.settings = settings
        self.frames = frames
        self.headers = headers
        self.budgets = budgets
        receiveWindow = max(settings.connectionWindowBytes, HTTP2Limits.windowAtStart)
        // The peer may use the default window until it has acknowledged a smaller one.
        initialReceiveWindow = max(settings.streamWindowBytes, HTTP2Limits.windowAtStart)
    }

    var count: Int { streams.count }
    var ids: [UInt32] { streams.ids }

    subscript(slot: Int) -> StreamState {
        @inline(__always) _read { yield streams[slot] }
    }

    func slot(of id: UInt32) -> Int? { streams.slot(of: id) }

    func wasRecentlyReset(_ id: UInt32) -> Bool { resetStreams.contains(id) }

    func setTag(_ tag: UInt64, _ slot: Int) { streams[slot].tag = tag }

    func open(_ id: UInt32, _ adjust: (inout StreamState) -> Void) {
        var stream = StreamState()
        stream.id = id
        stream.sendWindow = initialSendWindow
        stream.receiveWindow = initialReceiveWindow
        adjust(&stream)
        streams.insert(stream)
    }

    /// The peer's side has ended; the stream goes when ours has too.
    ///
    /// For a client the call is over then, whatever of the request was not sent; like grpc-go it
    /// says so without error.
    func endRemote(_ slot: Int) {
        streams[slot].isRemoteEnded = true
        if !streams[slot].isLocalEnded {
            guard role == .client else { return }
            refuse(streams[slot].id, .noError)
        }
        complete(slot)
    }

    /// Our side has ended.
    ///
    /// A server that answered before the whole request came wants no more of it, and says so
    /// without error (RFC 9113, section 8.1).
    private func endLocal(_ slot: Int) {
        streams[slot].isLocalEnded = true
        if streams[slot].isRemoteEnded {
            complete(slot)
        } else if role == .server {
            refuse(streams[slot].id, .noError)
            complete(slot)
        }
    }

    private func complete(_ slot: Int) {
        streamsCompleted += 1
        budgets.earnByCompleting()
        remove(slot)
    }

    func remove(_ slot: Int) {
        if let outbox = streams[slot].outbox { queuedBytes -= outbox.bytes }
        streams.remove(at: slot)
    }

    /// Sends RST_STREAM; the stream's frames in flight will be ignored.
    func refuse(_ stream: UInt32, _ code: HTTP2ErrorCode) {
        frames.writeReset(stream, code)
        resetStreams.remember(stream)
    }

    func removeAll() {
        streams.removeAll()
        waiting.removeAll()
        writableStreams.removeAll()
        queuedBytes = 0
    }
}

// Receiving.
extension StreamMultiplexer {
    func receiveResponseHead(_ slot: Int, contentLength: Int?, endStream: Bool) {
        streams[slot].areHeadersReceived = true
        streams[slot].bodyLeft = contentLength
        if endStream { endRemote(slot) }
    }

    /// Accounts for a DATA frame, with padding in `flowCount`; returns the stream error, if any.
    func receiveData(
        _ slot: Int,
        count: Int,
        flowCount: Int,
        endStream: Bool
    ) -> HTTP2ErrorCode? {
        guard !streams[slot].isRemoteEnded else { return .streamClosed }
        guard streams[slot].areHeadersReceived else { return .protocolError }
        guard flowCount <= streams[slot].receiveWindow else { return .flowControlError }
        if let left = streams[slot].bodyLeft {
            guard count <= left, !endStream || count == left else { return .protocolError }
            streams[slot].bodyLeft = left - count
        }
        guard !endStream else {
            endRemote(slot)
            return nil
        }
        streams[slot].receiveWindow -= flowCount
        streams[slot].receiveCredit += flowCount
        let credit = streams[slot].receiveCredit
        if credit > 0, credit >= streams[slot].receiveWindow {
            streams[slot].receiveCredit = 0
            streams[slot].receiveWindow += credit
            frames.writeWindowUpdate(streams[slot].id, credit)
        }
        return nil
    }

    func spendConnectionWindow(_ count: Int) throws(HTTP2Failure) {
        guard count <= receiveWindow else {
            throw HTTP2Failure(.flowControlError, "DATA exceeds the connection window")
        }
        receiveWindow -= count
        receiveCredit += count
        if receiveCredit > receiveWindow {
            frames.writeWindowUpdate(0, receiveCredit)
            receiveWindow += receiveCredit
            receiveCredit = 0
        }
    }

    /// Enforces the configured receive window, once the peer has acknowledged it.
    func applyReceiveWindow() {
        let difference = settings.streamWindowBytes - initialReceiveWindow
        initialReceiveWindow = settings.streamWindowBytes
        for id in streams.ids where difference != 0 {
            guard let slot = streams.slot(of: id) else { continue }
            streams[slot].receiveWindow += difference
        }
    }
}

// Send windows.
extension StreamMultiplexer {
    func widenConnection(by increment: Int) throws(HTTP2Failure) {
        guard increment > 0 else {
            throw HTTP2Failure(.protocolError, "WINDOW_UPDATE with a zero increment")
        }
        guard sendWindow + increment <= HTTP2Limits.windowMax else {
            throw HTTP2Failure(.flowControlError, "connection window overflow")
        }
        sendWindow += increment
        try pumpWithinBudget()
    }

    /// The difference applies to every open stream, and may leave a window negative (section 6.9.2).
    func changeStreamWindows(to window: Int) throws(HTTP2Failure) {
        let difference = window - initialSendWindow
        initialSendWindow = window
        guard difference != 0 else { return }
        for id in streams.ids {
            guard let slot = streams.slot(of: id) else { continue }
            let widened = streams[slot].sendWindow + difference
            guard widened <= HTTP2Limits.windowMax else {
                throw HTTP2Failure(.flowControlError, "window overflow on stream \(id)")
            }
            streams[slot].sendWindow = widened
            schedule(slot)
        }
    }

    /// Handles a stream's WINDOW_UPDATE; returns the stream error, if any.
    func widenStream(_ slot: Int, by increment: Int) throws(HTTP2Failure) -> HTTP2ErrorCode? {
        guard increment > 0 else { return .protocolError }
        guard streams[slot].sendWindow + increment <= HTTP2Limits.windowMax else {
            return .flowControlError
        }
        streams[slot].sendWindow += increment
        schedule(slot)
        try pumpWithinBudget()
        return nil
    }

    var hasNewlyWritable: Bool { !writableStreams.isEmpty }

    /// Returns the streams whose outboxes were full and have drained since the last call.
    func takeNewlyWritable() -> [UInt32] { exchange(&writableStreams, with: []) }

    /// How many bytes of a body may go out at once on the stream, in one frame.
    private func room(_ slot: Int) -> Int {
        guard frames.count < settings.outputBytesMax, streams[slot].outbox == nil else { return 0 }
        return max(0, min(sendWindow, streams[slot].sendWindow, frames.frameBytesMax))
    }

    private func spendSendWindow(_ slot: Int, _ count: Int) {
        budgets.earnBySending()
        sendWindow -= count
        streams[slot].sendWindow -= count
    }
}

// Sending; a result of false means that the queues are full and nothing was sent.
extension StreamMultiplexer {
    /// The stream, if our side may still send on it.
    func openSlot(_ stream: StreamID) -> Int? {
        guard let slot = streams.slot(of: stream.rawValue), !streams[slot].isLocalEnded else {
            return nil
        }
        if case .notYet = streams[slot].outbox?.end ?? .notYet { return slot }
        return nil
    }

    /// Whether the stream's queue takes more: while it is empty, one body of any size.
    func hasRoomInQueue(_ slot: Int) -> Bool {
        (streams[slot].outbox?.bytes ?? 0) < settings.streamQueuedBytesMax
            && queuedBytes < settings.queuedBytesMax
    }

    /// Sends the head of a gRPC response, unless a head was sent.
    func sendReplyHead(_ slot: Int) {
        guard !streams[slot].areHeadersSent else { return }
        streams[slot].areHeadersSent = true
        budgets.earnBySending()
        headers.writeReplyHead(stream: streams[slot].id)
    }

    func sendHead(_ slot: Int, status: Int, _ fields: [HeaderField], endStream: Bool) {
        streams[slot].areHeadersSent = status >= 200  // Another head follows an interim one.
        budgets.earnBySending()
        headers.writeHead(status: status, fields, stream: streams[slot].id, endStream: endStream)
        if endStream { endLocal(slot) }
    }

    /// Ends a response after its queued bytes.
    func sendTrailers(
        _ slot: Int,
        _ status: GRPCStatusCode,
        _ message: String,
        _ extra: [HeaderField]
    ) {
        if let outbox = streams[slot].outbox {
            outbox.end = .withTrailers(status, message, extra: extra)
        } else {
            finish(slot, .withTrailers(status, message, extra: extra))
        }
    }

    func sendBody(_ slot: Int, _ bytes: ByteSlice, endStream: Bool) -> Bool {
        guard bytes.count <= room(slot) else {
            return enqueue(slot, (bytes, .empty), endStream ? .withBody : .notYet)
        }
        if let outbox = streams[slot].outbox {
            // Only an empty part comes here, as there is no room beside an outbox.
            if endStream { outbox.end = .withBody }
            return true
        }
        frames.writeData(bytes, stream: streams[slot].id, endStream: endStream)
        spendSendWindow(slot, bytes.count)
        if endStream { endLocal(slot) }
        return true
    }

    /// Sends a gRPC message with its length prefix.
    func sendMessage(_ slot: Int, _ message: ByteSlice, _ end: StreamEnd) -> Bool {
        let count = GRPCMessageReader.prefixBytes + message.count
        guard count <= room(slot) else {
            return enqueue(slot, (GRPCMessageReader.prefix(of: message.count), message), end)
        }
        frames.writeMessage(message, stream: streams[slot].id, endStream: end.isWithBody)
        spendSendWindow(slot, count)
        finish(slot, end)
        return true
    }

    /// Encodes a gRPC message straight into the output; `end` must not be `withBody`.
    func sendMessage(_ slot: Int, _ end: StreamEnd, _ encode: (inout ByteWriter) -> Void) -> Bool {
        switch frames.writeMessage(stream: streams[slot].id, limit: room(slot), encode) {
        case .tooLarge(let message): return sendMessage(slot, message, end)
        case .written(let count):
            spendSendWindow(slot, count)
            finish(slot, end)
            return true
        }
    }

    /// Carries out `end` after the stream's last DATA frame.
    private func finish(_ slot: Int, _ end: StreamEnd) {
        switch end {
        case .notYet: return
        case .withBody: break
        case .withTrailers(let status, let message, let extra):
            budgets.earnBySending()
            let isHeadSent = streams[slot].areHeadersSent
            headers.writeTrailers(
                status,
                message,
                extra: extra,
                stream: streams[slot].id,
                isHeadSent: isHeadSent
            )
        }
        endLocal(slot)
    }

    private func enqueue(_ slot: Int, _ chunks: (ByteSlice, ByteSlice), _ end: StreamEnd) -> Bool {
        guard hasRoomInQueue(slot) else { return false }
        let outbox = streams[slot].outbox ?? Outbox()
        outbox.append(chunks.0)
        outbox.append(chunks.1)
        outbox.end = end
        queuedBytes += chunks.0.count + chunks.1.count
        if outbox.bytes >= settings.streamWritableBytes { outbox.wasFull = true }
        streams[slot].outbox = outbox
        schedule(slot)
        pump()
        return true
    }

    /// Puts a stream with waiting bytes and an open window into the list of those that wait.
    private func schedule(_ slot: Int) {
        guard streams[slot].sendWindow > 0, let outbox = streams[slot].outbox, !outbox.isListed
        else { return }
        outbox.isListed = true
        if waiting.count > 2 * streams.count + Self.waitingKept { forgetEndedWaiters() }
        waiting.append(streams[slot].id)
    }

    /// Streams that were reset stay in the list until their turn, which a closed window never brings.
    private func forgetEndedWaiters() {
        waiting.removeAll { streams.slot(of: $0) == nil }
    }

    /// Sends waiting bytes, a frame of each stream in turn, as far as windows and room allow.
    func pump() {
        var position = 0
        while position < waiting.count, sendWindow > 0, frames.count < settings.outputBytesMax {
            let id = waiting[position]
            position += 1
            guard let slot = streams.slot(of: id), let outbox = streams[slot].outbox else {
                continue
            }
            outbox.isListed = false
            sendFrame(slot, outbox)
        }
        if position == waiting.count {
            waiting.removeAll(keepingCapacity: true)
        } else {
            waiting.removeFirst(position)
        }
    }

    /// Pumps after the peer has changed a window, and enforces the budget for tiny frames.
    func pumpWithinBudget() throws(HTTP2Failure) {
        pump()
        guard !budgets.tinyFragments.isSpent else { throw .flood("small window updates") }
    }

    private func sendFrame(_ slot: Int, _ outbox: Outbox) {
        let id = streams[slot].id
        let room = min(sendWindow, streams[slot].sendWindow, frames.frameBytesMax)
        let count = min(room, outbox.bytes)
        guard count > 0 else { return }
        let isAll = count == outbox.bytes
        if !isAll, count < HTTP2Limits.tinyFragmentBytes { budgets.tinyFragments.charge() }
        frames.writeData(count, from: outbox, stream: id, endStream: isAll && outbox.end.isWithBody)
        spendSendWindow(slot, count)
        queuedBytes -= count
        if outbox.wasFull, 2 * outbox.bytes < settings.streamWritableBytes {
            outbox.wasFull = false
            if case .notYet = outbox.end { writableStreams.append(id) }
        }
        guard isAll else {
            schedule(slot)
            return
        }
        streams[slot].outbox = nil
        finish(slot, outbox.end)
    }
}
