public import MartletModel

/// What each side of a connection between nodes says first: who it is, and whom it wants.
///
/// 36 bytes: `MRTL` · newest version: UInt16 · cluster, source, target: UInt64 · verdict: UInt8 · oldest
/// version: UInt8 · CRC-32C: UInt32, little-endian. So it stays in all versions to come: nodes of
/// different versions must understand each other's hello to tell whether they can talk.
public struct PeerHello: Sendable, Equatable {
    public static let byteCount = 36

    /// The protocols that this code speaks.
    ///
    /// Their frames are the same. Version 2 tells this release from those up to 0.2, which all speak 1.
    public static let spokenVersions: ClosedRange<UInt16> = 1...2

    /// What a node speaks while it refuses earlier releases.
    public static let versionsOfThisRelease: ClosedRange<UInt16> = 2...2

    /// Those that the sender speaks.
    public var versions: ClosedRange<UInt16>
    public var cluster: ClusterID
    public var source: NodeID
    public var target: NodeID

    /// What the answering node says of `source`; all other refusals the refused side finds out by
    /// itself from the answer.
    public var verdict: Verdict

    /// The numbers are on the wire.
    public enum Verdict: UInt8, Sendable, CaseIterable {
        /// No peer of this node, which closes the connection.
        case unknown = 0

        case welcome = 1

        /// It was a peer, and was removed from the cluster for good.
        case removed = 2
    }

    public init(
        versions: ClosedRange<UInt16> = spokenVersions,
        cluster: ClusterID,
        source: NodeID,
        target: NodeID,
        verdict: Verdict = .welcome
    ) {
        self.versions = versions
        self.cluster = cluster
        self.source = source
        self.target = target
        self.verdict = verdict
    }

    public var encoded: ByteSlice {
        var writer = ByteWriter(capacity: Self.byteCount)
        for byte in Self.magic { writer.byte(byte) }
        writer.integer(versions.upperBound)
        writer.integer(cluster.number)
        writer.integer(source.number)
        writer.integer(target.number)
        writer.byte(verdict.rawValue)
        writer.byte(UInt8(clamping: versions.lowerBound))
        writer.integer(CRC32C.of(writer.slice))
        return writer.slice
    }

    public init(decoding bytes: ByteSlice) throws(PeerRefusal) {
        guard bytes.count >= 6, bytes[0..<4] == ByteSlice(Self.magic) else {
            throw .notAPeer
        }
        do {
            self = try Self.decode(bytes)
        } catch {
            throw .damagedHello
        }
    }

    private static func decode(_ bytes: ByteSlice) throws(DecodeError) -> PeerHello {
        var reader = ByteReader(bytes)
        try reader.skip(4)
        let newest = try reader.integer(UInt16.self)
        let cluster = ClusterID(try reader.integer())
        let source = NodeID(try reader.integer())
        let target = NodeID(try reader.integer())
        let verdict = try reader.byte()
        // The first versions left it zero.
        let oldest = max(1, UInt16(try reader.byte()))
        let checksum = try reader.integer(UInt32.self)
        guard reader.isAtEnd, oldest <= newest, let verdict = Verdict(rawValue: verdict),
            checksum == CRC32C.of(bytes[0..<byteCount - 4])
        else {
            throw .malformed("handshake checksum mismatch")
        }
        return PeerHello(
            versions: oldest...newest,
            cluster: cluster,
            source: source,
            target: target,
            verdict: verdict
        )
    }

    /// Whether what was received so far may become a hello.
    public static func canBegin(with bytes: ByteSlice) -> Bool {
        let count = min(bytes.count, magic.count)
        return bytes[0..<count] == ByteSlice(magic)[0..<count]
    }

    /// Whether this hello is one for us, the node `own` of `cluster`, and if we dialled, from
    /// `dialled`.
    public func check(
        cluster: ClusterID,
        own: NodeID,
        dialled: NodeID?,
        speaking ours: ClosedRange<UInt16> = spokenVersions
    ) throws(PeerRefusal) {
        if let refusal = versionRefusal(speaking: ours) { throw refusal }
        guard self.cluster == cluster else {
            throw .otherCluster(theirs: self.cluster, ours: cluster)
        }
        if let dialled, source != dialled { throw .wrongNode(wanted: dialled, reached: source) }
        guard target == own else { throw .wrongNode(wanted: target, reached: own) }
        switch verdict {
        case .welcome: return
        case .unknown: throw .unknownNode(own, to: source)
        case .removed: throw .removedNode(own, by: source)
        }
    }

    /// Nil if the sender speaks one of `ours`.
    public func versionRefusal(speaking ours: ClosedRange<UInt16>) -> PeerRefusal? {
        versions.overlaps(ours) ? nil : .noCommonVersion(theirs: versions, ours: ours)
    }

    private static let magic = [UInt8]("MRTL".utf8)
}
