internal import MartletBytes
internal import MartletModel

/// How much of a node's disk reserve is left; the raw values are sent to peers.
public enum DiskPressure: UInt8, Sendable {
    case normal = 0

    /// Only the reserve is left: producers are rejected for every partition with a replica on the node.
    case low = 1

    /// Data other than records has taken most of the reserve: partitions continue without the node.
    case exhausted = 2
}

/// The disk pressure that peers have reported, and the schedule of this node's own reports.
///
/// A report is a peer note of two bytes, its `ShardNoteKind` and the pressure. Older versions ignore it.
struct PeerDiskPressure {
    private static let repeatTicks = 20

    /// Reports expire because the one that ends the pressure may be lost.
    private static let lifetimeTicks = 200

    private var reports: [(node: NodeID, pressure: DiskPressure, expiry: Tick)] = []

    /// This node's own pressure.
    private(set) var sent = DiskPressure.normal
    private var repeatAt = Tick.zero

    /// Whether no peer is under pressure.
    var isEmpty: Bool { reports.isEmpty }

    subscript(node: NodeID) -> DiskPressure {
        reports.first { $0.node == node }?.pressure ?? .normal
    }

    mutating func receive(_ note: ByteSlice, from node: NodeID, at tick: Tick) {
        reports.removeAll { $0.node == node }
        if note.count > 1, let pressure = DiskPressure(rawValue: note[1]), pressure != .normal {
            reports.append((node, pressure, tick + Self.lifetimeTicks))
        }
    }

    mutating func expire(at tick: Tick) { reports.removeAll { $0.expiry <= tick } }

    /// The note to send to every peer, if one is due.
    mutating func report(_ pressure: DiskPressure, at tick: Tick) -> ByteSlice? {
        guard pressure != sent || pressure != .normal && tick >= repeatAt else { return nil }
        sent = pressure
        repeatAt = tick + Self.repeatTicks
        return ByteSlice([ShardNoteKind.diskPressure.rawValue, pressure.rawValue])
    }
}
