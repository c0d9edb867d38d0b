internal import MartletEnvironment
internal import MartletModel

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

    /// Whether one stored byte is wrong.
    ///
    /// Larger damage looks the same once in 280,000 times; the segment's checksums then fail.
    var isCorrected = false

    /// What the ledger must keep; nil protects every file that the reference may have named.
    var claim: JournalExtent? { isCorrected ? nil : extent }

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

    private static func checksum(of bytes: ByteSlice, number: Int) -> UInt32 {
        var checksum = CRC32C(continuing: UInt32(number + 1))
        checksum.add(bytes)
        return checksum.value
    }
}

extension SegmentReference {
    /// Every error in one byte, by its syndrome; a CRC is linear, so the data does not matter.
    private static let byteErrors: [UInt32: (position: Int, mask: UInt8)] = {
        let zeros = [UInt8](repeating: 0, count: encodedBytes)
        let base = syndrome(of: ByteSlice(zeros), number: 0)
        var errors: [UInt32: (position: Int, mask: UInt8)] = [:]
        for position in zeros.indices {
            for mask in 1...UInt8.max {
                var bytes = zeros
                bytes[position] = mask
                errors[syndrome(of: ByteSlice(bytes), number: 0) ^ base] = (position, mask)
            }
        }
        return errors
    }()

    /// Decodes `encodedBytes` bytes, of which one may be wrong.
    fileprivate init?(_ encoded: ByteSlice, number: Int) {
        var reader = ByteReader(encoded)
        let syndrome = Self.syndrome(of: encoded, number: number)
        if syndrome != 0 {
            guard let error = Self.byteErrors[syndrome] else { return nil }
            var bytes = encoded.array
            bytes[error.position] ^= error.mask
            reader = ByteReader(ByteSlice(bytes))
        }
        guard let position = try? reader.integer(UInt64.self),
            let stored = try? reader.integer(UInt64.self), stored <= position, position < 1 << 48,
            let extent = try? JournalExtent(&reader)
        else { return nil }
        self.init(position: Int(position), storedPosition: Int(stored), extent: extent)
        isCorrected = syndrome != 0
    }

    /// The bits in which the stored and the computed checksum differ.
    private static func syndrome(of bytes: ByteSlice, number: Int) -> UInt32 {
        var reader = ByteReader(bytes[encodedBytes - 4..<encodedBytes])
        guard let stored = try? reader.integer(UInt32.self) else {
            preconditionFailure("four bytes hold a checksum")
        }
        return stored ^ checksum(of: bytes[0..<encodedBytes - 4], number: number)
    }
}

/// The contents of a `.refs` file: references in order of position, decoded on demand.
///
/// A reference that cannot be corrected is nil. Lookups skip it, so the bytes from there to the next
/// reference are wrong and fail the segment's checksums.
struct ReferenceTable: RandomAccessCollection {
    var bytes = ByteSlice.empty

    /// A consecutive range of the logical segment.
    enum Piece {
        case stored(Range<Int>)
        case referenced(JournalExtent)

        var storedRange: Range<Int>? { if case .stored(let range) = self { range } else { nil } }
        var extent: JournalExtent? {
            if case .referenced(let extent) = self { extent } else { nil }
        }
    }

    var startIndex: Int { 0 }
    var endIndex: Int {
        (bytes.count + SegmentReference.encodedBytes - 1) / SegmentReference.encodedBytes
    }

    subscript(number: Int) -> SegmentReference? {
        let start = number * SegmentReference.encodedBytes
        let end = start + SegmentReference.encodedBytes
        return end <= bytes.count ? SegmentReference(bytes[start..<end], number: number) : nil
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
        let size = Swift.min(try disk.size(of: file), SegmentLimits.referenceFileBytesMax)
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
