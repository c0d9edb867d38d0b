public import MartletModel

/// A peer note for the shard that owns a group; it starts with its kind and the group's ID.
public enum GroupMessage: Sendable {
    /// Asks for a snapshot in place of a lost one.
    case snapshotRequest

    /// Asks for a copy of damaged records, or answers.
    case recordCopy

    /// Asks for copies of a keyspace's damaged values, or answers.
    case valueRepair

    /// Says that a client waits for the group to have a leader.
    case leaderRequest

    /// Gives a candidate the group time that a voter has reached in its sleep.
    case sleptTime

    private var kind: ShardNoteKind {
        switch self {
        case .snapshotRequest: .snapshotRequest
        case .recordCopy: .recordCopy
        case .valueRepair: .valueRepair
        case .leaderRequest: .leaderRequest
        case .sleptTime: .sleptTime
        }
    }

    /// Starts a note of this kind.
    public func writer(for group: GroupID) -> ByteWriter {
        var writer = ByteWriter()
        writer.byte(kind.rawValue)
        writer.integer(group.number)
        return writer
    }

    /// Reads the start of a note of this kind.
    public func group(from reader: inout ByteReader) throws(DecodeError) -> GroupID {
        guard try reader.byte() == kind.rawValue else { throw .malformed("not a \(self) note") }
        return GroupID(try reader.integer())
    }
}
