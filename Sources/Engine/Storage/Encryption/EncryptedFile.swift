internal import FoundationEssentials
internal import MartletEnvironment
internal import MartletModel

/// An open append-only file whose content is stored as encrypted frames (see `Page`).
///
/// Each write adds frames and never rewrites a stored byte, so a torn write cannot damage what was
/// synced before it. Offsets refer to the plaintext, positions to the stored file.
final class EncryptedFile<Base: Disk> {
    private let disk: Base
    private let id: FileID
    private let path: String
    private let cipher: DataCipher

    /// The magic and the file ID, once they have been read or written.
    private var header: [UInt8] = []

    /// Where this handle's last write or truncation ended.
    private var end: End?
    private var lastPage: Page?
    private var lastFrame: (range: Range<Int>, plaintext: Data)?

    private struct End {
        var offset = 0
        var position = 0
    }

    init(_ id: FileID, at path: String, on disk: Base, cipher: DataCipher) {
        self.disk = disk
        self.id = id
        self.path = path
        self.cipher = cipher
    }

    /// The length of the plaintext, plus the stored bytes after the last authentic frame.
    ///
    /// Those are torn or corrupt. Counting them lets callers notice them, as in an unencrypted file.
    func size() throws(DiskError) -> Int {
        let stored = try disk.size(of: id)
        guard let last = try lastAuthenticFrame(before: .max, storedBytes: stored) else {
            return stored
        }
        return last.range.upperBound + max(0, stored - last.endPosition)
    }

    /// Returns only authenticated bytes: the result ends early at a torn or corrupt frame.
    func read(at offset: Int, count: Int) throws(DiskError) -> [UInt8] {
        if lastPage?.isFull == false { lastPage = nil }
        var bytes: [UInt8] = []
        bytes.reserveCapacity(count)
        while bytes.count < count, let (range, plaintext) = try frame(holding: offset + bytes.count)
        {
            let start = plaintext.startIndex + offset + bytes.count - range.lowerBound
            let stop = min(plaintext.endIndex, start + count - bytes.count)
            bytes.append(contentsOf: plaintext[start..<stop])
        }
        return bytes
    }

    /// Reads only the frames of some blocks; nil unless each block up to them began a frame, and they are intact.
    func readBlocks(
        in range: Range<Int>,
        blocksBefore: (Int) -> Int
    ) throws(DiskError) -> [UInt8]? {
        guard var position = try position(ofBlockAt: range.lowerBound, blocksBefore) else {
            return nil
        }
        var bytes: [UInt8] = []
        bytes.reserveCapacity(range.count)
        while bytes.count < range.count {
            let rest = (range.lowerBound + bytes.count)..<range.upperBound
            let room = Page.byteCount - position % Page.byteCount
            let count = min(room, Self.storedBytes(of: rest, blocksBefore))
            let part = Page(at: position, bytes: try disk.read(id, at: position, count: count))
            guard !part.frames.isEmpty else { return nil }
            for frame in part.frames {
                guard frame.range.lowerBound == range.lowerBound + bytes.count,
                    let plaintext = try open(frame, in: part)
                else { return nil }
                bytes.append(contentsOf: plaintext)
            }
            position += room
        }
        return bytes.count == range.count ? bytes : nil
    }

    /// Finds the block's page by the first frame header, and counts the frames from there.
    private func position(
        ofBlockAt offset: Int,
        _ blocksBefore: (Int) -> Int
    ) throws(DiskError) -> Int? {
        // The end of each page adds at most one frame's overhead to this.
        let least = Page.fileHeaderBytes + Self.storedBytes(of: 0..<offset, blocksBefore)
        for number in (least / Page.byteCount...least / Page.capacity).reversed() {
            guard let start = try firstOffset(inPage: number), start <= offset else { continue }
            return max(number * Page.byteCount, Page.fileHeaderBytes)
                + Self.storedBytes(of: start..<offset, blocksBefore)
        }
        return nil
    }

    /// The size of the frames of `range` within one page, if its start and each block in it begin one.
    private static func storedBytes(of range: Range<Int>, _ blocksBefore: (Int) -> Int) -> Int {
        guard !range.isEmpty else { return 0 }
        let later = blocksBefore(range.upperBound) - blocksBefore(range.lowerBound + 1)
        return range.count + (1 + max(0, later)) * Page.frameOverheadBytes
    }

    /// Truncates the file to `offset` and appends `slices`, of which each block gets its own frames.
    func write(at offset: Int, _ slices: [ByteSlice], blockLengths: [Int] = []) throws(DiskError) {
        var end = try cut(at: offset)
        var stored: [ByteSlice] = []
        let position = end.position
        // The zeros get frames of their own, so that the file can be truncated to `offset` again.
        var gap = SliceReader([ByteSlice([UInt8](repeating: 0, count: offset - end.offset))])
        seal(gap.remaining, from: &gap, at: &end, into: &stored)
        var source = SliceReader(slices)
        for length in blockLengths { seal(length, from: &source, at: &end, into: &stored) }
        seal(source.remaining, from: &source, at: &end, into: &stored)
        precondition(
            end.position == stored.reduce(position) { $0 + $1.count },
            "frames must be stored at the positions that they authenticate"
        )
        (self.end, lastPage) = (nil, nil)
        if !stored.isEmpty { try disk.write(id, at: position, stored) }
        self.end = end
    }

