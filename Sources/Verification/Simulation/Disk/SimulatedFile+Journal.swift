// Where a file's checksums reach, read off the formats in Journal.swift and SnapshotStore.swift.
extension SimulatedFile {
    /// Of a journal file the batches that later ones say were durable, as a crash may have torn the
    /// others; of a file of snapshots these, without what is between them; all of any other file.
    var checkedRanges: [Range<Int>] {
        if content.prefix(8).elementsEqual("MRTLJRNL".utf8) {
            return Self.provenBatches(in: content)
        }
        if content.prefix(8).elementsEqual("MRTLSNAP".utf8) { return Self.snapshots(in: content) }
        if content.prefix(8).elementsEqual("MRTLENC1".utf8), content.count >= 36 {
            // The header and the first frame, because a crash may have torn later ones.
            return [0..<min(content.count, 80 + Int(Self.integer(content, at: 32, byteCount: 4)))]
        }
        // Zeros end a segment's head.
        let isSegment = content.prefix(8).elementsEqual("MRTLSEGM".utf8) && content.count > 64
        if isSegment { return [0..<36, 64..<content.count] }
        return content.isEmpty ? [] : [0..<content.count]
    }

    /// Of a journal file; one that is used again has batches of its earlier number, which do not count.
    fileprivate var holdsBatches: Bool { Self.isBatch(at: 64, in: content) }

    private static func isBatch(at position: Int, in content: [UInt8]) -> Bool {
        position + 56 <= content.count
            && content[position..<position + 4].elementsEqual("RMTB".utf8)
            && content[position + 8..<position + 16] == content[16..<24]
    }

    private static func provenBatches(in content: [UInt8]) -> [Range<Int>] {
        var batches: [(number: UInt64, range: Range<Int>)] = []
        var proven: UInt64 = 0
        var position = 64
        while isBatch(at: position, in: content) {
            let end = position + 56 + Int(integer(content, at: position + 44, byteCount: 4))
            // Four bytes of zeros end a batch's header, and are in its checksum.
            batches.append((integer(content, at: position + 16, byteCount: 8), position..<end))
            proven = max(proven, integer(content, at: position + 24, byteCount: 8))
            position = (end + 63) / 64 * 64
        }
        return batches.filter { $0.number <= proven && $0.range.upperBound <= content.count }
            .map(\.range)
    }

    /// Each begins a block of 4 KiB; a crash may have torn the last of several.
    private static func snapshots(in content: [UInt8]) -> [Range<Int>] {
        let starts = stride(from: 0, to: content.count, by: 4_096)
            .filter { content[$0...].prefix(8).elementsEqual("MRTLSNAP".utf8) }
        return starts.prefix(max(1, starts.count - 1)).map { start in
            var end = start + 44 + Int(integer(content, at: start + 36, byteCount: 4))
            while case let length = integer(content, at: end, byteCount: 4), length < UInt32.max {
                end += 8 + Int(length)
            }
            return start..<end + 20
        }
    }

    /// Little-endian.
    private static func integer(_ content: [UInt8], at offset: Int, byteCount: Int) -> UInt64 {
        content[offset..<offset + byteCount].reversed().reduce(0) { $0 << 8 | UInt64($1) }
    }
}

extension SimulatedDisk {
    /// Those before the last two that hold batches: a node that dies time and again leaves empty ones
    /// behind the journal's end.
    var coldJournalFiles: [(path: String, size: Int)] {
        let journal = files.filter { $0.path.hasPrefix("journal/journal-") }
        let last = journal.lastIndex { file(at: $0.path)?.holdsBatches ?? false } ?? 0
        return Array(journal[..<last].dropLast())
    }
}
