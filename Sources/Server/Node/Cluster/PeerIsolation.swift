internal import MartletEnvironment
internal import MartletModel
internal import Synchronization

/// A switch with which a test drops all frames between a node and its peers.
public final class PeerIsolation: Sendable {
    private final class FilteredNetwork: Network {
        private let network: any Network
        private let isolation: PeerIsolation

        init(_ network: any Network, _ isolation: PeerIsolation) {
            self.network = network
            self.isolation = isolation
        }

        func send(_ frame: ByteSlices, to node: NodeID) {
            if !isolation.isActive { network.send(frame, to: node) }
        }
    }

    private let active = Atomic(false)

    public init() {}

    /// Whether frames are dropped; it may be changed on any thread.
    public var isActive: Bool {
        get { active.load(ordering: .acquiring) }
        set { active.store(newValue, ordering: .releasing) }
    }

    func filtering(_ network: any Network) -> any Network { FilteredNetwork(network, self) }
}
