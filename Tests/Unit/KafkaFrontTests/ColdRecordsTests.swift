import Foundation
import MartletGroups
import MartletKafkaWire
import MartletModel
import MartletNodeRuntime
import MartletStreams
import Testing

@testable import MartletKafkaFront

/// Records that memory has no room for, as a client sees them.
@Suite struct ColdRecordsTests {
    private let disk: BrokerDisk
    private let broker: Broker
    private let client: Client

    /// 400 batches of a kilobyte, a millisecond apart, in a memory for 64 of them.
    init() throws {
        disk = try BrokerDisk()
        broker = Broker(recordMemoryBytes: 64 << 10, disk: disk)
        try broker.create("orders")
        client = Client(broker)
        try produce(0..<400)
    }

    private func produce(_ times: Range<Int64>, to topic: ByteSlice = "orders") throws {
        for number in times {
            var builder = BatchBuilder()
            let value = ByteSlice("\(number)" + String(repeating: "-", count: 900))
            builder.add(key: nil, value: value, timestamp: Self.start + number)
            let answer: ProduceResponse = try client.ask(
                ProduceRequest(builder.batch, to: topic),
                version: 9
            )
            try #require(answer.topics.first?.partitions.first?.errorCode == KafkaErrorCode.none)
            if number % 10 == 0 { broker.pass(milliseconds: 50) }
        }
    }

    private static let start = Broker.wallTime - 1_000

    private func fetched(
        from offset: Int64,
        bytesMax: Int32,
        by client: Client? = nil
    ) throws -> FetchResponse.Partition {
        let client = client ?? self.client
        let response: FetchResponse = try client.ask(
            fetch(from: offset, bytesMax: bytesMax),
            version: 11
        )
        return try #require(response.topics.first?.partitions.first)
    }

    private func fetch(from offset: Int64, bytesMax: Int32) -> FetchRequest {
        FetchRequest(
            maxWaitMs: 0,
            minBytes: 1,
            topics: [
                FetchRequest.Topic(
                    name: "orders",
                    partitions: [
                        FetchRequest.Partition(
                            index: 0,
                            fetchOffset: offset,
                            partitionMaxBytes: bytesMax
                        )
                    ]
                )
            ]
        )
    }

    private func offsets(_ partition: FetchResponse.Partition) throws -> [Int64] {
        var rest = try #require(partition.records).joined
        var offsets: [Int64] = []
        while let count = RecordBatch.byteCount(atStartOf: rest) {
            let batch = try RecordBatch(rest[0..<count])
            #expect(batch.hasSoundChecksum)
            offsets.append(batch.header.baseOffset.number)
            rest = rest[count..<rest.count]
        }
        return offsets
    }

    @Test func everythingIsFetchedFromItsFirstOffset() throws {
        #expect(broker.shard.recordBytes <= 64 << 10)
        var found: [Int64] = []
        while found.count < 400 {
            let partition = try fetched(from: Int64(found.count), bytesMax: 20_000)
            #expect(partition.errorCode == .none)
            #expect(partition.highWatermark == 400)
            let offsets = try offsets(partition)
            try #require(!offsets.isEmpty)
            found += offsets
        }
        #expect(found == Array(0..<400))
        #expect(disk.readCount > 10)
    }

    @Test(arguments: [(100, [1, 0]), (1_500, [1, 1]), (100, [0, 1])] as [(Int32, [Int])])
    func onlyTheFirstPartitionWithRecordsExceedsItsLimit(bytesMax: Int32, batchCounts: [Int]) throws
    {
        try broker.create("other")
        try produce(0..<100, to: "other")
        if batchCounts[0] == 0 {
            // Only the first topic's segment is that large.
            try disk.damageSegments { if $0.count > 200_000 { $0 = Data(count: $0.count) } }
        }
        var request = fetch(from: 0, bytesMax: bytesMax)
        request.topics.append(.init(name: "other", partitions: request.topics[0].partitions))
        let response: FetchResponse = try client.ask(request, version: 11)
        let sizes = response.topics.map { $0.partitions[0].records?.count ?? 0 }
        #expect(sizes.map { $0 / 900 } == batchCounts)
    }

