/// A received frame, whose payload is valid only while the frame is handled.
struct Frame {
    /// Nil for an unknown type.
    var type: FrameType?
    var flags: FrameFlags
    var stream: UInt32
    var payload: UnsafeRawBufferPointer

    /// Checks the stream and the length that the frame's type requires (RFC 9113, section 6).
    @inline(__always)
    func validate() throws(HTTP2Failure) {
        switch type {
        case .headers where stream == 0: throw HTTP2Failure(.protocolError, "HEADERS on stream 0")
        case .priority where stream == 0: throw HTTP2Failure(.protocolError, "PRIORITY on stream 0")
        case .settings where stream != 0: throw HTTP2Failure(.protocolError, "SETTINGS on a stream")
        case .ping where stream != 0: throw HTTP2Failure(.protocolError, "PING on a stream")
        case .goAway where stream != 0: throw HTTP2Failure(.protocolError, "GOAWAY on a stream")
        case .priority where payload.count != 5: throw sizeError("PRIORITY")
        case .ping where payload.count != 8: throw sizeError("PING")
        case .goAway where payload.count < 8: throw sizeError("GOAWAY")
        case .resetStream where payload.count != 4: throw sizeError("RST_STREAM")
        case .windowUpdate where payload.count != 4: throw sizeError("WINDOW_UPDATE")
        default: break
        }
    }

    func sizeError(_ name: String) -> HTTP2Failure {
        HTTP2Failure(.frameSizeError, "\(name) of \(payload.count) bytes")
    }

    /// The payload without padding (RFC 9113, section 6.1).
    func unpadded() throws(HTTP2Failure) -> UnsafeRawBufferPointer {
        guard flags.contains(.padded) else { return payload }
        guard let padding = payload.first else {
            throw HTTP2Failure(.frameSizeError, "padded frame without a pad length")
        }
        guard Int(padding) < payload.count else {
            throw HTTP2Failure(.protocolError, "padding longer than its frame")
        }
        return UnsafeRawBufferPointer(rebasing: payload[1..<payload.count - Int(padding)])
    }
}

extension UnsafeRawBufferPointer {
    /// Reads four big-endian bytes, which must lie within the buffer.
    func integer(at offset: Int) -> UInt32 {
        UInt32(bigEndian: loadUnaligned(fromByteOffset: offset, as: UInt32.self))
    }
}
