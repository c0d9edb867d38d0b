/// RFC 9113, section 6.5.2; other parameters are ignored.
enum SettingsParameter: UInt16 {
    case headerTableSize = 1
    case enablePush, maxConcurrentStreams, initialWindowSize, maxFrameSize, maxHeaderListSize
}

/// What the peer's SETTINGS allow, starting from the protocol's defaults.
struct PeerSettings {
    private(set) var streamWindow = HTTP2Limits.windowAtStart
    private(set) var frameBytesMax = HTTP2Limits.frameBytesMax
    private(set) var concurrentStreams = Int.max

    /// Applies a SETTINGS frame, passing each HPACK table size in it to `limitTable`.
    mutating func apply(
        _ frame: Frame,
        isFromClient: Bool,
        limitTable: (Int) -> Void
    ) throws(HTTP2Failure) {
        let payload = frame.payload
        guard payload.count % 6 == 0 else { throw frame.sizeError("SETTINGS") }
        guard payload.count / 6 <= HTTP2Limits.settingsParametersMax else {
            throw .flood("parameters in SETTINGS")
        }
        for offset in stride(from: 0, to: payload.count, by: 6) {
            let name = UInt16(payload[offset]) << 8 | UInt16(payload[offset + 1])
            let value = Int(frame.payload.integer(at: offset + 2))
            switch SettingsParameter(rawValue: name) {
            case .headerTableSize: limitTable(value)
            case .enablePush:
                guard value == 0 || (value == 1 && isFromClient) else {
                    throw HTTP2Failure(.protocolError, "invalid ENABLE_PUSH \(value)")
                }
            case .maxConcurrentStreams: concurrentStreams = value
            case .initialWindowSize:
                guard value <= HTTP2Limits.windowMax else {
                    throw HTTP2Failure(.flowControlError, "invalid INITIAL_WINDOW_SIZE \(value)")
                }
                streamWindow = value
            case .maxFrameSize:
                guard value >= 16_384, value <= 0xff_ffff else {
                    throw HTTP2Failure(.protocolError, "invalid MAX_FRAME_SIZE \(value)")
                }
                frameBytesMax = min(value, HTTP2Limits.frameBytesSentMax)
            case .maxHeaderListSize, nil: break
            }
        }
    }
}
