internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletStreams

/// The error code for one partition of a request.
struct PartitionError: Error {
    let code: KafkaErrorCode

    init(_ code: KafkaErrorCode) { self.code = code }

    /// Throws unless a client's leader epoch is that of `term`, or is -1 for unknown.
    static func check(_ epoch: Int32, in term: Term) throws(PartitionError) {
        guard epoch >= 0 else { return }
        let current = Int32(clamping: term.number)
        guard epoch >= current else { throw PartitionError(.fencedLeaderEpoch) }
        guard epoch <= current else { throw PartitionError(.unknownLeaderEpoch) }
    }
}

/// This node's replica of a partition, as its owning shard sees it.
struct LocalReplica {
    /// The replica ID with which tools read from a follower, in Fetch and ListOffsets.
    static let debuggingReplicaID: Int32 = -2

    let group: GroupID
    let partition: Partition
    let term: Term

    /// Finds the replica; unless `mayFollow`, it must lead and have applied an entry of its own term.
    init(
        of group: GroupID?,
        on shard: Shard,
        epoch: Int32 = -1,
        mayFollow: Bool = false
    ) throws(PartitionError) {
        guard let group else { throw PartitionError(.unknownTopicOrPartition) }
        let term =
            mayFollow ? shard.status(of: group, mayFollow: true)?.term : shard.servingTerm(group)
        guard let term, let partition = shard.partition(group) else {
            throw PartitionError(.notLeaderOrFollower)
        }
        try PartitionError.check(epoch, in: term)
        self.group = group
        self.partition = partition
        self.term = term
    }
}

extension CompletionResult {
    /// The outcome of a proposed partition command.
    var partitionResponse: Result<PartitionResponse, PartitionError> {
        switch self {
        case .streams(.partition(let result)): result.mapError { PartitionError($0.code) }
        case .refused(let refusal): .failure(PartitionError(refusal.code))
        default: .failure(PartitionError(.unknownServerError))
        }
    }
}
