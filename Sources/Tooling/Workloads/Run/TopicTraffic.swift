internal import MartletClient
internal import MartletClientCore
internal import MartletKafkaWire
internal import MartletModel
internal import MartletStreams
internal import Synchronization

/// The part of a run that uses the Kafka port.
struct TopicTraffic: Sendable {
    /// A consumer group of the run.
    final class Group: Sendable {
        let name: String
        let topic: String
        let members: Int

        /// By partition, the first offset that is not counted yet; a rebalance repeats records.
        fileprivate let counted = Mutex<[Int32: Int64]>([:])

        init(name: String, topic: String, members: Int) {
            self.name = name
            self.topic = topic
            self.members = members
        }
    }

    private static let commitInterval = Duration.seconds(1)

    private let topics: [Workload.Topic]
    private let links: [KafkaLink]
    private let recorder: Recorder

    /// Twice the request timeout, so that a request to a silent node is repeated on another.
    private let patienceSeconds: Int64

    /// The topics' names in the cluster.
    let names: [String]
    let groups: [Group]

    init(
        _ workload: Workload,
        _ target: WorkloadTarget.Kafka,
        prefix: String,
        _ recorder: Recorder
    ) {
        topics = workload.topics
        links = (0..<workload.connections).map { _ in
            KafkaLink(KafkaClient(target.endpoints, target.access))
        }
        self.recorder = recorder
        patienceSeconds = 2 * target.access.timeoutSeconds
        names = workload.topics.map { prefix + $0.name }
        groups = zip(workload.topics, names).flatMap { topic, name in
            (0..<topic.groups).map {
                Group(name: "\(name)-\($0 + 1)", topic: name, members: topic.consumersPerGroup)
            }
        }
    }

    private var admin: KafkaClient { links[0].client }

    /// Connects every client; an unreachable cluster or a rejected login fails at once.
    func connect() async throws {
        for link in links { _ = try await link.client.metadata(of: []) }
    }

    func close() async {
        for link in links { await link.client.close() }
    }

    /// Creates the topic with this index.
    func create(_ index: Int) async throws {
        let topic = topics[index]
        var isRepeated = false
        try await Failover.retry(for: patienceSeconds, onRetry: { isRepeated = true }) {
            do {
                _ = try await admin.topics.create(
                    names[index],
                    partitions: Int32(topic.partitions),
                    replicas: Int16(topic.replicas ?? -1),
                    settings: [("retention.ms", "\(Int64(topic.retentionSeconds * 1_000))")]
                )
            } catch KafkaClientError.refused(.topicAlreadyExists, _) where isRepeated {
                return
            }
        }
    }

    /// Waits until every partition has a leader that serves it, and connects to the leaders.
    func connectToLeaders() async throws {
        for name in names {
            try await Failover.retry(for: patienceSeconds) {
                _ = try await admin.partitions.offsets(of: .end, in: name)
            }
            for link in links {
                try await Failover.retry(for: patienceSeconds) { try await link.connect(to: name) }
            }
        }
    }

    /// Makes one attempt at a request.
    func send(_ request: RequestMix.Request) async throws {
        let topic = topics[request.topic]
        let value = Recorder.value(bytes: request.valueBytes, stamp: request.intended)
        try await links[request.number % links.count]
            .produce(topic.batch(of: value), to: names[request.topic], partition: request.item)
        recorder.expect(topic.batchRecords * topic.groups, .consume)
    }

    /// Runs one member of a group until the task is cancelled.
    ///
    /// `joined` is called once, when the member is reading or has failed to join.
    func consume(in group: Group, joined: @escaping @Sendable ((any Error)?) -> Void) async {
        let hasJoined = Mutex(false)
        let report: @Sendable ((any Error)?) -> Bool = { error in
            let isFirst = hasJoined.withLock { !exchange(&$0, with: true) }
            if isFirst { joined(error) }
            return isFirst
        }
        var configuration = ConsumerConfiguration(group: group.name, topics: [group.topic])
        configuration.commitPolicy = .automatic(interval: Self.commitInterval)
        configuration.onRebalance = { _, _ in _ = report(nil) }
        while true {
            do {
                try await admin.withConsumer(configuration) { consumer in
                    for try await batch in consumer.batches() { count(batch, in: group) }
                }
            } catch {
                // After the join, a failure that lasts is counted as records that never arrived.
                guard !report(error), await Failover.pause() else { return }
                recorder.update(.consume) { $0.retries += 1 }
            }
        }
    }

    private func count(_ batch: ConsumerBatch, in group: Group) {
        let firsts = group.counted.withLock { counted in
            defer {
                for (topicPartition, next) in batch.nextOffsets {
                    counted[topicPartition.partition] = max(
                        counted[topicPartition.partition] ?? 0,
                        next
                    )
                }
            }
            return counted
        }
        let fresh = batch.filter { $0.offset >= firsts[$0.partition] ?? 0 }
        recorder.delivered(fresh.map { $0.wireRecord.value ?? .empty }, .consume)
    }

    /// The size of all replicas of the topics on the running nodes; nil if a node does not tell.
    func storedBytes() async -> Int64? {
        let request = DescribeLogDirsRequest(
            topics: zip(names, topics).map {
                .init(name: ByteSlice($0), partitions: Array(0..<Int32($1.partitions)))
            }
        )
        guard let brokers = try? await admin.metadata(of: []).brokers else { return nil }
        var total: Int64 = 0
        for broker in brokers {
            let response: DescribeLogDirsResponse? = try? await admin.call(
                request,
                at: broker.nodeID
            )
            guard let response, response.errorCode == .none else { return nil }
            let partitions = response.logDirs.flatMap(\.topics).flatMap(\.partitions)
            total += partitions.reduce(0) { $0 + $1.partitionSize }
        }
        return total
    }

    func deleteTopic(_ name: String) async throws {
        try await Failover.retry(for: patienceSeconds) {
            do {
                try await admin.topics.delete(name)
            } catch KafkaClientError.refused(.unknownTopicOrPartition, _) {
                return
            }
        }
    }

    func deleteGroup(_ name: String) async throws {
        try await Failover.retry(for: patienceSeconds) {
            do {
                try await admin.groups.delete(name)
            } catch KafkaClientError.refused(.groupIDNotFound, _) {
                return
            } catch KafkaClientError.refused(.nonEmptyGroup, _) {
                try await removeMembers(of: name)
                throw KafkaClientError.unreachable("the group still has members")
            }
        }
    }

    /// Removes members that could not leave, for example because their coordinator failed.
    private func removeMembers(of group: String) async throws {
        let coordinator: FindCoordinatorResponse = try await admin.call(
            FindCoordinatorRequest(key: ByteSlice(group))
        )
        for member in try await admin.groups.describe(group)?.members ?? [] {
            let _: LeaveGroupResponse = try await admin.call(
                LeaveGroupRequest(groupID: ByteSlice(group), memberID: ByteSlice(member.id)),
                at: coordinator.nodeID
            )
        }
    }
}
