import MartletCompression
import MartletModel
import MartletStreams
import Testing

private let codecs = CompressionCodec.allCases.filter { $0 != .none }

/// Bytes that every codec makes shorter: some that repeat only after a while.
private func text(_ count: Int) -> ByteSlice {
    var state: UInt32 = 1
    let letters = (0..<997).map { _ in
        state = state &* 1_664_525 &+ 1_013_904_223
        return UInt8(ascii: "a") + UInt8(state >> 28)
    }
    var bytes: [UInt8] = []
    while bytes.count < count { bytes += letters }
    return ByteSlice(bytes)[0..<count]
}

@Suite struct CompressionTests {
    @Test(arguments: codecs)
    func whatWasCompressedComesBack(_ codec: CompressionCodec) throws {
        for count in [0, 1, 100, 16_384, 16_385, 300_000, 5 << 20] {
            let bytes = text(count)
            let compressed = try #require(codec.compressed(bytes))
            #expect(try codec.decompressed(compressed) == bytes, "\(count) bytes")
            #expect(count < 10_000 || compressed.count < count * 3 / 4)
        }
    }

    @Test func nothingIsDoneWhereNothingWasCompressed() throws {
        #expect(try CompressionCodec.none.decompressed("abc") == "abc")
        #expect(CompressionCodec.none.compressed("abc") == "abc")
    }

    @Test(arguments: codecs)
    func aBombIsRefusedAtItsLimit(_ codec: CompressionCodec) throws {
        let bomb = try #require(codec.compressed(ByteSlice([UInt8](repeating: 0, count: 1 << 20))))
        #expect(bomb.count < 64 << 10)
        #expect(try codec.decompressed(bomb, limit: 1 << 20).count == 1 << 20)
        for limit in [0, 1, 100_000, 1 << 20 - 1] {
            #expect(throws: CompressionError.tooLarge(limit: limit)) {
                try codec.decompressed(bomb, limit: limit)
            }
        }
    }

    @Test(arguments: codecs)
    func whatEndsEarlyOrGoesOnIsMalformed(_ codec: CompressionCodec) throws {
        let compressed = try #require(codec.compressed(text(300)))
        for count in 0..<compressed.count {
            #expect(throws: CompressionError.malformed(codec), "\(count) bytes") {
                try codec.decompressed(compressed[0..<count])
            }
        }
        #expect(throws: CompressionError.malformed(codec)) {
            try codec.decompressed(ByteSlice(compressed.array + [0]))
        }
    }

    @Test(arguments: codecs)
    func garbageIsMalformed(_ codec: CompressionCodec) {
        #expect(throws: CompressionError.malformed(codec)) {
            try codec.decompressed(ByteSlice([UInt8](repeating: 0xff, count: 100)))
        }
    }

    /// A few bytes that promise four gigabytes.
    @Test func aPromiseIsNotBelieved() {
        #expect(throws: CompressionError.malformed(.snappy)) {
            try CompressionCodec.snappy.decompressed(ByteSlice([0xff, 0xff, 0xff, 0xff, 0x0f, 0]))
        }
    }

    @Test func javasFramesOfSnappyMayBeMany() throws {
        let head: [UInt8] = [0x82, 0x53, 0x4e, 0x41, 0x50, 0x50, 0x59, 0, 0, 0, 0, 1, 0, 0, 0, 1]
        var frames = head
        for part in ["first ", "second ", "third"] as [ByteSlice] {
            let block = try #require(CompressionCodec.snappy.compressed(part))
            frames += [0, 0, 0, UInt8(block.count)] + block.array
        }
        let codec = CompressionCodec.snappy
        #expect(try codec.decompressed(ByteSlice(frames)) == "first second third")
        #expect(try codec.decompressed(ByteSlice(head)) == "")
        #expect(throws: CompressionError.tooLarge(limit: 17)) {
            try codec.decompressed(ByteSlice(frames), limit: 17)
        }
        #expect(throws: CompressionError.malformed(.snappy)) {
            try codec.decompressed(ByteSlice(frames.dropLast()))
        }
    }
}
