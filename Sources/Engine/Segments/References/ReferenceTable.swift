internal import MartletBytes
internal import MartletEnvironment
internal import MartletJournal

/// A range of a segment whose bytes are in a journal file.
///
///     position, stored position: UInt64 · extent (see JournalExtent) · CRC-32C: UInt32
///
/// The checksum is seeded with the reference's number in its file, counted from one.
struct SegmentReference {
    static let encodedBytes = 20 + JournalExtent.encodedBytes

    /// The start of the range in the logical segment.
    let position: Int

    /// The position in the `.log` file of the bytes that follow the range.
    let storedPosition: Int
    let extent: JournalExtent

    var end: Int { position + extent.byteCount }

    /// The bytes of this and all earlier references, which the `.log` file omits.
    var omittedBytes: Int { end - storedPosition }

    func encoded(number: Int) -> ByteSlice {
        var writer = ByteWriter(capacity: Self.encodedBytes)
        writer.integer(UInt64(position))
        writer.integer(UInt64(storedPosition))
        extent.encode(into: &writer)
        writer.integer(Self.checksum(of: writer.slice, number: number))
        return writer.slice
    }

    fileprivate static func checksum(of bytes: ByteSlice, number: Int) -> UInt32 {
        var checksum = CRC32C(continuing: UInt32(number + 1))
        checksum.add(bytes)
        return checksum.value
    }
}

/// The contents of a `.refs` file: references in order of position, decoded on demand.
///
/// A torn or corrupt reference is nil. Lookups skip it, so the bytes from there to the next reference
/// are wrong and fail the segment's checksums.
struct ReferenceTable: RandomAccessCollection {
    var bytes = ByteSlice.empty

    /// A consecutive range of the logical segment.
    enum Piece {
        case stored(Range<Int>)
        case referenced(JournalExtent)
    }

    var startIndex: Int { 0 }
    var endIndex: Int {
        (bytes.count + SegmentReference.encodedBytes - 1) / SegmentReference.encodedBytes
    }

    subscript(number: Int) -> SegmentReference? {
        let start = number * SegmentReference.encodedBytes
        let end = start + SegmentReference.encodedBytes
        guard end <= bytes.count else { return nil }
        var reader = ByteReader(bytes[start..<end])
        guard let position = try? reader.integer(UInt64.self),
            let stored = try? reader.integer(UInt64.self), stored <= position, position < 1 << 48,
            let extent = try? JournalExtent(&reader),
            let checksum = try? reader.integer(UInt32.self),
            checksum == SegmentReference.checksum(of: bytes[start..<end - 4], number: number)
        else { return nil }
        return SegmentReference(
            position: Int(position),
            storedPosition: Int(stored),
            extent: extent
        )
    }

    /// Returns the last valid reference that starts before `position`, and the count up to it.
    func head(before position: Int) -> (count: Int, last: SegmentReference?) {
        var (low, high) = (0, count)
        var last: SegmentReference?
        while low < high {
            let middle = (low + high) / 2
            if let number = self[middle..<high].firstIndex(where: { $0 != nil }),
                let reference = self[number], reference.position < position
            {
                (low, last) = (number + 1, reference)
            } else {
                high = middle
            }
        }
        return (low, last)
    }

    /// Divides a logical range by where its bytes are.
    func pieces(of range: Range<Int>) -> [Piece] {
        var pieces: [Piece] = []
        var (position, omitted) = (range.lowerBound, 0)
        func addStored(upTo end: Int) {
            guard position < end else { return }
            pieces.append(.stored(position - omitted..<end - omitted))
            position = end
        }
        for case let reference? in self[Swift.max(0, head(before: position).count - 1)...] {
            guard reference.position < range.upperBound else { break }
            addStored(upTo: reference.position)
            let end = Swift.min(reference.end, range.upperBound)
            if position < end {
                let part = position - reference.position..<end - reference.position
                pieces.append(.referenced(reference.extent[part]))
                position = end
            }
            omitted = reference.omittedBytes
        }
        addStored(upTo: range.upperBound)
        return pieces
    }
}

extension ReferenceTable {
    /// Reads a reference file; a missing one is nil.
    init?(at path: String, on disk: some Disk) throws(DiskError) {
        let file: FileID
        do throws(DiskError) { file = try disk.open(path, .read) } catch .notFound { return nil }
        defer { disk.close(file) }
        let size = Swift.min(try disk.size(of: file), Limits.referenceFileBytesMax)
        var contents = try disk.read(file, at: 0, count: size)
        // A read ends at an encrypted frame that fails authentication, but later frames may be intact.
        while contents.count < size {
            let length = SegmentReference.encodedBytes
            let next = Swift.min(size, (contents.count / length + 1) * length)
            contents += repeatElement(0, count: next - contents.count)
            if next < size { contents += try disk.read(file, at: next, count: size - next) }
        }
        self.init(bytes: ByteSlice(contents))
    }
}