    /// Removes everything after the last authentic frame that begins before `offset`.
    private func cut(at offset: Int) throws(DiskError) -> End {
        let stored = try disk.size(of: id)
        if let end, end.offset <= offset, end.position == stored { return end }
        let last = offset == 0 ? nil : try lastAuthenticFrame(before: offset, storedBytes: stored)
        let kept = last.map { End(offset: $0.range.upperBound, position: $0.endPosition) } ?? End()
        guard kept.offset <= offset else {
            // Encrypting the start of the frame again would put synced data at risk.
            throw .failed(
                path: path,
                reason: "cannot truncate an encrypted file at byte \(offset), where no write ended"
            )
        }
        (end, lastPage, lastFrame) = (nil, nil, nil)
        if kept.position < stored { try disk.truncate(id, to: kept.position) }
        return kept
    }

    private func seal(
        _ count: Int,
        from source: inout SliceReader,
        at end: inout End,
        into stored: inout [ByteSlice]
    ) {
        precondition(count <= source.remaining, "the blocks are longer than their slices")
        let stop = end.offset + count
        while end.offset < stop {
            if end.position == 0 {
                header = Page.magic + cipher.randomBytes(Page.fileHeaderBytes - Page.magic.count)
                stored.append(ByteSlice(header))
                end.position = header.count
            }
            let room = Page.byteCount - end.position % Page.byteCount
            guard room > Page.frameOverheadBytes else {
                stored.append(ByteSlice([UInt8](repeating: 0, count: room)))
                end.position += room
                continue
            }
            let plaintext = source.take(
                upTo: min(stop - end.offset, room - Page.frameOverheadBytes)
            )
            let range = end.offset..<end.offset + plaintext.count
            let frame = Page.Frame(position: end.position, range: range)
            let bytes = cipher.sealRecord(plaintext, context: context(frame), after: frame.header)
            stored.append(ByteSlice(bytes))
            end = End(offset: range.upperBound, position: frame.endPosition)
        }
    }

    /// Binds a frame to its file and to its place in it.
    private func context(_ frame: Page.Frame) -> [UInt8] {
        var writer = ByteWriter(appendingTo: header + frame.header)
        writer.integer(UInt64(frame.position))
        return writer.bytes
    }

    private func open(_ frame: Page.Frame, in page: Page) throws(DiskError) -> Data? {
        if header.count < Page.fileHeaderBytes {
            header = try disk.read(id, at: 0, count: Page.fileHeaderBytes)
        }
        let plaintext = cipher.openRecord(page.record(of: frame), context: context(frame))
        precondition(
            plaintext.map { $0.count == frame.range.count } ?? true,
            "an authentic frame must fill its range"
        )
        return plaintext
    }

    private func lastAuthenticFrame(
        before offset: Int,
        storedBytes: Int
    ) throws(DiskError) -> Page.Frame? {
        lastPage = nil
        for number in (0..<(storedBytes + Page.byteCount - 1) / Page.byteCount).reversed() {
            let page = try page(number)
            for frame in page.frames.reversed() where frame.range.lowerBound < offset {
                if try open(frame, in: page) != nil { return frame }
            }
        }
        return nil
    }

    private func frame(
        holding offset: Int
    ) throws(DiskError) -> (range: Range<Int>, plaintext: Data)? {
        if let lastFrame, lastFrame.range.contains(offset) { return lastFrame }
        var page = try self.page(try pageNumber(notAfter: offset))
        while !page.isEmpty, (page.frames.first?.range.lowerBound ?? 0) <= offset {
            for frame in page.frames where frame.range.contains(offset) {
                guard let plaintext = try open(frame, in: page) else { continue }
                lastFrame = (frame.range, plaintext)
                return lastFrame
            }
            guard page.isFull else { break }
            page = try self.page(page.number + 1)
        }
        return nil
    }

    /// Returns the page that holds `offset`, or one shortly before it.
    ///
    /// Each step assumes full pages and so cannot overshoot, which keeps the search away from a torn
    /// tail. With large writes, pages are almost full and one step is enough.
    private func pageNumber(notAfter offset: Int) throws(DiskError) -> Int {
        var (number, start) = (0, 0)
        if let lastPage, let first = lastPage.frames.first, first.range.lowerBound <= offset {
            (number, start) = (lastPage.number, first.range.lowerBound)
        }
        var step = (offset - start) / Page.capacity
        while step > 0 {
            if let found = try firstOffset(inPage: number + step), found > start, found <= offset {
                (number, start) = (number + step, found)
                step = (offset - start) / Page.capacity
            } else {
                step /= 2
            }
        }
        return number
    }

    /// What the page's first frame header claims; nil if there is none.
    private func firstOffset(inPage number: Int) throws(DiskError) -> Int? {
        guard number > 0 else { return 0 }
        let bytes = try disk.read(id, at: number * Page.byteCount, count: Page.frameHeaderBytes)
        return Page.range(inHeader: ByteSlice(bytes))?.lowerBound
    }

    private func page(_ number: Int) throws(DiskError) -> Page {
        if let lastPage, lastPage.number == number { return lastPage }
        let bytes = try disk.read(id, at: number * Page.byteCount, count: Page.byteCount)
        let page = Page(at: number * Page.byteCount, bytes: bytes)
        lastPage = page
        return page
    }
}
