internal import MartletModel

/// How much of a node's disk reserve is left; the raw values are sent to peers.
public enum DiskPressure: UInt8, Sendable {
    case normal = 0

    /// Only the reserve is left: producers are rejected for every partition with a replica on the node.
    case low = 1

    /// Data other than records has taken most of the reserve: partitions continue without the node.
    case exhausted = 2
}

/// Which keyspaces and coordinators a node has disk space for; the raw values are sent to peers.
public enum StateSpace: UInt8, Sendable {
    case available = 0

    /// Keyspaces with value files may not grow.
    case scarce = 1

    /// No keyspace or coordinator may grow.
    case exhausted = 2
}

/// The disk pressure that peers have reported, and the schedule of this node's own reports.
///
/// A report is a peer note: its `ShardNoteKind`, the pressure, the bytes that the node lacks as a varint,
/// and its `StateSpace`. Older versions neither send nor read the last two.
struct PeerDiskPressure {
    private struct Report {
        let node: NodeID
        let pressure: DiskPressure
        let shortage: Int
        let space: StateSpace
        let expiry: Tick
    }

    private static let repeatTicks = 20

    /// Reports expire because the one that ends the pressure may be lost.
    private static let lifetimeTicks = 200

    private var reports: [Report] = []

    /// This node's own pressure.
    private(set) var sent = DiskPressure.normal
    private(set) var sentSpace = StateSpace.available
    private var repeatAt = Tick.zero

    /// Whether no peer is under pressure.
    var isEmpty: Bool { reports.isEmpty }

    subscript(node: NodeID) -> DiskPressure {
        reports.first { $0.node == node }?.pressure ?? .normal
    }

    func shortage(of node: NodeID) -> Int { reports.first { $0.node == node }?.shortage ?? 0 }

    func space(of node: NodeID) -> StateSpace {
        reports.first { $0.node == node }?.space ?? .available
    }

    mutating func receive(_ note: ByteSlice, from node: NodeID, at tick: Tick) {
        reports.removeAll { $0.node == node }
        if note.count > 1, let pressure = DiskPressure(rawValue: note[1]), pressure != .normal {
            var reader = ByteReader(note[2..<note.count])
            let shortage = Int(clamping: (try? reader.varint()) ?? 0)
            let sentSpace: StateSpace? = (try? reader.byte()).flatMap { StateSpace(rawValue: $0) }
            let assumed: StateSpace = pressure == .exhausted ? .scarce : .available
            let report = Report(
                node: node,
                pressure: pressure,
                shortage: shortage,
                space: sentSpace ?? assumed,
                expiry: tick + Self.lifetimeTicks
            )
            reports.append(report)
        }
    }

    mutating func expire(at tick: Tick) { reports.removeAll { $0.expiry <= tick } }

    /// The note to send to every peer, if one is due.
    mutating func report(
        _ pressure: DiskPressure,
        shortage: Int,
        space: StateSpace,
        at tick: Tick
    ) -> ByteSlice? {
        let isChanged = pressure != sent || space != sentSpace
        guard isChanged || pressure != .normal && tick >= repeatAt else { return nil }
        (sent, sentSpace) = (pressure, space)
        repeatAt = tick + Self.repeatTicks
        var writer = ByteWriter()
        writer.byte(ShardNoteKind.diskPressure.rawValue)
        writer.byte(pressure.rawValue)
        writer.varint(UInt64(shortage))
        writer.byte(space.rawValue)
        return writer.slice
    }
}