    @Test func aPartitionKeepsItsLimitIfItSharesTheReadOfAnotherFetch() throws {
        try broker.create("other")
        try produce(0..<100, to: "other")
        var request = fetch(from: 0, bytesMax: 100)
        let second = Client(broker)
        broker.node.storage[0].holdsReads = true
        try client.send(request, version: 11)
        request.topics.insert(.init(name: "other", partitions: request.topics[0].partitions), at: 0)
        try second.send(request, version: 11)
        broker.node.storage[0].holdsReads = false
        broker.turn()
        let response: FetchResponse = try #require(try second.answer(version: 11))
        #expect(response.topics.map { ($0.partitions[0].records?.count ?? 0) / 900 } == [1, 0])
    }

    @Test func theSystemSendsThemFromTheirFilesUnlessTheyAreEncrypted() throws {
        let plain = try fetched(from: 0, bytesMax: 20_000)
        #expect(client.channel.fileByteCount == plain.records?.count)
        let secret = Client(broker, isEncrypted: true)
        #expect(try fetched(from: 0, bytesMax: 20_000, by: secret).records == plain.records)
        #expect(secret.channel.fileByteCount == 0)
        // Few are copied.
        #expect(try offsets(try fetched(from: 0, bytesMax: 0)) == [0])
        #expect(client.channel.fileByteCount == plain.records?.count)
    }

    /// The last consumer cannot use the others' file regions.
    @Test(arguments: [false, true])
    func consumersAtTheSameOffsetShareARead(isDamaged: Bool) throws {
        let expected = try fetched(from: 0, bytesMax: 20_000)
        if isDamaged { try disk.damageSegments { $0[200] ^= 1 } }
        let consumers = (0..<5).map { Client(broker, isEncrypted: $0 == 4) }
        let before = disk.readCount
        broker.node.storage[0].holdsReads = true
        for consumer in consumers {
            try consumer.send(fetch(from: 0, bytesMax: 20_000), version: 11)
            broker.turn()
        }
        broker.node.storage[0].holdsReads = false
        broker.turn()
        #expect(disk.readCount == before + 2)
        for consumer in consumers {
            let response: FetchResponse = try #require(try consumer.answer(version: 11))
            let partition = try #require(response.topics.first?.partitions.first)
            #expect(partition.errorCode == (isDamaged ? .kafkaStorageError : KafkaErrorCode.none))
            #expect(isDamaged || partition.records == expected.records)
        }
    }

    @Test func answersKeepTheirOrderAroundFiles() throws {
        for offset in [0, 399, 20] as [Int64] {
            try client.send(fetch(from: offset, bytesMax: 20_000), version: 11)
        }
        for offset in [0, 399, 20] as [Int64] {
            let answer: FetchResponse = try #require(try client.answer(version: 11))
            let partition = try #require(answer.topics.first?.partitions.first)
            #expect(try offsets(partition).first == offset)
        }
    }

    @Test func aSlowClientGetsTheSameAroundFiles() throws {
        let whole = try fetched(from: 0, bytesMax: 20_000)
        let slow = Client(broker)
        slow.reads(atMost: 1)
        for _ in 0..<2 { try slow.send(fetch(from: 0, bytesMax: 20_000), version: 11) }
        for _ in 0..<2 {
            while true {
                let answer: FetchResponse? = try slow.answer(version: 11)
                if let answer {
                    #expect(answer.topics.first?.partitions.first?.records == whole.records)
                    break
                }
                let count = slow.channel.writtenByteCount
                slow.reads(atMost: 1)
                try #require(slow.channel.writtenByteCount > count)
            }
        }
        #expect(slow.channel.fileByteCount == 2 * client.channel.fileByteCount)
    }

    /// A file that nobody closes would keep the space of a segment that is deleted.
    @Test func filesAreClosedWhenTheirBytesAreSentOrCannotBe() throws {
        let count = disk.openFileCount
        _ = try fetched(from: 0, bytesMax: 20_000)
        // What a turn has said is forgotten with the next.
        broker.turn()
        #expect(disk.openFileCount == count)
        let leaving = Client(broker)
        leaving.reads(atMost: 0)
        try leaving.send(fetch(from: 0, bytesMax: 20_000), version: 11)
        broker.turn()
        #expect(disk.openFileCount == count + 1)
        leaving.channel.disconnect()
        #expect(disk.openFileCount == count)
    }

    @Test(arguments: [(0, 0), (7, 7), (399, 399), (-5, 0)] as [(Int64, Int64)])
    func timesAreFoundOnDisk(time: Int64, offset: Int64) throws {
        #expect(try offsetOf(Self.start + time) == offset)
    }

