import MartletCompression
import MartletKafkaWire
import MartletModel
import MartletStreams
import Testing

@testable import MartletClientCore

struct FetchedRecordsTests {
    /// Batches as a node sends them: stamped with their offsets.
    private static func log(_ batches: [ByteSlice]) -> ByteSlice {
        var writer = ByteWriter()
        var offset: Int64 = 0
        for bytes in batches {
            writer.integer(offset.byteSwapped)
            writer.slice(bytes[8..<bytes.count])
            offset += 2
        }
        return writer.slice
    }

    private static func batch(_ values: String..., producer: Int64? = nil) -> ByteSlice {
        var builder = BatchBuilder(
            attributes: BatchAttributes(isTransactional: producer != nil),
            producerID: ProducerID(producer ?? -1),
            producerEpoch: ProducerEpoch(producer == nil ? -1 : 0),
            baseSequence: producer == nil ? -1 : 0
        )
        for value in values { builder.add(key: nil, value: ByteSlice(value), timestamp: 5) }
        return builder.batch
    }

    private static func answer(
        _ records: ByteSlice,
        aborted: [(Int64, Int64)] = []
    ) -> FetchResponse.Partition {
        var answer = FetchResponse.Partition(records: RecordsPayload(records))
        answer.abortedTransactions = aborted.map {
            FetchResponse.AbortedTransaction(producerID: $0.0, firstOffset: $0.1)
        }
        return answer
    }

    @Test func recordsBeforeThePlaceAndACutBatchAreLeftOut() throws {
        let whole = Self.log([Self.batch("a", "b"), Self.batch("c", "d"), Self.batch("e", "f")])
        let cut = whole[0..<whole.count - 1]
        let fetched = try FetchedRecords(Self.answer(cut), from: 1, codecs: .system)
        #expect(fetched.records.map { $0.value?.text } == ["b", "c", "d"])
        #expect(fetched.records.map(\.offset.number) == [1, 2, 3])
        #expect(fetched.nextOffset == 4)
    }

    @Test(arguments: [0, 1])
    func batchesBeyondTheLimitAreLeftForTheNextFetch(bytesMax: Int) throws {
        let answer = Self.answer(Self.log([Self.batch("a", "b"), Self.batch("c", "d")]))
        let fetched = try FetchedRecords(answer, from: 1, codecs: .system, bytesMax: bytesMax)
        #expect(fetched.records.count == bytesMax && fetched.nextOffset == 1 + bytesMax)
    }

    @Test func aBatchWithTooManyRecordsIsReadInParts() throws {
        let answer = Self.answer(Self.log([Self.batch("a", "b", "c", "d")]))
        let bytesMax = MemoryLayout<Record>.stride
        for position: Int64 in [0, 2] {
            let part = try FetchedRecords(
                answer,
                from: position,
                codecs: .system,
                bytesMax: bytesMax
            )
            #expect(part.records.map(\.offset.number) == [position, position + 1])
            #expect(part.nextOffset == position + 2)
        }
    }

    @Test func whatWasAbortedIsLeftOutUpToItsMarker() throws {
        let marker = ControlRecord(verdict: .abort, coordinatorEpoch: 0)
            .batch(producerID: ProducerID(1), producerEpoch: ProducerEpoch(0), timestamp: 5)
        let log = Self.log([
            Self.batch("aborted", "too", producer: 1),
            Self.batch("kept", "by another", producer: 2),
            marker, Self.batch("committed", "later", producer: 1),
        ])
        let fetched = try FetchedRecords(
            Self.answer(log, aborted: [(1, 0)]),
            from: 0,
            codecs: .system
        )
        #expect(
            fetched.records.compactMap { $0.value?.text }
                == ["kept", "by another", "committed", "later"]
        )
        #expect(fetched.nextOffset == 8)
    }

    @Test func aDamagedBatchIsNotRead() throws {
        var bytes = Self.log([Self.batch("a", "b")]).array
        bytes[bytes.count - 1] ^= 1
        #expect(throws: KafkaClientError.self) {
            try FetchedRecords(Self.answer(ByteSlice(bytes)), from: 0, codecs: .system)
        }
    }
}
