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
/// A report is a peer note: its `ShardNoteKind`, the pressure, and the bytes that the node lacks as a varint.
/// Older versions neither send nor read the last.
struct PeerDiskPressure {
    private static let repeatTicks = 20

    /// Reports expire because the one that ends the pressure may be lost.
    private static let lifetimeTicks = 200

    private var reports: [(node: NodeID, pressure: DiskPressure, shortage: Int, expiry: Tick)] = []

    /// This node's own pressure.
    private(set) var sent = DiskPressure.normal
    private var repeatAt = Tick.zero

    /// Whether no peer is under pressure.
    var isEmpty: Bool { reports.isEmpty }

    subscript(node: NodeID) -> DiskPressure {
        reports.first { $0.node == node }?.pressure ?? .normal
    }

    func shortage(of node: NodeID) -> Int { reports.first { $0.node == node }?.shortage ?? 0 }

    mutating func receive(_ note: ByteSlice, from node: NodeID, at tick: Tick) {
        reports.removeAll { $0.node == node }
        if note.count > 1, let pressure = DiskPressure(rawValue: note[1]), pressure != .normal {
            var reader = ByteReader(note[2..<note.count])
            let shortage = Int(clamping: (try? reader.varint()) ?? 0)
            reports.append((node, pressure, shortage, tick + Self.lifetimeTicks))
        }
    }

    mutating func expire(at tick: Tick) { reports.removeAll { $0.expiry <= tick } }

    /// The note to send to every peer, if one is due.
    mutating func report(_ pressure: DiskPressure, shortage: Int, at tick: Tick) -> ByteSlice? {
        guard pressure != sent || pressure != .normal && tick >= repeatAt else { return nil }
        sent = pressure
        repeatAt = tick + Self.repeatTicks
        var writer = ByteWriter()
        writer.byte(ShardNoteKind.diskPressure.rawValue)
        writer.byte(pressure.rawValue)
        writer.varint(UInt64(shortage))
        return writer.slice
    }
}