    @Test func theLatestTimeAndTheEndsAreFound() throws {
        #expect(try offsetOf(-3) == 399)
        #expect(try offsetOf(-2) == 0)
        #expect(try offsetOf(-1) == 400)
        #expect(try offsetOf(Self.start + 400) == -1)
    }

    @Test(arguments: [false, true])
    func recordsThatAreFlushedDuringASearchAreFound(wantsLargest: Bool) throws {
        let searcher = Client(broker)
        broker.node.storage[0].holdsReads = true
        try searcher.send(lookup(of: wantsLargest ? -3 : Self.start + 400), version: 7)
        broker.turn()
        try produce(400..<401)
        try produce(0..<100)
        broker.node.storage[0].holdsReads = false
        broker.pass(milliseconds: 50)
        let response: ListOffsetsResponse = try #require(try searcher.answer(version: 7))
        #expect(response.topics.first?.partitions.first?.offset == 400)
    }

    private func lookup(of timestamp: Int64) -> ListOffsetsRequest {
        ListOffsetsRequest(
            replicaID: -1,
            topics: [
                ListOffsetsRequest.Topic(
                    name: "orders",
                    partitions: [ListOffsetsRequest.Partition(index: 0, timestamp: timestamp)]
                )
            ]
        )
    }

    private func offsetOf(_ timestamp: Int64) throws -> Int64 {
        let response: ListOffsetsResponse = try client.ask(lookup(of: timestamp), version: 7)
        let partition = try #require(response.topics.first?.partitions.first)
        #expect(partition.errorCode == .none)
        return partition.offset
    }

    @Test func whatIsDamagedIsNotServed() throws {
        try disk.damageSegments { $0 = Data(count: $0.count) }
        let partition = try fetched(from: 0, bytesMax: 20_000)
        #expect(partition.errorCode == .kafkaStorageError)
        #expect(try offsets(partition).isEmpty)
        #expect(try offsets(try fetched(from: 399, bytesMax: 20_000)) == [399])
    }

    /// The first block is read to find the records; the others are checked as they lie there.
    @Test func damageFurtherBehindIsFound() throws {
        try disk.damageSegments { $0[150_000] ^= 1 }
        let damaged = try #require(try offsets(try fetched(from: 0, bytesMax: 250_000)).last) + 1
        #expect(try fetched(from: damaged, bytesMax: 250_000).errorCode == .kafkaStorageError)
        #expect(try offsets(try fetched(from: damaged + 1, bytesMax: 20_000)).first == damaged + 1)
        let sent = client.channel.fileByteCount
        let before = try fetched(from: 0, bytesMax: 100_000)
        #expect(try offsets(before).first == 0)
        #expect(client.channel.fileByteCount - sent == before.records?.count)
    }

    /// Each has too little for a segment of its own; together they have three times the memory.
    @Test func manySmallPartitionsDoNotKeepTheMemory() throws {
        try broker.create("small", partitions: 64)
        var builder = BatchBuilder()
        builder.add(key: nil, value: ByteSlice(String(repeating: "-", count: 3_000)), timestamp: 1)
        for partition in 0..<64 as Range<Int32> {
            let answer: ProduceResponse = try client.ask(
                ProduceRequest(builder.batch, to: "small", partition: partition),
                version: 9
            )
            try #require(answer.topics.first?.partitions.first?.errorCode == KafkaErrorCode.none)
            broker.pass(milliseconds: 100)
            try #require(!broker.shard.isRecordMemoryShort)
        }
    }

    @Test func deletedRecordsAreGoneThoughTheyAreOnDisk() throws {
        let request = DeleteRecordsRequest(
            topics: [
                DeleteRecordsRequest.Topic(
                    name: "orders",
                    partitions: [DeleteRecordsRequest.Partition(index: 0, offset: 100)]
                )
            ],
            timeoutMs: 1_000
        )
        let response: DeleteRecordsResponse = try client.ask(request, version: 2)
        #expect(response.topics.first?.partitions.first?.lowWatermark == 100)
        #expect(try fetched(from: 99, bytesMax: 20_000).errorCode == .offsetOutOfRange)
        #expect(try offsets(try fetched(from: 100, bytesMax: 0)) == [100])
    }
}
