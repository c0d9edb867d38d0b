internal import FoundationEssentials
internal import MartletBackup
internal import MartletBytes
internal import MartletClientCore
internal import MartletKafkaWire

/// Reads the start offsets of share groups, which is what a backup keeps of them.
///
/// Records that were finished after the first unfinished one are delivered again after a restore, and none
/// is skipped.
struct ShareProgress {
    let kafka: any KafkaCluster

    /// The topics in the backup; the others may be offline.
    let topics: Set<String>

    /// The share groups that one broker coordinates, with their start offsets.
    func read(at broker: Int32) async throws -> [BackupCatalog.Group] {
        let listed: ListGroupsResponse = try await kafka.call(
            ListGroupsRequest(typesFilter: ["share"]),
            at: broker
        )
        try Self.require(listed.errorCode, "the share groups of node \(broker) cannot be listed")
        guard !listed.groups.isEmpty else { return [] }
        let request = DescribeShareGroupOffsetsRequest(
            groups: listed.groups.map { .init(groupID: $0.groupID, topics: nil) }
        )
        let response: DescribeShareGroupOffsetsResponse = try await kafka.call(request, at: broker)
        return try response.groups.map { group in
            let failure = "the progress of share group \(group.groupID) cannot be read"
            try Self.require(group.errorCode, failure)
            var offsets: [BackupCatalog.GroupOffset] = []
            for topic in group.topics where topics.contains(topic.name.text) {
                for partition in topic.partitions {
                    try Self.require(partition.errorCode, failure)
                    guard partition.startOffset >= 0 else { continue }
                    offsets.append(
                        BackupCatalog.GroupOffset(
                            topic: topic.name.text,
                            partition: partition.index,
                            offset: partition.startOffset,
                            metadata: Data()
                        )
                    )
                }
            }
            return BackupCatalog.Group(id: Data(group.groupID.array), offsets: offsets)
        }
    }

    private static func require(_ code: KafkaErrorCode, _ failure: String) throws(KafkaClientError)
    {
        guard code == .none else { throw .refused(code, "\(failure): \(code)") }
    }
}
