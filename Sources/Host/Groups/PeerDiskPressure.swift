internal import Bytes
internal import Model

/// The disk pressure that peers have reported, and the schedule of this node's own reports.
///
/// A report is a peer note of two bytes, `noteKind` and the pressure. Older versions ignore it.
struct PeerDiskPressure {
    /// Distinct from the first byte of every note that the Kafka front sends.
    private static let noteKind: UInt8 = 0xD5
    private static let repeatTicks = 20

    /// Reports expire because the one that ends the pressure may be lost.
    private static let lifetimeTicks = 200

    private var reports: [(node: NodeID, pressure: DiskPressure, expiry: Tick)] = []
    private var sent = DiskPressure.normal
    private var repeatAt = Tick.zero

    /// Whether no peer is under pressure.
    var isEmpty: Bool { reports.isEmpty }

    subscript(node: NodeID) -> DiskPressure {
        reports.first { $0.node == node }?.pressure ?? .normal
    }

    /// Returns false if the note is not a report.
    mutating func receive(_ note: ByteSlice, from node: NodeID, at tick: Tick) -> Bool {
        var reader = ByteReader(note)
        guard (try? reader.byte()) == Self.noteKind else { return false }
        reports.removeAll { $0.node == node }
        if let raw = try? reader.byte(), let pressure = DiskPressure(rawValue: raw),
            pressure != .normal
        {
            reports.append((node, pressure, tick + Self.lifetimeTicks))
        }
        return true
    }

    mutating func expire(at tick: Tick) { reports.removeAll { $0.expiry <= tick } }

    /// The note to send to every peer, if one is due.
    mutating func report(_ pressure: DiskPressure, at tick: Tick) -> ByteSlice? {
        guard pressure != sent || pressure != .normal && tick >= repeatAt else { return nil }
        sent = pressure
        repeatAt = tick + Self.repeatTicks
        return ByteSlice([Self.noteKind, pressure.rawValue])
    }
}
