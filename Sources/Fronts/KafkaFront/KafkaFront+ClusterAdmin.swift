internal import Bytes
internal import Controller
internal import Environment
internal import Groups
internal import KafkaWire
internal import Model
internal import NIOCore
internal import Telemetry

// What administrators' tools ask about the cluster as a whole.
extension KafkaFront {
    /// Metadata by pages, so that a cluster with very many partitions can be shown (KIP-966).
    func describeTopicPartitions(_ request: DescribeTopicPartitionsRequest, _ call: Call) {
        refreshIndexes()
        let names =
            request.topics.isEmpty
            ? topics.entries.map(\.name) : Set(request.topics.map(\.name)).sorted()
        let start = request.cursor
        if let start,
            start.partitionIndex < 0 || !(request.topics.isEmpty || names.contains(start.topicName))
        {
            let failed = request.topics.map {
                DescribeTopicPartitionsResponse.Topic(errorCode: .invalidRequest, name: $0.name)
            }
            return reply(DescribeTopicPartitionsResponse(topics: failed), to: call)
        }
        let wanted = max(1, Int(request.responsePartitionLimit))
        var room = min(wanted, Limits.partitionsOfPageMax)
        var response = DescribeTopicPartitionsResponse()
        for name in names where start.map({ name >= $0.topicName }) ?? true {
            guard room > 0 else {
                response.nextCursor = DescribeTopicPartitionsResponse.Cursor(topicName: name)
                break
            }
            guard let entry = topics[name] else {
                let code = missing(name)
                response.topics.append(
                    DescribeTopicPartitionsResponse.Topic(errorCode: code, name: name)
                )
                continue
            }
            let first = start?.topicName == name ? max(0, Int(start?.partitionIndex ?? 0)) : 0
            let page = entry.topic.partitions.enumerated().dropFirst(first).prefix(room)
            response.topics.append(
                DescribeTopicPartitionsResponse.Topic(
                    name: name,
                    topicID: KafkaUUID(entry.topic.id),
                    partitions: page.map { index, partition in
                        DescribeTopicPartitionsResponse.Partition(
                            describe(partition, Int32(index), on: listenerName(of: call))
                        )
                    },
                    topicAuthorizedOperations: AuthorizedOperations.topic
                )
            )
            room -= page.count
            let end = first + page.count
            guard end >= entry.topic.partitions.count else {
                response.nextCursor = DescribeTopicPartitionsResponse.Cursor(
                    topicName: name,
                    partitionIndex: Int32(end)
                )
                break
            }
        }
        reply(response, to: call)
    }

    /// What this node holds: one directory for everything.
    func describeLogDirs(_ request: DescribeLogDirsRequest, _ call: Call) {
        refreshIndexes()
        var directory = DescribeLogDirsResponse.LogDir(logDir: settings.dataDirectory)
        let named = request.topics.map { topics in
            Dictionary(topics.map { ($0.name, Set($0.partitions)) }) { $0.union($1) }
        }
        for entry in topics.entries {
            let wanted = named?[entry.name]
            guard named == nil || wanted != nil else { continue }
            var topic = DescribeLogDirsResponse.Topic(name: entry.name)
            for (index, replica) in entry.topic.partitions.enumerated() {
                guard wanted?.contains(Int32(index)) ?? true,
                    shard.partition(replica.group) != nil
                else { continue }
                topic.partitions.append(
                    DescribeLogDirsResponse.Partition(
                        index: Int32(index),
                        partitionSize: Int64(shard.recordBytes(of: replica.group))
                    )
                )
            }
            if !topic.partitions.isEmpty { directory.topics.append(topic) }
        }
        guard call.version >= 4 else {
            return reply(DescribeLogDirsResponse(logDirs: [directory]), to: call)
        }
        replyWithRoom(directory, to: call)
    }

    /// Adds how much room the disk has (KIP-827); to ask it may take long, which others on this loop
    /// should not wait for.
    private func replyWithRoom(_ directory: DescribeLogDirsResponse.LogDir, to call: Call) {
        guard let loop = connection(call.key.connection)?.eventLoop else { return }
        let bound = NIOLoopBound(self, eventLoop: loop)
        let ticket = workers.submit(.fresh) {
            var directory = directory
            if let disk = DiskStatistics(of: directory.logDir) {
                directory.totalBytes = Int64(clamping: disk.totalBytes)
                directory.usableBytes = Int64(clamping: disk.usableBytes)
            }
            let response = DescribeLogDirsResponse(logDirs: [directory])
            loop.execute {
                bound.value.reply(response, to: call)
                bound.value.connection(call.key.connection)?.flush()
            }
        }
        // −1 says that nobody knows.
        if ticket == nil { reply(DescribeLogDirsResponse(logDirs: [directory]), to: call) }
    }

    /// What has settings (KIP-1142); in version 0 clients' metrics alone, which nobody configures here.
    func listConfigResources(_ request: ListConfigResourcesRequest, _ call: Call) {
        refreshIndexes()
        guard request.resourceTypes.allSatisfy({ ConfigResource(rawValue: $0) != nil }) else {
            return reply(ListConfigResourcesResponse(errorCode: .unsupportedVersion), to: call)
        }
        func isWanted(_ resource: ConfigResource) -> Bool {
            call.version >= 1
                && (request.resourceTypes.isEmpty
                    || request.resourceTypes.contains(resource.rawValue))
        }
        var response = ListConfigResourcesResponse()
        if isWanted(.topic) {
            response.configResources += topics.entries.map {
                ListConfigResourcesResponse.ConfigResource(
                    resourceName: $0.topic.name,
                    resourceType: ConfigResource.topic.rawValue
                )
            }
        }
        if isWanted(.group) {
            response.configResources += (shard.metadata?.groupConfigs ?? []).map {
                ListConfigResourcesResponse.ConfigResource(
                    resourceName: $0.group.text,
                    resourceType: ConfigResource.group.rawValue
                )
            }
        }
        if isWanted(.broker) {
            response.configResources += brokers.brokers.map {
                ListConfigResourcesResponse.ConfigResource(
                    resourceName: "\($0.id.number)",
                    resourceType: ConfigResource.broker.rawValue
                )
            }
        }
        reply(response, to: call)
    }
}

extension DescribeTopicPartitionsResponse.Partition {
    /// Unlike in Metadata, a missing leader is not an error.
    fileprivate init(_ partition: MetadataResponse.Partition) {
        self.init(
            index: partition.index,
            leaderID: partition.leaderID,
            leaderEpoch: partition.leaderEpoch,
            replicaNodes: partition.replicaNodes,
            isrNodes: partition.isrNodes,
            // The schema allows null, but Kafka never sends it and the Java client cannot handle it.
            eligibleLeaderReplicas: [],
            lastKnownELR: [],
            offlineReplicas: partition.offlineReplicas
        )
    }
}
