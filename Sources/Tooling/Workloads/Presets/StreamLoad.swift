public import MartletClientCore
internal import MartletKafkaWire
internal import MartletModel
internal import Synchronization

/// The preset of `bench stream`: a closed loop on an existing topic, with connections to its leaders.
///
/// Every request carries the same batch, so that the generator costs little beside the nodes.
public struct StreamLoad: Sendable {
    /// Its count is that of batches, and its concurrency that of each connection.
    public var workload = Workload(weights: [.produce: 1])
    public var topic: Workload.Topic

    private let client: KafkaClient

    public init(topic name: String, _ client: KafkaClient) {
        topic = Workload.Topic(name: name, distribution: .sequential)
        self.client = client
    }

    /// Each connection writes to all partitions of its leader in turn.
    public func produce() async throws -> LoadReport {
        let batch = topic.batch(of: Recorder.value(bytes: topic.valueBytes.upperBound))
        let lanes = try await lanes()
        for lane in lanes { try await lane.link.connect(to: topic.name) }
        return try await measure(lanes) { lane, index in
            var share = workload
            share.count = workload.count.map(LoadLoop.Share(index: index, count: lanes.count).part)
            share.topics = [topic]
            share.topics[0].partitions = lane.partitions.count
            return await produce(batch, share, on: lane)
        }
    }

    /// Reads from the start to the current end; the connections to a leader divide its partitions.
    public func consume() async throws -> LoadReport {
        let starts = try await client.partitions.offsets(of: .start, in: topic.name)
        let ends = try await client.partitions.offsets(of: .end, in: topic.name)
        return try await measure(try await lanes()) { lane, _ in
            var report = LoadReport()
            var positions = starts
            let mine = stride(
                from: lane.share.index,
                to: lane.partitions.count,
                by: lane.share.count
            )
            .map { lane.partitions[$0] }
            while case let open = mine.filter({ positions[$0] ?? 0 < ends[$0] ?? 0 }), !open.isEmpty
            {
                try await fetch(open, at: &positions, on: lane, &report)
            }
            return report
        }
    }

    /// Opens connections to the leaders in turn, at least one to each.
    private func lanes() async throws -> [Lane] {
        let partitions = try await client.topics.describeWhenLed(topic.name).partitions
        let led = Dictionary(grouping: partitions, by: \.leaderID).sorted { $0.key < $1.key }
        var lanes: [Lane] = []
        for (number, (leader, partitions)) in led.enumerated() {
            let count = LoadLoop.Share(index: number, count: led.count)
                .part(of: max(workload.connections, led.count))
            for index in 0..<count {
                let connection = try await client.open(toNode: leader)
                lanes.append(
                    Lane(
                        connection: connection,
                        link: KafkaLink(client, dedicated: (leader, connection)),
                        partitions: partitions.map(\.index),
                        share: LoadLoop.Share(index: index, count: count)
                    )
                )
            }
        }
        return lanes
    }

    private func measure(
        _ lanes: [Lane],
        _ body: @escaping @Sendable (Lane, _ index: Int) async throws -> LoadReport
    ) async throws -> LoadReport {
        let start = Uptime.now
        var total = LoadReport()
        try await withThrowingTaskGroup(of: LoadReport.self) { tasks in
            for (index, lane) in lanes.enumerated() {
                tasks.addTask { try await body(lane, index) }
            }
            for try await report in tasks { total.add(report) }
        }
        total.seconds = Double(Uptime.since(start)) / 1e9
        for lane in lanes { await lane.connection.close() }
        return total
    }

    private func produce(
        _ batch: RecordsPayload,
        _ share: Workload,
        on lane: Lane
    ) async -> LoadReport {
        let recorder = Recorder()
        let failedAttempts = Mutex(LoadReport())
        let first = lane.share.index * lane.partitions.count / lane.share.count
        let timeout = Int64(client.timeoutMilliseconds / 1_000)
        let driver = RequestDriver(share, recorder, timeoutSeconds: timeout) { request in
            let partition = lane.partitions[(first + request.item) % lane.partitions.count]
            do {
                try await lane.link.produce(batch, to: topic.name, partition: Int(partition))
            } catch let error as KafkaClientError {
                failedAttempts.withLock {
                    if let code = error.code {
                        $0.refused["\(code)", default: 0] += 1
                    } else {
                        $0.unanswered += 1
                    }
                }
                throw error
            }
        }
        let unsent = await driver.run()
        let batches = recorder.state.withLock { $0.operations[.produce] } ?? OperationStatistics()
        var report = failedAttempts.withLock { $0 }
        report.completed = batches.completed * topic.batchRecords
        report.bytes = batches.completed * batch.count
        report.errors = batches.errors + unsent
        report.latency = batches.latency
        return report
    }

    /// Fetches once, and counts the records by the headers of their batches.
    private func fetch(
        _ partitions: [Int32],
        at positions: inout [Int32: Int64],
        on lane: Lane,
        _ report: inout LoadReport
    ) async throws {
        let wanted = partitions.map {
            FetchRequest.Partition(
                index: $0,
                fetchOffset: positions[$0] ?? 0,
                partitionMaxBytes: 4 << 20
            )
        }
        let request = FetchRequest(
            maxWaitMs: 500,
            minBytes: 1,
            maxBytes: 16 << 20,
            topics: [FetchRequest.Topic(name: ByteSlice(topic.name), partitions: wanted)]
        )
        let sent = Uptime.now
        let response: FetchResponse = try await lane.connection.call(request, heldFor: 500)
        report.latency.record(Uptime.since(sent))
        for answer in response.topics.flatMap(\.partitions) {
            try answer.errorCode.check(about: "partition \(answer.index) of '\(topic.name)'")
            var rest = answer.records?.joined ?? .empty
            while let byteCount = RecordBatch.byteCount(atStartOf: rest), byteCount <= rest.count,
                let header = try? RecordBatch(rest[0..<byteCount]).header
            {
                positions[answer.index] =
                    header.baseOffset.number + Int64(header.lastOffsetDelta) + 1
                report.completed += Int(header.recordCount)
                report.bytes += byteCount
                rest = rest[byteCount..<rest.count]
            }
        }
    }
}

/// One connection to a leader.
private struct Lane: Sendable {
    let connection: BrokerConnection
    let link: KafkaLink

    /// All that the leader had at the start.
    let partitions: [Int32]

    /// Its place among the connections to the same leader.
    let share: LoadLoop.Share
}
