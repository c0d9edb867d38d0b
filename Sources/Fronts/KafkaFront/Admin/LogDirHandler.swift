internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime

/// Serves DescribeLogDirs; a node reports one directory, whatever its number of shards.
struct LogDirHandler: RequestHandler {
    unowned let context: HandlerContext

    func describeLogDirs(_ request: DescribeLogDirsRequest, _ call: Call) {
        let listed = requestedPartitions(request, call)
        context.router.scatter(listed.flatMap(\.partitions)) { front, partitions, completion in
            completion(partitions.map(LogDirHandler(context: front.context).describe))
        } completion: { (partitions: [DescribeLogDirsResponse.Partition?]) in
            var directory = DescribeLogDirsResponse.LogDir(logDir: settings.dataDirectory)
            directory.topics = partitions.grouped(by: listed, count: { $0.partitions.count }) {
                DescribeLogDirsResponse.Topic(name: $0.name, partitions: $1.compactMap { $0 })
            }
            directory.topics.removeAll { $0.partitions.isEmpty }
            respond(with: directory, to: call)
        }
    }

    /// The existing partitions that the request names, or all; their fields are their indexes.
    private func requestedPartitions(
        _ request: DescribeLogDirsRequest,
        _ call: Call
    ) -> [(name: ByteSlice, partitions: [RequestedPartition<Int32>])] {
        let named = request.topics.map { topics in
            Dictionary(topics.map { ($0.name, Set($0.partitions)) }) { $0.union($1) }
        }
        return authorizer(call).topics(for: .describe).compactMap { entry in
            let wanted = named?[entry.name]
            guard named == nil || wanted != nil else { return nil }
            let partitions = zip(Int32(0)..., entry.topic.partitions)
                .filter { wanted?.contains($0.0) ?? true }
                .map { RequestedPartition(fields: $0, group: $1.group) }
            return (entry.name, partitions)
        }
    }

    /// Returns nil if this node has no replica.
    private func describe(
        _ partition: RequestedPartition<Int32>
    ) -> DescribeLogDirsResponse.Partition? {
        guard let group = partition.group, shard.partition(group) != nil else { return nil }
        let size = Int64(shard.recordBytes(of: group))
        return DescribeLogDirsResponse.Partition(index: partition.fields, partitionSize: size)
    }

    /// From version 4 the response has the disk's size (KIP-827), which a worker reads as it can block.
    private func respond(with directory: DescribeLogDirsResponse.LogDir, to call: Call) {
        let isMeasuring =
            call.version >= 4 && call.scope.tenant.isDefault
            && context.router.offload(to: context.environment.workers) {
                var measured = directory
                if let disk = DiskStatistics(of: directory.logDir) {
                    measured.totalBytes = Int64(clamping: disk.totalBytes)
                    measured.usableBytes = Int64(clamping: disk.usableBytes)
                }
                return DescribeLogDirsResponse(logDirs: [measured])
            } completion: {
                reply($0, to: call)
            }
        if !isMeasuring { reply(DescribeLogDirsResponse(logDirs: [directory]), to: call) }
    }
}
