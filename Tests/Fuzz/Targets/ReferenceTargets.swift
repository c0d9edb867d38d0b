import MartletModel

@testable import MartletStorage

/// A segment's references to journal files; the target adds the checksums, which a fuzzer cannot guess.
extension FuzzTarget {
    static let referenceTargets = [
        FuzzTarget("segment-references", samples: { [referenceSample] }, references)
    ]

    private static var referenceSample: ByteSlice {
        var writer = ByteWriter()
        for (position, stored) in [(20, 20), (140, 40)] {
            for number in [position, stored] { writer.integer(UInt32(number)) }
            for number in [1, 2, 3] { writer.integer(UInt64(number)) }
            for number in [64, 500, position, 100] { writer.integer(UInt32(number)) }
        }
        return writer.slice
    }

    private static func references(_ input: ByteSlice, _ run: FuzzRun) {
        var (reader, file) = (ByteReader(input), ByteWriter())
        while let position = try? reader.integer(UInt32.self),
            let stored = try? reader.integer(UInt32.self),
            let extent = try? JournalExtent(&reader)
        {
            let reference = SegmentReference(
                position: Int(position),
                storedPosition: Int(stored),
                extent: extent
            )
            file.slice(reference.encoded(number: file.count / SegmentReference.encodedBytes))
        }
        for range in [0..<1 << 32, 100..<200] {
            var byteCount = 0
            for piece in ReferenceTable(bytes: file.slice).pieces(of: range) {
                switch piece {
                case .stored(let part):
                    run.expect(part.lowerBound >= 0, "a piece starts before the file")
                    byteCount += part.count
                case .referenced(let extent): byteCount += extent.byteCount
                }
            }
            run.expect(byteCount == range.count, "the pieces of \(range) have \(byteCount) bytes")
        }
    }
}
