import MartletModel
import Synchronization
import Testing

@testable import MartletClient

struct ConsumerStateTests {
    private let first = TopicPartition(topic: "t", partition: 0)
    private let second = TopicPartition(topic: "t", partition: 1)

    /// A group member whose two partitions are led by broker 1 and start at the committed offset 0.
    private func member(
        _ change: (inout ConsumerConfiguration) -> Void = { _ in }
    ) throws -> ConsumerState {
        var configuration = ConsumerConfiguration(group: "g", topics: ["t"])
        change(&configuration)
        var state = ConsumerState(configuration)
        state.isAssigned = true
        try state.partitions.assign([first, second])
        for partition in [first, second] { state.partitions.setLeader(of: partition, to: 1) }
        try resolve(&state, to: 0)
        return state
    }

    private func resolve(_ state: inout ConsumerState, to offset: Int64) throws {
        for query in state.partitions.queries(where: { _ in true }) {
            try state.partitions.resolve(query, to: offset)
        }
    }

    private func request(
        _ state: ConsumerState,
        _ partition: TopicPartition
    ) throws -> PartitionOffset {
        try #require(state.partitions.fetches(from: 1).first { $0.partition == partition })
    }

    /// A response with one batch of `count` records, followed by `markers` transaction markers.
    private func response(
        to start: PartitionOffset,
        count: Int,
        markers: Int = 0
    ) throws -> CompletedFetch {
        var builder = BatchBuilder()
        for _ in 0..<count { builder.add(key: nil, value: "0123456789", timestamp: 1) }
        var writer = ByteWriter()
        writer.integer(start.offset.byteSwapped)
        if count > 0 { writer.slice(builder.batch[8..<builder.batch.count]) }
        return CompletedFetch(
            start: start,
            nextOffset: start.offset + Int64(count + markers),
            batches: count > 0 ? [try RecordBatch(writer.slice)] : [],
            byteCount: writer.slice.count
        )
    }

    private func fetch(
        _ state: inout ConsumerState,
        _ partition: TopicPartition,
        count: Int,
        markers: Int = 0
    ) throws {
        let fetch = try response(to: request(state, partition), count: count, markers: markers)
        state.partitions.append(fetch, endOffset: 1_000)
    }

    /// Polls, and lets the application process some records and hold the next one.
    @discardableResult
    private func deliver(_ state: inout ConsumerState, processing count: Int) throws -> DecodedFetch
    {
        guard case .records(let fetches, let version) = try state.poll(0, recordCount: 100) else {
            throw MartletError(.notFound, "no records")
        }
        let decoded = try DecodedFetch(fetches, recordCount: 100)
        let isDelivered = state.deliver(decoded, to: 0, version: version)
        #expect(isDelivered)
        decoded.processedCount.store(count, ordering: .relaxed)
        decoded.returnedCount.store(min(count + 1, decoded.records.count), ordering: .relaxed)
        return decoded
    }

    private func isInterrupted(_ fetch: DecodedFetch) -> Bool {
        fetch.isInterrupted.load(ordering: .relaxed)
    }

    @Test func onlyProcessedRecordsAreCommitted() throws {
        var state = try member()
        try fetch(&state, first, count: 3, markers: 1)
        try fetch(&state, second, count: 3)
        try deliver(&state, processing: 4)
        #expect(state.processedOffsets() == [first: 4, second: 1])
        state.partitions.markCommitted([first: 4, second: 1])
        #expect(state.processedOffsets() == [:])
        state.partitions.markReturnedAsProcessed()
        #expect(state.processedOffsets() == [second: 2])
    }

    @Test func markersDoNotOvertakeAnUnprocessedRecord() throws {
        var state = try member()
        try fetch(&state, first, count: 2)
        try fetch(&state, first, count: 0, markers: 1)
        let decoded = try deliver(&state, processing: 1)
        #expect(state.processedOffsets() == [first: 1])
        decoded.processedCount.store(2, ordering: .relaxed)
        #expect(state.processedOffsets() == [first: 3])
        #expect(state.partitions.bufferedBytes == 0)
    }

    @Test func aBatchReportsTheOffsetsOfItsOwnPartitions() throws {
        var state = try member()
        try fetch(&state, first, count: 2, markers: 1)
        try fetch(&state, second, count: 4)
        let decoded = try deliver(&state, processing: 0)
        let batches = [0..<3, 3..<6].map {
            ConsumerBatch(fetch: decoded, range: $0, groupMetadata: nil)
        }
        #expect(batches.map(\.nextOffsets) == [[first: 3, second: 1], [second: 4]])
    }

