/// Receives frames; a closure's captures would be retained and released several times per frame.
protocol FrameHandler {
    func handle(_ frame: Frame) throws(HTTP2Failure)
}

/// Splits a connection's input into valid frames, copying only those that span two reads.
///
/// A header block is delivered as one HEADERS frame, without padding or priority fields and joined
/// with its CONTINUATION frames.
final class FrameReader {
    private enum Phase { case awaitingPreface, awaitingSettings, open, closed }

    /// A header block without END_HEADERS; nothing but its CONTINUATION may follow.
    private struct OpenBlock {
        var stream: UInt32
        var flags: FrameFlags
        var bytes: [UInt8]
        var continuations = 0
    }

    private var phase: Phase
    private var openBlock: OpenBlock?

    /// The start of an incomplete frame; empty between frames.
    private(set) var pending: [UInt8] = []

    init(expectsPreface: Bool) { phase = expectsPreface ? .awaitingPreface : .awaitingSettings }

    var openBlockBytes: Int { openBlock?.bytes.count ?? 0 }

    /// Discards buffered input and ignores all further input.
    func close() {
        phase = .closed
        pending = []
        openBlock = nil
    }

    /// Passes each complete frame to `handler`, which may call `close`.
    func read(
        _ bytes: UnsafeRawBufferPointer,
        _ handler: some FrameHandler
    ) throws(HTTP2Failure) {
        var rest = bytes
        if !pending.isEmpty { try completePending(from: &rest, handler) }
        while phase != .closed {
            let needed = try unitLength(of: rest)
            guard needed <= rest.count else { break }
            try accept(UnsafeRawBufferPointer(rebasing: rest[..<needed]), handler)
            rest = UnsafeRawBufferPointer(rebasing: rest[needed...])
        }
        if !rest.isEmpty, phase != .closed { pending.append(contentsOf: rest) }
    }

    /// Completes the frame that the last read left incomplete; nothing beyond it is copied.
    private func completePending(
        from rest: inout UnsafeRawBufferPointer,
        _ handler: some FrameHandler
    ) throws(HTTP2Failure) {
        while true {
            let needed = try pendingLength()
            let part = min(needed - pending.count, rest.count)
            pending.append(contentsOf: UnsafeRawBufferPointer(rebasing: rest[..<part]))
            rest = UnsafeRawBufferPointer(rebasing: rest[part...])
            if try pending.count == pendingLength() { break }
            if rest.isEmpty { return }
        }
        var unit: [UInt8] = []
        swap(&unit, &pending)
        try unit.withUnsafeBufferPointer { bytes throws(HTTP2Failure) in
            try accept(UnsafeRawBufferPointer(bytes), handler)
        }
        unit.removeAll(keepingCapacity: true)
        swap(&unit, &pending)
    }

    private func pendingLength() throws(HTTP2Failure) -> Int {
        try pending.withUnsafeBufferPointer { bytes throws(HTTP2Failure) in
            try unitLength(of: UnsafeRawBufferPointer(bytes))
        }
    }

    /// The length of the preface or frame that `bytes` begin with, as far as they tell.
    private func unitLength(of bytes: UnsafeRawBufferPointer) throws(HTTP2Failure) -> Int {
        if phase == .awaitingPreface {
            guard SniffedProtocol(bytes) != .http1 else {
                throw HTTP2Failure(.protocolError, "invalid HTTP/2 client preface")
            }
            return HTTP2Connection.preface.count
        }
        guard bytes.count >= FrameHeader.byteCount else { return FrameHeader.byteCount }
        let length = FrameHeader(bytes).length
        guard length <= HTTP2Limits.frameBytesMax else {
            throw HTTP2Failure(
                .frameSizeError,
                "frame of \(length) bytes exceeds the maximum frame size"
            )
        }
        return FrameHeader.byteCount + length
    }

    private func accept(
        _ unit: UnsafeRawBufferPointer,
        _ handler: some FrameHandler
    ) throws(HTTP2Failure) {
        guard phase != .awaitingPreface else {
            phase = .awaitingSettings
            return
        }
        let header = FrameHeader(unit)
        let frame = Frame(
            type: FrameType(rawValue: header.type),
            flags: header.flags,
            stream: header.stream,
            payload: UnsafeRawBufferPointer(rebasing: unit[FrameHeader.byteCount...])
        )
        if phase == .awaitingSettings {
            guard frame.type == .settings, !frame.flags.contains(.acknowledge) else {
                throw HTTP2Failure(.protocolError, "the first frame is not SETTINGS")
            }
            phase = .open
        }
        guard openBlock == nil else { return try continueBlock(with: frame, handler) }
        try frame.validate()
        if frame.type == .headers {
            try beginBlock(with: frame, handler)
        } else {
            try handler.handle(frame)
        }
    }

    private func beginBlock(with first: Frame, _ handler: some FrameHandler) throws(HTTP2Failure) {
        var frame = first
        frame.payload = try first.unpadded()
        if frame.flags.contains(.priority) {
            guard frame.payload.count >= 5 else {
                throw HTTP2Failure(.frameSizeError, "HEADERS too short for its priority fields")
            }
            frame.payload = UnsafeRawBufferPointer(rebasing: frame.payload[5...])
        }
        if frame.flags.contains(.endHeaders) { return try handler.handle(frame) }
        openBlock = OpenBlock(stream: frame.stream, flags: frame.flags, bytes: Array(frame.payload))
    }

    private func continueBlock(with frame: Frame, _ handler: some FrameHandler) throws(HTTP2Failure)
    {
        guard var block = openBlock.take(), frame.type == .continuation,
            frame.stream == block.stream
        else { throw HTTP2Failure(.protocolError, "a header block was interrupted") }
        block.continuations += 1
        guard block.continuations <= HTTP2Limits.continuationsMax,
            block.bytes.count + frame.payload.count <= HTTP2Limits.headerBlockBytesMax
        else { throw .flood("CONTINUATION frames") }
        block.bytes.append(contentsOf: frame.payload)
        guard frame.flags.contains(.endHeaders) else {
            openBlock = block
            return
        }
        try block.bytes.withUnsafeBufferPointer { bytes throws(HTTP2Failure) in
            let all = UnsafeRawBufferPointer(bytes)
            try handler.handle(
                Frame(type: .headers, flags: block.flags, stream: block.stream, payload: all)
            )
        }
    }
}
