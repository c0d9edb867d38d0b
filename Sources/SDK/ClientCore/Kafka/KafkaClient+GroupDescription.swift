internal import MartletKafkaWire
internal import MartletBytes

/// A consumer group of either protocol, as administrators see it.
public struct DescribedGroup: Sendable, Equatable {
    public struct Member: Sendable, Equatable {
        public var id: String
        public var instance: String?
        public var clientID: String
        public var clientHost: String

        /// What it reads, by topic; nothing where members speak of other things than topics.
        public var partitions: [String: [Int32]]
    }

    public var state: String
    public var members: [Member]
}

extension KafkaClient {
    /// State and members of a group; nil if there is none of that name.
    public func group(_ name: String) async throws(KafkaClientError) -> DescribedGroup? {
        try await persist { () async throws(KafkaClientError) in
            let coordinator = try await coordinator(of: name)
            if let group = try await classicGroup(name, at: coordinator) { return group }
            return try await consumerGroup(name, at: coordinator)
        }
    }

    /// Up to version 5 a group that is not there is a dead one, and then an error (KIP-1043).
    private func classicGroup(
        _ name: String,
        at coordinator: Int32
    ) async throws(KafkaClientError) -> DescribedGroup? {
        let request = DescribeGroupsRequest(groups: [ByteSlice(name)])
        let response: DescribeGroupsResponse = try await call(request, at: coordinator)
        guard let group = response.groups.first else {
            throw .invalidResponse("DescribeGroups lacks the requested group")
        }
        guard group.errorCode != .groupIDNotFound else { return nil }
        try group.errorCode.check(group.errorMessage, about: "group '\(name)'")
        return group.groupState == "Dead" ? nil : DescribedGroup(group)
    }

    /// Groups of the consumer protocol have a call of their own (KIP-848).
    private func consumerGroup(
        _ name: String,
        at coordinator: Int32
    ) async throws(KafkaClientError) -> DescribedGroup? {
        let request = ConsumerGroupDescribeRequest(groupIDs: [ByteSlice(name)])
        let response: ConsumerGroupDescribeResponse
        do throws(KafkaClientError) {
            response = try await call(request, at: coordinator)
        } catch {
            // A server without the call has no such groups.
            guard case .refused(.unsupportedVersion, _) = error else { throw error }
            return nil
        }
        guard let group = response.groups.first else {
            throw .invalidResponse("ConsumerGroupDescribe lacks the requested group")
        }
        guard group.errorCode != .groupIDNotFound else { return nil }
        try group.errorCode.check(group.errorMessage, about: "group '\(name)'")
        return DescribedGroup(group)
    }
}

extension DescribedGroup {
    init(_ group: DescribeGroupsResponse.Group) {
        state = group.groupState
        members = group.members.map { member in
            // Members of other kinds than consumers give each other what only they understand.
            let assignment =
                member.memberAssignment.isEmpty
                ? nil : try? ConsumerAssignment(decoding: member.memberAssignment)
            return Member(
                id: member.memberID.text,
                instance: member.groupInstanceID?.text,
                clientID: member.clientID.text,
                clientHost: member.clientHost,
                partitions: (assignment?.assignedPartitions ?? []).reduce(into: [:]) {
                    $0[$1.name.text, default: []] += $1.partitions
                }
            )
        }
    }

    init(_ group: ConsumerGroupDescribeResponse.Group) {
        state = group.groupState
        members = group.members.map { member in
            Member(
                id: member.memberID.text,
                instance: member.instanceID?.text,
                clientID: member.clientID.text,
                clientHost: member.clientHost,
                partitions: member.assignment.topicPartitions.reduce(into: [:]) {
                    $0[$1.name.text, default: []] += $1.partitions
                }
            )
        }
    }
}
