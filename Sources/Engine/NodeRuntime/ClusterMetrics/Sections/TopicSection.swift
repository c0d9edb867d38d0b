internal import MartletController
internal import MartletModel

/// Writes the metrics of topics and their partitions.
struct TopicSection {
    typealias Ledger = CounterLedger<GroupID, GroupTraffic>

    /// The gauges of one topic, or of all those without a name.
    private struct Gauges {
        var partitionCount = 0
        var ledBytes: UInt64 = 0
        var replicaBytes: UInt64 = 0
        var health = HealthCounts()

        /// Whether this node holds or reports one of the partitions.
        var isInvolved = false

        mutating func add(_ other: Gauges) {
            partitionCount += other.partitionCount
            ledBytes += other.ledBytes
            replicaBytes += other.replicaBytes
            health.add(counts: other.health)
        }
    }

    let sample: NodeSample
    let ledger: Ledger
    let builder: PageBuilder

    /// Each topic's counters, under the group of its first partition, which no other topic has had.
    static func totals(in sample: NodeSample) -> [(key: GroupID, total: GroupTraffic)] {
        sample.cluster.image.topics.map { topic in
            var total = GroupTraffic()
            for partition in topic.partitions {
                if let traffic = sample.traffic[partition.group] { total.add(traffic) }
            }
            return (topic.firstGroup, total)
        }
    }

    func write() {
        var (other, health) = (Gauges(), HealthCounts())
        var (omittedTopics, omittedPartitions) = (0, 0)
        var partitionsLeft = builder.namesMax * ClusterMetricLimits.partitionsPerName
        let partitions = PartitionSeries(builder, of: sample.cluster)
        for topic in sample.cluster.image.topics.sorted(by: { $0.firstGroup < $1.firstGroup }) {
            let states = topic.partitions.map(sample.health(of:))
            let gauges = gauges(of: topic, states)
            health.add(counts: gauges.health)
            guard builder.namesMax > 0, let traffic = ledger[topic.firstGroup] else {
                other.add(gauges)
                omittedTopics += 1
                omittedPartitions += states.count
                continue
            }
            let labels = PageBuilder.labels("topic", storedName: topic.name)
            write(labels, traffic, gauges)
            guard states.count <= partitionsLeft else {
                omittedPartitions += states.count
                continue
            }
            partitionsLeft -= states.count
            for case let (index, state?) in states.enumerated() {
                partitions.add(labels + ",partition=\"\(index)\"", topic.partitions[index], state)
            }
        }
        other.isInvolved = omittedTopics > 0
        let traffic = builder.namesMax > 0 ? ledger.other : ledger.all
        write(PageBuilder.otherLabels("tenant", "topic"), traffic, other)
        builder.report(health, of: "partition")
        builder.reportOmitted(omittedTopics, of: "topic")
        builder.reportOmitted(omittedPartitions, of: "partition")
    }

    private func gauges(of topic: TopicRecord, _ states: [GroupHealth?]) -> Gauges {
        var gauges = Gauges(partitionCount: states.count)
        for (partition, state) in zip(topic.partitions, states) {
            let replica = sample.replicas[partition.group]
            gauges.replicaBytes += replica?.sizeBytes ?? 0
            gauges.ledBytes += state?.leader?.sizeBytes ?? 0
            gauges.health.add(state)
            if replica != nil || state != nil { gauges.isInvolved = true }
        }
        return gauges
    }

    private func write(_ labels: String, _ traffic: GroupTraffic, _ gauges: Gauges) {
        if gauges.partitionCount > 0, sample.isReporter {
            builder[.topicPartitions].add(labels, count: gauges.partitionCount)
        }
        guard gauges.isInvolved || traffic != GroupTraffic() else { return }
        builder[.topicRecordsIn].add(labels, traffic.writes)
        builder[.topicBytesIn].add(labels, traffic.bytesIn)
        builder[.topicBytesOut].add(labels, traffic.bytesOut)
        builder[.topicErrors].add(labels, traffic.errors)
        builder[.topicLatency].add(labels, histogram: traffic.latency)
        builder[.topicSize].add(labels, gauges.ledBytes)
        builder[.topicReplicaSize].add(labels, gauges.replicaBytes)
        builder[.topicUnderReplicated].add(labels, gauges.health.underReplicated)
        builder[.topicOffline].add(labels, gauges.health.offline)
    }
}

/// The families that have a sample per partition, looked up once.
private struct PartitionSeries {
    private let node: NodeID
    private let broker: Int
    private let endOffset, startOffset, leader, isPreferred: PageBuilder.Family
    private let replicas, inSync, underReplicated: PageBuilder.Family

    init(_ builder: PageBuilder, of cluster: ClusterSample) {
        node = cluster.node
        broker = Int(cluster.image.node(cluster.node)?.broker.number ?? 0)
        endOffset = builder[.partitionEndOffset]
        startOffset = builder[.partitionStartOffset]
        leader = builder[.partitionLeader]
        isPreferred = builder[.partitionLeaderIsPreferred]
        replicas = builder[.partitionReplicas]
        inSync = builder[.partitionInSync]
        underReplicated = builder[.partitionUnderReplicated]
    }

    func add(_ labels: String, _ partition: ReplicatedGroup, _ health: GroupHealth) {
        if let replica = health.leader {
            endOffset.add(labels, UInt64(clamping: replica.endOffset))
            startOffset.add(labels, UInt64(clamping: replica.startOffset))
            leader.add(labels, count: broker)
        } else {
            leader.add(labels, real: -1)
        }
        isPreferred.add(labels, isTrue: !health.isOffline && partition.replicas.first == node)
        replicas.add(labels, count: health.replicaCount)
        inSync.add(labels, count: health.inSyncCount)
        underReplicated.add(labels, isTrue: health.inSyncCount < health.replicaCount)
    }
}

extension TopicRecord {
    fileprivate var firstGroup: GroupID { partitions.first?.group ?? .control }
}