    @Test func aSeekDiscardsItsPartitionsRecordsAndResponses() throws {
        var state = try member()
        try fetch(&state, first, count: 3)
        try fetch(&state, second, count: 2)
        let late = try response(to: request(state, first), count: 3)
        let decoded = try deliver(&state, processing: 2)
        state.partitions.seek(first, to: .at(3))
        state.partitions.append(late, endOffset: 6)
        #expect(isInterrupted(decoded))
        #expect(try deliver(&state, processing: 0).records.map(\.partition) == [1, 1])
        #expect(try request(state, first).offset == 3)
    }

    @Test func aPausedPartitionResumesAfterItsLastProcessedRecord() throws {
        var state = try member()
        try fetch(&state, first, count: 5)
        let decoded = try deliver(&state, processing: 1)
        state.recordProgress()
        state.partitions.pause([first])
        #expect(isInterrupted(decoded))
        #expect(state.partitions.bufferedBytes == 0)
        #expect(state.partitions.fetches(from: 1).map(\.partition) == [second])
        decoded.processedCount.store(2, ordering: .relaxed)
        state.recordProgress()
        state.partitions.resume([first])
        #expect(try request(state, first).offset == 2)
    }

    @Test func fetchingStopsWhileTheBufferIsHalfFull() throws {
        var state = try member { $0.maxBufferedBytes = 2_000 }
        state.partitions.setLeader(of: second, to: 2)
        #expect(state.partitions.fetchBytes == 500)
        while state.partitions.hasWork(for: 1) { try fetch(&state, first, count: 20) }
        #expect((1_001...1_500).contains(state.partitions.bufferedBytes))
        #expect(state.partitions.fetches(from: 2) == [])
        try deliver(&state, processing: 20)
        state.recordProgress()
        #expect(state.partitions.hasWork(for: 2))
    }

    @Test func endOffsetsCutABatch() throws {
        var state = try member { $0.endOffsets = [first: 2] }
        try fetch(&state, first, count: 5)
        #expect(!state.partitions.hasWork(for: 1))
        #expect(try deliver(&state, processing: 2).records.map(\.offset) == [0, 1])
        let poll = try state.poll(0, recordCount: 100)
        guard case .end = poll else { throw MartletError(.rejected, "\(poll)") }
        #expect(state.processedOffsets() == [first: 2])
    }

    @Test(arguments: [(Int64(3), Int64(10)), (15, 15), (30, 20)])
    func theNearestOffsetIsWithinTheLog(position: Int64, expected: Int64) throws {
        var state = try member { $0.offsetReset = .nearest }
        state.partitions.seek(first, to: .at(position))
        try state.partitions.reset(after: request(state, first))
        try resolve(&state, to: 10)
        try resolve(&state, to: 20)
        #expect(try request(state, first).offset == expected)
    }

    @Test func aRewindWithoutACommitDoesNotSkipToTheEnd() throws {
        var configuration = ConsumerConfiguration(group: "g", topics: ["t"])
        configuration.offsetReset = .latest
        var state = ConsumerState(configuration)
        try state.partitions.assign([first])
        state.partitions.setLeader(of: first, to: 1)
        try resolve(&state, to: -1)
        try resolve(&state, to: 7)
        try fetch(&state, first, count: 3)
        try deliver(&state, processing: 3)
        state.partitions.rewind()
        try resolve(&state, to: -1)
        #expect(state.processedOffsets() == [first: 7])
    }

    @Test func anExpiredSessionLosesThePartitionsUnlessAJoinIsPending() throws {
        var state = try member()
        state.membership.generation = 3
        state.membership.announced = [first, second]
        try fetch(&state, first, count: 3)
        let decoded = try deliver(&state, processing: 1)
        state.expireSession(at: .seconds(44), timeout: .seconds(45))
        state.membership.isJoining = true
        state.expireSession(at: .seconds(46), timeout: .seconds(45))
        #expect(state.membership.generation == 3)
        state.membership.isJoining = false
        state.expireSession(at: .seconds(46), timeout: .seconds(45))
        #expect(state.membership.lost == [first, second])
        #expect(isInterrupted(decoded) && state.hasLostRecords)
        try state.partitions.assign([first])
        try resolve(&state, to: 0)
        #expect(state.processedOffsets() == [:])
    }

    @Test func invalidConfigurationsAreRejected() {
        let changes: [(inout ConsumerConfiguration) -> Void] = [
            { $0 = ConsumerConfiguration(topics: []) },
            { $0.assignmentStrategies = [] },
            { $0.heartbeatInterval = $0.sessionTimeout },
            { $0.commitPolicy = .automatic(interval: .zero) },
            { $0.maxBufferedBytes = 0 },
            { $0.initialOffsets = [first: -1] },
        ]
        for change in changes {
            var configuration = ConsumerConfiguration(group: "g", topics: ["t"])
            change(&configuration)
            let error = #expect(throws: MartletError.self) { try configuration.validate() }
            #expect(error?.code == .invalidConfiguration)
        }
    }
}
