public import MartletModel
internal import MartletPeerWire

/// The data directories that make up this node's cluster.
///
/// A cluster that is rebuilt under the same names has the same cluster and node IDs. The random
/// incarnations of its directories tell its nodes from those of its predecessor (docs/design/membership.md).
public struct ClusterDirectories: Sendable {
    let own: Incarnation
    private let registered: [NodeID: Incarnation]

    /// Whether a cluster has registered this directory.
    ///
    /// Until then the node may be a member that was wiped, and must believe any peer that says so.
    let isEstablished: Bool

    /// Whether the node founded its cluster on an empty directory, and that may have been an accident
    /// (docs/design/membership.md).
    public var isProvisionalFounder = false

    /// Whether the directory's history, which is known in full, has no other member.
    public var hasAlwaysBeenAlone = false

    public init(of node: NodeID, own: Incarnation, registered: [NodeID: Incarnation]) {
        self.own = own
        self.registered = registered
        isEstablished = registered[node] == own
    }

    /// Whether the sender has another directory than the member, or knows this node with another.
    func isForeign(_ heartbeat: NodeHeartbeat, from node: NodeID) -> Bool {
        if let heard = heartbeat.heard?.watermark, heard.isKnown, heard.incarnation != own {
            return true
        }
        guard heartbeat.watermark.isKnown, let expected = registered[node] else { return false }
        return heartbeat.watermark.incarnation != expected
    }

    /// Whether a node that is not a peer may prove that this one has lost its data.
    var examinesUnknownNodes: Bool { isProvisionalFounder || hasAlwaysBeenAlone }

    /// The reason to stop, if the heartbeat of a node that is not a peer gives one.
    func recognition(in heartbeat: NodeHeartbeat, from node: NodeID) -> PeerEvent? {
        guard let heard = heartbeat.heard?.watermark, heard.isKnown else { return nil }
        let isSame = heard.incarnation == own
        guard isSame ? hasAlwaysBeenAlone : isProvisionalFounder else { return nil }
        return .recognized(by: node, withSameDirectory: isSame)
    }

    /// Whether a peer's verdict "removed" concerns this node's cluster.
    func trustsVerdict(of node: NodeID, in directory: Incarnation) -> Bool {
        !isEstablished || registered[node] == directory
    }
}

/// Holds a connection's frames back until a heartbeat shows that they come from this cluster.
struct PeerScreen {
    enum Outcome: Equatable {
        case undecided

        /// The held frames were dropped. The next heartbeat is judged again, as metadata may have lagged.
        case foreign

        /// These frames and all later ones may be delivered.
        case admitted([ByteSlice])
    }

    private var held: [ByteSlice] = []
    private var heldBytes = 0

    /// `frame` must have a verified checksum.
    mutating func examine(
        _ frame: ByteSlice,
        from node: NodeID,
        _ directories: ClusterDirectories?
    ) -> Outcome {
        guard let directories, directories.isEstablished else { return .admitted(held + [frame]) }
        guard let heartbeat = Self.nodeHeartbeat(in: frame) else {
            heldBytes += frame.count
            if heldBytes <= TransportLimits.screenedBytesMax { held.append(frame) }
            return .undecided
        }
        defer { self = PeerScreen() }
        return directories.isForeign(heartbeat, from: node) ? .foreign : .admitted(held + [frame])
    }

    /// The first heartbeat in a frame whose checksum was verified.
    static func nodeHeartbeat(in frame: ByteSlice) -> NodeHeartbeat? {
        guard var reader = try? PeerFrameReader(frame, isSound: true) else { return nil }
        while let item = try? reader.next() {
            if case .nodeHeartbeat(let heartbeat) = item { return heartbeat }
        }
        return nil
    }
}
