internal import MartletBytes
public import MartletClientCore
internal import MartletKafkaWire
internal import MartletModel
internal import MartletRecords
internal import NIOCore

// A load generator for topics. Each connection goes to one leader and has as many requests under way as
// the plan says; the next is sent when one is answered. A request carries one batch, the same again and
// again, so that the generator costs little beside the nodes that it measures. A batch that is refused for
// what passes, as by a node that leads no more, is sent again, as any producer does.

/// What load to put on a topic, and when to stop.
public struct StreamLoadPlan: Sendable {
    public enum Operation: String, Sendable, CaseIterable {
        case produce

        /// Everything from the start to the end that the topic had as it began.
        case consume
    }

    public var endpoints: [Endpoint]
    public var access: ClientAccess
    public var topic: String
    public var operation = Operation.produce

    /// In turn over the leaders.
    public var connections = 1

    /// Requests under way at once on each connection.
    public var outstanding = 5

    public var recordBytes = 1024
    public var recordsPerBatch = 64

    /// What all records say of their time, in milliseconds since 1970; retention goes by it.
    public var timestamp: Int64

    /// When no more records are written.
    public var end = LoadPlan.End.count(100_000)

    public init(
        endpoints: [Endpoint],
        _ access: ClientAccess,
        topic: String,
        timestamp: Int64
    ) {
        self.endpoints = endpoints
        self.access = access
        self.topic = topic
        self.timestamp = timestamp
    }
}

/// What was measured.
public struct StreamLoadReport: Sendable {
    public fileprivate(set) var records = 0

    /// Of batches as they are on the wire.
    public fileprivate(set) var bytes = 0

    /// Batches that were given up.
    public fileprivate(set) var errors = 0

    /// Requests that were refused, by Kafka's names for why, whether or not it passed.
    public fileprivate(set) var refused: [String: Int] = [:]

    /// Requests without an answer: their batches are sent again, and may be in the topic twice.
    public fileprivate(set) var unanswered = 0
    public fileprivate(set) var seconds: Double = 0

    /// Of batches until they were taken, and of fetches.
    public fileprivate(set) var latency = LatencyHistogram()

    fileprivate mutating func add(_ other: StreamLoadReport) {
        records += other.records
        bytes += other.bytes
        errors += other.errors
        unanswered += other.unanswered
        refused.merge(other.refused, uniquingKeysWith: +)
        latency.merge(other.latency)
    }

    fileprivate mutating func note(_ error: KafkaClientError) {
        if case .refused(let code, _) = error {
            refused["\(code)", default: 0] += 1
        } else {
            unanswered += 1
        }
    }
}

/// Runs plans.
public enum StreamLoad {
    public static func run(_ plan: StreamLoadPlan) async throws -> StreamLoadReport {
        try await KafkaClient.withConnection(to: plan.endpoints, plan.access) { client in
            let lanes = try await lanes(of: plan, client)
            let began = NIODeadline.now()
            var total = StreamLoadReport()
            try await withThrowingTaskGroup(of: StreamLoadReport.self) { group in
                for (number, lane) in lanes.enumerated() {
                    group.addTask {
                        switch plan.operation {
                        case .produce:
                            try await lane.produce(plan, number, of: lanes.count, client)
                        case .consume: try await lane.consume(plan)
                        }
                    }
                }
                for try await report in group { total.add(report) }
            }
            total.seconds = Double((NIODeadline.now() - began).nanoseconds) / 1e9
            for lane in lanes { await lane.connection.close() }
            return total
        }
    }

    /// Connections with the partitions that each serves; those to produce have a lane for each request
    /// under way.
    private static func lanes(
        of plan: StreamLoadPlan,
        _ client: KafkaClient
    ) async throws(KafkaClientError) -> [Lane] {
        let partitions = try await client.topics.describeWhenLed(plan.topic).partitions
        let leaders = Set(partitions.map(\.leaderID)).sorted()
        let isConsuming = plan.operation == .consume
        let starts =
            isConsuming ? try await client.partitions.offsets(of: .start, in: plan.topic) : [:]
        let ends = isConsuming ? try await client.partitions.offsets(of: .end, in: plan.topic) : [:]
        var lanes: [Lane] = []
        for number in 0..<max(plan.connections, leaders.count) {
            let leader = leaders[number % leaders.count]
            let led = partitions.filter { $0.leaderID == leader }.map(\.index)
            // Of those who read from one leader each has a part; who writes writes to all.
            let peers =
                (max(plan.connections, leaders.count) - number % leaders.count - 1)
                / leaders.count + 1
            let mine = led.enumerated().filter {
                !isConsuming || $0.offset % peers == number / leaders.count
            }.map(\.element)
            guard !mine.isEmpty else { continue }
            let connection = try await client.open(toNode: leader)
            let lane = Lane(
                leader: leader,
                connection: connection,
                partitions: mine,
                starts: starts,
                ends: ends
            )
            lanes += [Lane](repeating: lane, count: isConsuming ? 1 : plan.outstanding)
        }
        return lanes
    }
}

/// One request after the other, on a connection that it may share.
private struct Lane: Sendable {
    let leader: Int32
    let connection: BrokerConnection
    let partitions: [Int32]
    let starts: [Int32: Int64]
    let ends: [Int32: Int64]

