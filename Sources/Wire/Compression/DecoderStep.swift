internal import MartletBytes
internal import MartletRecords

/// What one step of a decoder has done.
enum DecoderStep {
    /// So many bytes were read and written, and there is more.
    case went(read: Int, written: Int)

    /// The same, and the end was found.
    case ended(read: Int, written: Int)
    case failed
}

extension CompressionCodec {
    /// Decodes a stream that does not say how long it will be; room doubles as it fills.
    func decoded(
        _ bytes: ByteSlice,
        limit: Int,
        _ step: (UnsafeRawBufferPointer, UnsafeMutableRawBufferPointer) -> DecoderStep
    ) throws(CompressionError) -> ByteSlice {
        let estimate = max(Limits.payloadBytesFirst, bytes.count * Limits.typicalCompressionRatio)
        var output = [UInt8](repeating: 0, count: min(limit, estimate) + 1)
        var read = 0
        var written = 0
        while true {
            let made = bytes.withUnsafeBytes { input in
                output.withUnsafeMutableBytes { room in
                    step(
                        UnsafeRawBufferPointer(rebasing: input[read...]),
                        UnsafeMutableRawBufferPointer(rebasing: room[written...])
                    )
                }
            }
            switch made {
            case .failed: throw .malformed(self)
            case .ended(let readMore, let writtenMore):
                written += writtenMore
                guard written <= limit else { throw .tooLarge(limit: limit) }
                guard read + readMore == bytes.count else { throw .malformed(self) }
                output.removeLast(output.count - written)
                return ByteSlice(output)
            case .went(let readMore, let writtenMore):
                read += readMore
                written += writtenMore
                guard written <= limit else { throw .tooLarge(limit: limit) }
                // Nothing goes on although there is room: the input has ended too early.
                guard written == output.count || readMore + writtenMore > 0 else {
                    throw .malformed(self)
                }
                if written == output.count {
                    // One more than the limit, so that what is just as long as it is seen to end.
                    let room = min(limit + 1, 2 * output.count) - output.count
                    output += [UInt8](repeating: 0, count: room)
                }
            }
        }
    }
}

extension ByteSlice {
    /// What `fill` writes into room of `capacity` bytes; nil if it says that it failed.
    init?(capacity: Int, _ fill: (UnsafeMutableRawBufferPointer) -> Int?) {
        var isFilled = false
        // Without any capacity the count would be written to the empty array that all threads share.
        let bytes = [UInt8](unsafeUninitializedCapacity: Swift.max(capacity, 1)) { buffer, count in
            let room = UnsafeMutableRawBufferPointer(start: buffer.baseAddress, count: capacity)
            guard let written = fill(room) else { return }
            count = written
            isFilled = true
        }
        guard isFilled else { return nil }
        self.init(bytes)
    }
}
