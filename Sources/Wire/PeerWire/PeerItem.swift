public import MartletModel
public import MartletRaftCore

/// One thing that a node says to another, mostly about one of its groups.
///
/// A frame (`PeerFrameWriter`, `PeerFrameReader`) carries many, of any groups. Nothing is answered
/// within the protocol: frames may be lost, doubled or late, and whoever asked repeats itself.
public enum PeerItem: Sendable, Equatable {
    /// Shows that the sender is up, on behalf of all its groups.
    case nodeHeartbeat(NodeHeartbeat)

    /// The rest of the frame depends on no later batch of the sender's journal.
    case watermark(DiskWatermark)

    /// The sender leads the group; for nodes that hold no replica of it, and so would not know.
    case leads(GroupID, Term)

    case raft(GroupID, Message)

    /// A client's command, forwarded to the node that leads.
    case proposal(GroupID, ForwardedProposal)

    /// The forwarded command was certainly not appended.
    case proposalRefused(GroupID, sequence: UInt64, reason: ProposalRefusal)

    /// The forwarded command was certainly not appended, and is to be proposed anew: the asked node
    /// hands leadership over, or has lost it.
    case proposalReturned(GroupID, sequence: UInt64, payload: ByteSlice)

    /// Asks the leader from which index a linearizable read may be served.
    ///
    /// With `isWitness`, the sender also accepts a `witnessedReadReply`.
    case read(GroupID, sequence: UInt64, isWitness: Bool = false)

    /// No index if the asked node does not lead, or stopped leading before it was sure.
    case readReply(GroupID, sequence: UInt64, index: LogIndex?)

    /// A read index that is valid only if its receiver `witnesses` the leader's term.
    case witnessedReadReply(GroupID, sequence: UInt64, index: LogIndex, term: Term)

    case snapshotChunk(GroupID, SnapshotChunk)
    case snapshotProgress(GroupID, SnapshotProgress)

    /// What a front says to the same front of another node, which alone understands it; of no group.
    case note(ByteSlice)

    public var isNodeHeartbeat: Bool { if case .nodeHeartbeat = self { true } else { false } }
}

/// A command on its way to the leader.
public struct ForwardedProposal: Sendable, Equatable {
    /// The term in which the forwarding node knows the leader; a leader of another term refuses, so
    /// that a doubled frame cannot be proposed twice by two leaders.
    public var term: Term

    /// The forwarding node's number for it, echoed in a refusal.
    public var sequence: UInt64

    /// The payload of the entry to be.
    public var payload: ByteSlice

    public init(term: Term, sequence: UInt64, payload: ByteSlice) {
        self.term = term
        self.sequence = sequence
        self.payload = payload
    }
}

/// Why a forwarded command was not appended; the numbers are on the wire.
public enum ProposalRefusal: UInt8, Sendable, CaseIterable {
    case notLeader = 1
    case tooManyUncommittedBytes = 2
    case storageFull = 3

    /// The learner that is to be promoted has not caught up.
    case learnerNotReady = 4

    case memoryFull = 5
}

/// A part of a snapshot's file, as the leader streams it to a follower.
public struct SnapshotChunk: Sendable, Equatable {
    public var metadata: SnapshotMetadata
    public var term: Term
    public var leader: ReplicaID

    /// Where in the file the bytes belong.
    public var offset: UInt64

    public var totalBytes: UInt64
    public var bytes: ByteSlice

    public init(
        metadata: SnapshotMetadata,
        term: Term,
        leader: ReplicaID,
        offset: UInt64,
        totalBytes: UInt64,
        bytes: ByteSlice
    ) {
        self.metadata = metadata
        self.term = term
        self.leader = leader
        self.offset = offset
        self.totalBytes = totalBytes
        self.bytes = bytes
    }
}

/// How far a follower is with the snapshot at `index`.
public struct SnapshotProgress: Sendable, Equatable {
    public var index: LogIndex

    /// Bytes received without a gap: the offset of the chunk that it wants next.
    public var received: UInt64

    public var verdict: Verdict

    /// The numbers are on the wire.
    public enum Verdict: UInt8, Sendable, CaseIterable {
        /// Go on at `received`.
        case more = 1

        /// The snapshot is on this follower's disk and restored.
        case done = 2

        /// It is not wanted, or was damaged: begin anew or not at all.
        case refused = 3
    }

    public init(index: LogIndex, received: UInt64, verdict: Verdict) {
        self.index = index
        self.received = received
        self.verdict = verdict
    }
}
