public import MartletModel

/// The members that a node knows of: its answer to `PeerHello.memberQuery`.
///
/// `applied index: varint · count: varint · member* · CRC-32C: UInt32`, where a member is
/// `ID: UInt64 · name · peer URL` and each text follows its length as a varint.
public struct MemberRoster: Sendable, Equatable {
    /// The limit for a whole answer, with its hello.
    public static let bytesMax = 1 << 20

    /// How much of the control group's log the node has applied; a higher index is a newer list.
    public var appliedIndex: LogIndex
    public var members: [Member]

    public struct Member: Sendable, Equatable {
        public var id: NodeID

        /// Empty if the member was added and has not started yet.
        public var name: String

        /// Empty for a node without a peer listener.
        public var peerURL: String

        public init(id: NodeID, name: String, peerURL: String) {
            self.id = id
            self.name = name
            self.peerURL = peerURL
        }
    }

    public init(appliedIndex: LogIndex, members: [Member]) {
        self.appliedIndex = appliedIndex
        self.members = members
    }

    public var encoded: ByteSlice {
        var writer = ByteWriter()
        writer.varints(appliedIndex.number, UInt64(members.count))
        for member in members {
            writer.integer(member.id.number)
            writer.lengthPrefixed(ByteSlice(member.name))
            writer.lengthPrefixed(ByteSlice(member.peerURL))
        }
        writer.integer(CRC32C.of(writer.slice))
        return writer.slice
    }

    public init(decoding bytes: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(bytes)
        appliedIndex = LogIndex(try reader.varint())
        let count = try reader.varint()
        guard count <= Limits.replicasPerListMax else { throw .tooLarge("a member list") }
        members = []
        for _ in 0..<count {
            let id = NodeID(try reader.integer())
            let name = try reader.lengthPrefixed().text
            members.append(Member(id: id, name: name, peerURL: try reader.lengthPrefixed().text))
        }
        let checksum = CRC32C.of(bytes[0..<reader.position])
        guard try reader.integer(UInt32.self) == checksum, reader.isAtEnd else {
            throw .malformed("a member list with a wrong checksum")
        }
    }
}

extension PeerHello {
    /// The hello of a node that has no IDs yet and asks for the `MemberRoster`.
    ///
    /// No cluster or node has ID zero, so a node that predates the query answers `unknown` and closes.
    public static let memberQuery = PeerHello(
        cluster: ClusterID(0),
        source: NodeID(0),
        target: NodeID(0)
    )

    public var isMemberQuery: Bool {
        cluster.number == 0 && source.number == 0 && target.number == 0
            && versions.overlaps(Self.spokenVersions)
    }
}