    func produce(
        _ plan: StreamLoadPlan,
        _ number: Int,
        of count: Int,
        _ client: KafkaClient
    ) async throws(KafkaClientError) -> StreamLoadReport {
        let batch = Self.batch(plan)
        var report = StreamLoadReport()
        var moved: [Int32: BrokerConnection] = [:]
        // One after the other, and each lane from another on: with a stride, some would never have a turn.
        var turn = number * partitions.count / count
        var left = Int.max
        var end = NIODeadline.distantFuture
        switch plan.end {
        case .count(let records):
            let batches = (records + plan.recordsPerBatch - 1) / plan.recordsPerBatch
            left = batches / count + (number < batches % count ? 1 : 0)
        case .nanoseconds(let duration): end = .now() + .nanoseconds(Int64(duration))
        }
        while left > 0, NIODeadline.now() < end {
            let partition = partitions[turn % partitions.count]
            let sent = NIODeadline.now()
            let giveUp = sent + .seconds(plan.access.timeoutSeconds)
            while true {
                let target = moved[partition] ?? connection
                let refusal = await Self.write(batch, to: partition, of: plan.topic, at: target)
                guard let refusal else {
                    report.latency.record(UInt64((NIODeadline.now() - sent).nanoseconds))
                    report.records += plan.recordsPerBatch
                    report.bytes += batch.count
                    break
                }
                report.note(refusal)
                guard refusal.isRetriable, NIODeadline.now() < giveUp,
                    (try? await Task.sleep(for: .milliseconds(100))) != nil
                else {
                    report.errors += 1
                    break
                }
                moved = try await self.moved(plan.topic, client)
            }
            turn += 1
            left -= 1
        }
        return report
    }

    /// Nil if the batch was taken.
    private static func write(
        _ batch: RecordsPayload,
        to partition: Int32,
        of topic: String,
        at connection: BrokerConnection
    ) async -> KafkaClientError? {
        let partition = ProduceRequest.Partition(index: partition, records: batch)
        let request = ProduceRequest(
            acks: -1,
            timeoutMs: 10_000,
            topics: [ProduceRequest.Topic(name: ByteSlice(topic), partitions: [partition])]
        )
        do throws(KafkaClientError) {
            let response: ProduceResponse = try await connection.call(request, heldFor: 10_000)
            for answer in response.topics.flatMap(\.partitions) {
                try answer.errorCode.check(answer.errorMessage, about: "a batch")
            }
            return nil
        } catch {
            return error
        }
    }

    /// The partitions that this lane's connection does not lead to any more, and where they are led now.
    private func moved(
        _ topic: String,
        _ client: KafkaClient
    ) async throws(KafkaClientError) -> [Int32: BrokerConnection] {
        try await client.persist { () async throws(KafkaClientError) in
            var moved: [Int32: BrokerConnection] = [:]
            for partition in try await client.topics.describeWhenLed(topic).partitions
            where partition.leaderID != leader || !connection.isOpen {
                moved[partition.index] = try await client.connection(toNode: partition.leaderID)
            }
            return moved
        }
    }

    private static func batch(_ plan: StreamLoadPlan) -> RecordsPayload {
        let value = ByteSlice([UInt8](repeating: UInt8(ascii: "v"), count: plan.recordBytes))
        var builder = BatchBuilder()
        for _ in 0..<plan.recordsPerBatch {
            builder.add(key: nil, value: value, timestamp: plan.timestamp)
        }
        return RecordsPayload(builder.batch)
    }

    func consume(_ plan: StreamLoadPlan) async throws(KafkaClientError) -> StreamLoadReport {
        var report = StreamLoadReport()
        var positions = starts
        while true {
            let open = partitions.filter { positions[$0] ?? 0 < ends[$0] ?? 0 }
            guard !open.isEmpty else { return report }
            let request = FetchRequest(
                maxWaitMs: 500,
                minBytes: 1,
                maxBytes: 16 << 20,
                topics: [
                    FetchRequest.Topic(
                        name: ByteSlice(plan.topic),
                        partitions: open.map {
                            FetchRequest.Partition(
                                index: $0,
                                fetchOffset: positions[$0] ?? 0,
                                partitionMaxBytes: 4 << 20
                            )
                        }
                    )
                ]
            )
            let sent = NIODeadline.now()
            let response: FetchResponse = try await connection.call(request, heldFor: 500)
            report.latency.record(UInt64((NIODeadline.now() - sent).nanoseconds))
            for answer in response.topics.flatMap(\.partitions) {
                try answer.errorCode.check(about: "partition \(answer.index) of '\(plan.topic)'")
                count(answer, &positions, &report)
            }
        }
    }

    /// Goes from batch to batch and looks into none.
    private func count(
        _ answer: FetchResponse.Partition,
        _ positions: inout [Int32: Int64],
        _ report: inout StreamLoadReport
    ) {
        var rest = answer.records?.joined ?? .empty
        while let byteCount = RecordBatch.byteCount(atStartOf: rest), byteCount <= rest.count,
            let batch = try? RecordBatch(rest[0..<byteCount])
        {
            let header = batch.header
            positions[answer.index] = header.baseOffset.number + Int64(header.lastOffsetDelta) + 1
            report.records += Int(header.recordCount)
            report.bytes += byteCount
            rest = rest[byteCount..<rest.count]
        }
    }
}
