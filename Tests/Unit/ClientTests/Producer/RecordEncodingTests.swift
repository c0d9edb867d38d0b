import MartletClientCore
import MartletModel
import Testing

@testable import MartletClient

struct RecordEncodingTests {
    private let records: [ProducedRecord] = (0..<200).map { (index: Int) in
        let value = ByteSlice([UInt8](repeating: 7, count: index * 3))
        let name = ByteSlice("a")
        let headers: [(name: ByteSlice, value: ByteSlice?)] = [(name, nil), (name, value)]
        return ProducedRecord(
            key: index % 3 == 0 ? nil : ByteSlice("key \(index)"),
            value: index % 7 == 0 ? nil : value,
            headers: index % 2 == 0 ? [] : headers,
            timestamp: Int64(1_000_000 + (index * 7_919) % 50_000 - 25_000 * (index % 2))
        )
    }

    private func encoded(_ records: some Collection<ProducedRecord>) -> EncodedRecords {
        var encoded = EncodedRecords(codec: .none, baseTimestamp: records.first?.timestamp ?? 0)
        for record in records { encoded.append(record) }
        return encoded
    }

    private func bytes(_ records: EncodedRecords) -> ByteSlice? {
        records.batch(ProducerIdentity(id: 9, epoch: 3), sequence: 41, isTransactional: true)?
            .joined
    }

    @Test func aBatchEqualsThatOfTheServersBuilder() {
        var builder = BatchBuilder(attributes: BatchAttributes(isTransactional: true))
        builder.sign(ProducerID(9), ProducerEpoch(3), baseSequence: 41)
        for record in records {
            builder.add(
                key: record.key,
                value: record.value,
                timestamp: record.timestamp,
                headers: record.headers
            )
        }
        #expect(bytes(encoded(records)) == builder.batch)
        #expect(encoded(records).byteCount == builder.batch.count)
    }

    @Test func halvesEqualBatchesOfTheirRecords() {
        let (first, second) = encoded(records.prefix(199)).halves()
        #expect(bytes(first) == bytes(encoded(records[..<99])))
        #expect(bytes(second) == bytes(encoded(records[99..<199])))
    }

    /// The hashes are those in Kafka's own tests of its Java client.
    @Test(
        arguments: [
            ("21", -973_932_308), ("foobar", -790_332_482),
            ("a-little-bit-long-string", -985_981_536),
            ("a-little-bit-longer-string", -1_486_304_829), ("abc", 479_470_107),
            ("lkjh234lh9fiuh90y23oiuhsafujhadof229phr9h19h89h8", -58_897_971),
        ] as [(String, Int32)]
    )
    func murmur2MatchesTheJavaClient(_ key: String, hash: Int32) {
        #expect(
            Partitioner.murmur2.partition(ofKey: Array(key.utf8), among: 1 << 31) == hash & .max
        )
    }

    @Test func crc32HasItsStandardCheckValueAndIgnoresEmptyKeys() {
        let partition = Partitioner.crc32.partition(
            ofKey: Array("123456789".utf8),
            among: 1_000_003
        )
        #expect(partition == Int32(0xcbf4_3926 % 1_000_003 as Int))
        #expect(Partitioner.crc32.partition(ofKey: [], among: 4) == nil)
        #expect(Partitioner.murmur2.partition(ofKey: [], among: 4) != nil)
        #expect(Partitioner.murmur2.partition(ofKey: [1], among: 0) == nil)
    }
}
