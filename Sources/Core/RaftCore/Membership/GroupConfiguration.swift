public import MartletModel

/// The voters and learners of a group.
///
/// During joint consensus, decisions need a majority of both voter sets (thesis §4.3).
public struct GroupConfiguration: Sendable, Equatable {
    public var voters: [ReplicaID]

    /// The voters before the change in progress; empty outside a joint change.
    public var outgoingVoters: [ReplicaID]

    public var learners: [ReplicaID]

    public init(
        voters: [ReplicaID],
        outgoingVoters: [ReplicaID] = [],
        learners: [ReplicaID] = []
    ) {
        self.voters = voters.sorted()
        self.outgoingVoters = outgoingVoters.sorted()
        self.learners = learners.sorted()
    }

    /// The empty configuration of a joining replica, until it learns the real one from the leader.
    public static let unknown = GroupConfiguration(voters: [])

    /// Whether the group is in joint consensus.
    public var isJoint: Bool { !outgoingVoters.isEmpty }

    public func isVoter(_ replica: ReplicaID) -> Bool {
        voters.contains(replica) || outgoingVoters.contains(replica)
    }

    /// A cheaper equivalent of `replicas.contains`.
    public func includes(_ replica: ReplicaID) -> Bool {
        isVoter(replica) || learners.contains(replica)
    }

    /// All voters, outgoing voters and learners, sorted and without duplicates.
    public var replicas: [ReplicaID] {
        var replicas: [ReplicaID] = []
        for replica in (voters + outgoingVoters + learners).sorted()
        where replicas.last != replica {
            replicas.append(replica)
        }
        return replicas
    }

    /// Returns the next configuration towards the target, which is joint only if the voters change.
    func step(towards voters: [ReplicaID], learners: [ReplicaID]) -> GroupConfiguration {
        GroupConfiguration(
            voters: voters,
            outgoingVoters: voters.sorted() == self.voters ? [] : self.voters,
            learners: learners
        )
    }

    /// The configuration that results from leaving joint consensus.
    var settled: GroupConfiguration { GroupConfiguration(voters: voters, learners: learners) }
}

// The bytes of an entry's payload and of a snapshot's metadata: three lists, each a varint count and
// IDs of eight bytes.
extension GroupConfiguration {
    public var encoded: ByteSlice {
        var writer = ByteWriter()
        for list in [voters, outgoingVoters, learners] {
            writer.varint(UInt64(list.count))
            for replica in list { writer.integer(replica.number) }
        }
        return writer.slice
    }

    /// Decodes the three lists, ignoring trailing bytes that a later version may add.
    public init(decoding bytes: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(bytes)
        self.init(
            voters: try Self.replicas(from: &reader),
            outgoingVoters: try Self.replicas(from: &reader),
            learners: try Self.replicas(from: &reader)
        )
    }

    private static func replicas(
        from reader: inout ByteReader
    ) throws(DecodeError) -> [ReplicaID] {
        let count = try reader.varint()
        guard count <= UInt64(reader.remaining / 8) else { throw .truncated }
        var replicas: [ReplicaID] = []
        for _ in 0..<count { replicas.append(ReplicaID(try reader.integer())) }
        return replicas
    }
}
