public import MartletModel

/// What a running cluster tells a joining node: its ID, the cluster's ID and the other nodes' addresses.
///
/// The node asks once and stores the answer in `node.json`. Later changes come from the control group.
public struct JoinResponse: Sendable, Equatable {
    public var cluster: ClusterID
    public var node: NodeID
    public var peers: [PeerEntry]

    public init(cluster: ClusterID, node: NodeID, peers: [PeerEntry]) {
        self.cluster = cluster
        self.node = node
        self.peers = peers
    }

    public var peersText: String { Self.text(of: peers) }

    /// The form in `node.json`: `ID@HOST:PORT,…` with hexadecimal IDs.
    public static func text(of peers: [PeerEntry]) -> String {
        peers.map { "\(String($0.node.number, radix: 16))@\($0.address)" }.joined(separator: ",")
    }

    public static func peers(from text: String) -> [PeerEntry] {
        text.split(separator: ",").compactMap { part in
            let pair = part.split(separator: "@", maxSplits: 1)
            guard pair.count == 2, let number = UInt64(pair[0], radix: 16),
                let address = Address(String(pair[1]))
            else { return nil }
            return PeerEntry(node: NodeID(number), address: address)
        }
    }
}

/// Another node and its peer address.
public struct PeerEntry: Sendable, Equatable {
    public var node: NodeID
    public var address: Address

    public init(node: NodeID, address: Address) {
        self.node = node
        self.address = address
    }
}
