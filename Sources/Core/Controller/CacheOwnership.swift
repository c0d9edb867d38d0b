public import MartletModel

/// A change of the nodes that hold the cache.
public enum CacheChange: Sendable, Equatable {
    case joined(NodeID)

    /// The node is stopping, has fallen silent or no longer serves the cache.
    case left(NodeID)

    /// The leases of the nodes that left in this epoch or earlier have expired.
    case settled(epoch: UInt64)
}

/// Assigns each partition of the cache to one node (docs/design/cache.md).
///
/// The partitions are spread evenly, and a change moves as few of them as possible.
public struct CacheOwnership: Sendable, Equatable {
    /// Part of the stored format and of the peer protocol.
    public static let partitionCount = 256

    /// A node, and the epoch in which it got a partition or left.
    public struct Tenure: Sendable, Equatable {
        public var node: NodeID
        public var since: UInt64

        public init(node: NodeID, since: UInt64) {
            self.node = node
            self.since = since
        }
    }

    /// Increases whenever a node joins or leaves; zero until the cache is first used.
    public private(set) var epoch: UInt64

    /// Sorted.
    public private(set) var members: [NodeID]

    /// Indexed by partition; empty if there are no members.
    public private(set) var owners: [Tenure]

    /// Former members that may still hold a lease, in the order in which they left.
    public private(set) var departed: [Tenure]

    public init(
        epoch: UInt64 = 0,
        members: [NodeID] = [],
        owners: [Tenure] = [],
        departed: [Tenure] = []
    ) {
        precondition(owners.count == (members.isEmpty ? 0 : Self.partitionCount))
        self.epoch = epoch
        self.members = members
        self.owners = owners
        self.departed = departed
    }

    /// Returns whether anything has changed.
    public mutating func apply(_ change: CacheChange) -> Bool {
        switch change {
        case .joined(let node):
            guard !members.contains(node), members.count + departed.count < 2 * Limits.nodesMax
            else { return false }
            add(node)
        case .left(let node):
            guard members.contains(node) else { return false }
            remove(node)
        case .settled(let epoch):
            guard departed.contains(where: { $0.since <= epoch }) else { return false }
            departed.removeAll { $0.since <= epoch }
        }
        return true
    }

    private var loads: [Int] { members.map { member in owners.count { $0.node == member } } }

    private mutating func add(_ node: NodeID) {
        epoch += 1
        departed.removeAll { $0.node == node }
        defer { members = (members + [node]).sorted() }
        let tenure = Tenure(node: node, since: epoch)
        guard !members.isEmpty else {
            owners = Array(repeating: tenure, count: Self.partitionCount)
            return
        }
        var loads = loads
        for _ in 0..<Self.partitionCount / (members.count + 1) {
            guard let donor = loads.indices.max(by: { loads[$0] < loads[$1] }),
                let partition = owners.lastIndex(where: { $0.node == members[donor] })
            else { return }
            owners[partition] = tenure
            loads[donor] -= 1
        }
    }

    private mutating func remove(_ node: NodeID) {
        epoch += 1
        members.removeAll { $0 == node }
        departed.append(Tenure(node: node, since: epoch))
        var loads = loads
        for partition in owners.indices where owners[partition].node == node {
            guard let heir = loads.indices.min(by: { loads[$0] < loads[$1] }) else { break }
            owners[partition] = Tenure(node: members[heir], since: epoch)
            loads[heir] += 1
        }
        if members.isEmpty { owners = [] }
    }
}

extension Controller {
    mutating func changeCache(_ change: CacheChange) -> MetadataDelta {
        if case .joined(let node) = change, image.member(node) == nil {
            return .refused(.memberNotFound(node))
        }
        return image.cache.apply(change) ? .cacheChanged : .unchanged
    }
}
