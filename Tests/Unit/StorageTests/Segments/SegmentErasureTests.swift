import MartletCheckers
import MartletCompression
import MartletEnvironment
import MartletModel
import MartletStorage
import MartletStreams
import Testing

struct SegmentErasureTests {
    private let disk = MemoryDisk()

    /// A hundred batches of ten records, by every codec in turn, trimmed after their flush.
    private func segments(trimmedTo start: Offset) throws -> Segments<MemoryDisk> {
        var partition = Partition()
        for round in 0..<100 {
            let codec = CompressionCodec.allCases[round % 5]
            var builder = BatchBuilder(attributes: BatchAttributes(codec: codec))
            for _ in 0..<10 { builder.add(key: nil, value: "value", timestamp: 1) }
            let batch = builder.batch(holding: try #require(codec.compressed(builder.records)))
            _ = try partition.append(batch, epoch: LeaderEpoch(2), at: .zero).get()
        }
        let segments = try opened(on: disk)
        _ = try segments.flush(partition)
        _ = try partition.deleteRecords(before: start, at: .zero).get()
        try segments.sweep(behind: try segments.flush(partition))
        return segments
    }

    private func offsets(in segments: Segments<MemoryDisk>) throws -> [Int64] {
        var found: [Int64] = []
        for batch in try segments.all(from: 0) {
            #expect(batch.hasSoundChecksum)
            let whole = try RecordBatch(batch.stamped)
            var records = whole.records(in: try whole.decompressedPayload())
            while let record = try records.next() { found.append(record.offset.number) }
        }
        return found
    }

    @Test(arguments: [1, 10, 15, 25, 535, 999] as [Int64])
    func exactlyTheRecordsBeforeTheLogStartGo(start: Int64) throws {
        let segments = try segments(trimmedTo: Offset(start))
        #expect(try segments.eraseNext(logStart: Offset(start), before: .zero) != nil)
        #expect(try segments.eraseNext(logStart: Offset(start), before: .zero) == nil)
        #expect(try !segments.removeLeftovers())
        let manifest = segments.manifest
        try segments.sweep(behind: manifest)
        #expect(try segments.removeLeftovers())
        #expect(disk.files.keys.count { $0.hasSuffix(".log") } == manifest.segments.count)
        disk.crash()
        #expect(try offsets(in: opened(on: disk, manifest: manifest)) == Array(start..<1_000))
    }

    @Test func aFullDiskLeavesTheSegmentAsItWas() throws {
        let segments = try segments(trimmedTo: Offset(15))
        let (manifest, paths) = (segments.manifest, disk.files.keys.sorted())
        disk.capacity = disk.files.values.reduce(500) { $0 + $1.bytes.count }
        #expect(throws: StorageError.self) {
            try segments.eraseNext(logStart: Offset(15), before: .zero)
        }
        #expect(segments.manifest == manifest && disk.files.keys.sorted() == paths)
        #expect(try offsets(in: segments) == Array(0..<1_000))
    }
}
