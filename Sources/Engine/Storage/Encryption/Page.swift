internal import MartletModel

/// One page of an encrypted file or a part of one, split into frames that are not authenticated yet.
///
///     file    header · frames of page 0 · frames of page 1 · ...
///     header  MRTLENC1 · random file ID: 16 bytes
///     frame   offset of the plaintext: UInt64 · its length: UInt32 · record (see DataCipher)
///
/// No frame crosses a page boundary, so every page after the first begins with a frame header. The end
/// of a page that is too short for a frame is filled with zeros.
struct Page {
    /// Small enough for the copies of one frame to stay in the CPU cache.
    ///
    /// It is not a multiple of 4,096: such buffers lie a few bytes apart modulo 4,096, and AMD Zen 3 then
    /// copies between them 15 times more slowly.
    static let byteCount = 64_000
    static let magic = [UInt8]("MRTLENC1".utf8)
    static let fileHeaderBytes = 24
    static let frameHeaderBytes = 12
    static let frameOverheadBytes = frameHeaderBytes + DataCipher.overheadBytes

    /// The most plaintext that a page can hold.
    static let capacity = byteCount - frameOverheadBytes

    /// A larger offset is invalid, which keeps sums of offsets from overflowing.
    private static let offsetMax: UInt64 = 1 << 60

    struct Frame {
        /// Where the frame begins in the stored file.
        let position: Int

        /// The offsets of its plaintext; never empty.
        let range: Range<Int>

        var endPosition: Int { position + Page.frameOverheadBytes + range.count }

        var header: [UInt8] {
            var writer = ByteWriter(capacity: Page.frameHeaderBytes)
            writer.integer(UInt64(range.lowerBound))
            writer.integer(UInt32(range.count))
            return writer.bytes
        }
    }

    private let start: Int
    private let bytes: ByteSlice

    /// The frames before the first invalid or incomplete one.
    private(set) var frames: [Frame] = []

    /// `start` is the position of `bytes`: that of a page or of a frame.
    init(at start: Int, bytes: [UInt8]) {
        let page = ByteSlice(bytes)
        (self.start, self.bytes) = (start, page)
        var next = start == 0 ? Self.fileHeaderBytes : 0
        while next < page.count, let range = Self.range(inHeader: page[next..<page.count]) {
            let frame = Frame(position: start + next, range: range)
            next = frame.endPosition - start
            if next <= page.count { frames.append(frame) }
        }
    }

    var number: Int { start / Self.byteCount }

    /// Whether the file extends to the page's end, so that no frame can be added to it.
    var isFull: Bool { bytes.count == Self.byteCount }
    var isEmpty: Bool { bytes.isEmpty }

    func record(of frame: Frame) -> ByteSlice {
        bytes[(frame.position - start + Self.frameHeaderBytes)..<(frame.endPosition - start)]
    }

    /// Returns nil if `bytes` do not begin with a plausible frame header.
    static func range(inHeader bytes: ByteSlice) -> Range<Int>? {
        var reader = ByteReader(bytes)
        guard let offset = try? reader.integer(UInt64.self),
            let length = try? reader.integer(UInt32.self),
            offset <= offsetMax, length > 0, length <= capacity
        else { return nil }
        return Int(offset)..<Int(offset) + Int(length)
    }
}
