import Foundation
import MartletCompression
import MartletModel
import MartletStreams
import Testing

/// A batch that a client compressed; `Tests/Conformance/kafka/batch_vectors.py` writes them.
struct ClientsBatch: CustomTestStringConvertible {
    let client: String
    let codec: String
    let bytes: ByteSlice

    var testDescription: String { "\(client) \(codec)" }

    static let all: [ClientsBatch] = {
        let file = URL(filePath: #filePath).deletingLastPathComponent()
            .appending(path: "Vectors/clients.txt")
        let lines = (try? String(contentsOf: file, encoding: .utf8))?.split(separator: "\n") ?? []
        return lines.dropFirst().map { line in
            let words = line.split(separator: " ")
            let digits = words[2].utf8.map { UInt8($0 <= 57 ? $0 - 48 : $0 - 87) }
            let bytes = stride(from: 0, to: digits.count, by: 2).map {
                digits[$0] << 4 | digits[$0 + 1]
            }
            return ClientsBatch(
                client: String(words[0]),
                codec: String(words[1]),
                bytes: ByteSlice(bytes)
            )
        }
    }()
}

@Suite struct BatchTests {
    private static let compacted = ProduceRules(isCompacted: true)

    /// A batch of two records, the second without a key unless one is given.
    private static func batch(
        _ codec: CompressionCodec,
        secondKey: ByteSlice? = nil,
        payload: ByteSlice? = nil
    ) throws -> RecordBatch {
        var builder = BatchBuilder(attributes: BatchAttributes(codec: codec))
        builder.add(key: "a", value: "1", timestamp: 1_000)
        builder.add(key: secondKey, value: "2", timestamp: 1_001)
        let payload = try payload ?? #require(codec.compressed(builder.records))
        return try RecordBatch.produced(
            builder.batch(holding: payload),
            under: compacted
        )
    }

    @Test func allClientsAndCodecsAreThere() {
        #expect(ClientsBatch.all.count == 16)
        #expect(Set(ClientsBatch.all.map(\.codec)) == ["gzip", "snappy", "lz4", "zstd"])
    }

    @Test(arguments: ClientsBatch.all)
    func aClientsRecordsAreRead(_ sent: ClientsBatch) throws {
        let batch = try RecordBatch.produced(sent.bytes, under: Self.compacted)
        #expect(batch.header.attributes.codec.map { "\($0)" } == sent.codec)
        #expect(try batch.normalized(under: Self.compacted, now: .max / 2).payload == batch.payload)
        var records = batch.records(in: try batch.decompressedPayload())
        for number in 0..<60 {
            let record = try #require(try records.next())
            #expect(record.key == ByteSlice("key-\(number % 10)"))
            let value = "value \(number) " + String(repeating: "x", count: 50)
            #expect(record.value == ByteSlice(value))
        }
        #expect(try records.next() == nil)
    }

    @Test(arguments: CompressionCodec.allCases)
    func aCompactedTopicNeedsKeysInWhateverIsCompressed(_ codec: CompressionCodec) throws {
        _ = try Self.batch(codec, secondKey: "b").normalized(under: Self.compacted, now: 0)
        let keyless = try Self.batch(codec)
        #expect(
            try keyless.normalized(under: ProduceRules(), now: 0).bytes.isIdentical(
                to: keyless.bytes
            )
        )
        #expect(throws: BatchError.recordsInvalid([InvalidRecord(index: 1, .keyMissing)])) {
            try keyless.normalized(under: Self.compacted, now: 0)
        }
    }

    @Test(arguments: CompressionCodec.allCases, CompressionCodec.allCases)
    func aBatchIsNormalized(from source: CompressionCodec, to target: CompressionCodec) throws {
        let expected = try Self.batch(target)
        var records = try expected.decompressedPayload().array
        // The first record's offset delta.
        records[3] = 14
        let misnumbered = try Self.batch(source, payload: source.compressed(ByteSlice(records)))
        for batch in [try Self.batch(source), misnumbered] {
            for wrong in [-1, 1_000, .max] as [Int64] {
                let sent = try batch.withMaxTimestamp(wrong, type: .createTime)
                #expect(try sent.normalized(under: ProduceRules(codec: target), now: 0) == expected)
            }
        }
    }

    @Test(arguments: [(27, true), (28, false)] as [(UInt8, Bool)])
    func zstdWithAWindowThatConsumersRejectIsRecompressed(windowLog: UInt8, isKept: Bool) throws {
        let records = try Self.batch(.none).payload.array
        let header: [UInt8] = [0x28, 0xb5, 0x2f, 0xfd, 0, (windowLog - 10) << 3]
        let lastRawBlock: [UInt8] = [UInt8(records.count) << 3 | 1, 0, 0]
        let sent = try Self.batch(.zstd, payload: ByteSlice(header + lastRawBlock + records))
        let expected = try isKept ? sent : Self.batch(.zstd)
        #expect(try sent.normalized(under: ProduceRules(), now: 0) == expected)
    }

    @Test func theSizeLimitAppliesAfterRecompression() throws {
        let batch = try Self.batch(.none)
        let rules = ProduceRules(batchBytesMax: batch.bytes.count, codec: .gzip)
        let byteCount = try Self.batch(.gzip).bytes.count
        #expect(throws: BatchError.tooLarge(byteCount: byteCount, limit: batch.bytes.count)) {
            try batch.normalized(under: rules, now: 0)
        }
    }

    @Test func recordsThatCannotBeDecompressedAreTheClientsFault() throws {
        #expect(throws: BatchError.decompressionFailed(.zstd)) {
            try Self.batch(.zstd, payload: "no such thing").normalized(
                under: Self.compacted,
                now: 0
            )
        }
        let zeros = ByteSlice(
            [UInt8](repeating: 0, count: MartletCompression.Limits.payloadBytesMax + 1)
        )
        let bomb = try #require(CompressionCodec.zstd.compressed(zeros))
        let error = BatchError.recordsTooLarge(limit: MartletCompression.Limits.payloadBytesMax)
        #expect(throws: error) {
            try Self.batch(.zstd, payload: bomb).normalized(under: Self.compacted, now: 0)
        }
    }
}
