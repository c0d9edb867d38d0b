internal import MartletModel

/// What one step of a decoder has done.
enum DecoderStep {
    /// So many bytes were read and written, and there is more.
    case went(read: Int, written: Int)

    /// The same, and the end was found.
    case ended(read: Int, written: Int)
    case failed
}

extension CompressionCodec {
    /// Decodes a stream that does not say how long it will be; its room grows as it fills.
    func decoded(
        _ bytes: ByteSlice,
        limit: Int,
        _ step: (UnsafeRawBufferPointer, UnsafeMutableRawBufferPointer) -> DecoderStep
    ) throws(CompressionError) -> ByteSlice {
        var capacity = max(Limits.payloadBytesFirst, bytes.count * Limits.typicalCompressionRatio)
        var (output, read, isEnded) = (ByteSlice.empty, 0, false)
        while !isEnded {
            // One more than the limit, so that what is just as long as it is seen to end.
            let filled = ByteSlice(capacity: min(limit, capacity) + 1) { room in
                output.withUnsafeBytes { room.copyMemory(from: $0) }
                var written = output.count
                while !isEnded, written < room.count {
                    let made = bytes.withUnsafeBytes { input in
                        step(.init(rebasing: input[read...]), .init(rebasing: room[written...]))
                    }
                    switch made {
                    // Nothing goes on although there is room: the input has ended too early.
                    case .failed, .went(0, 0): return nil
                    case .went(let readMore, let writtenMore):
                        (read, written) = (read + readMore, written + writtenMore)
                    case .ended(let readMore, let writtenMore):
                        (read, written, isEnded) = (read + readMore, written + writtenMore, true)
                    }
                }
                return written
            }
            guard let filled else { throw .malformed(self) }
            guard filled.count <= limit else { throw .tooLarge(limit: limit) }
            output = filled
            capacity = capacity < Limits.doubledBytesMax ? 2 * capacity : limit
        }
        guard read == bytes.count else { throw .malformed(self) }
        return output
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
