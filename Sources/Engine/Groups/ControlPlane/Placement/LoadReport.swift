internal import MartletController
public import MartletModel

/// What a group's leader knows of its size and its move.
public struct GroupLoad: Equatable, Sendable {
    /// The size of one replica on disk, approximately.
    public var bytes: Int

    /// How much of it the slowest arriving replica has, from 0 to 100; nil if the group is not moving.
    public var copiedPercent: Int?

    /// For a service's keyspace, the most that its view takes; zero from nodes that do not measure it.
    public var viewBytes = 0

    /// For a keyspace with value files, the part that stays in memory.
    public var indexBytes: Int?

    /// What a keyspace takes of the budget for keys.
    public var memoryBytes: Int { indexBytes ?? bytes }

    public init(bytes: Int, copiedPercent: Int? = nil) {
        self.bytes = bytes
        self.copiedPercent = copiedPercent
    }
}

/// One shard's report on groups that it leads.
///
/// It travels as a peer note: its `ShardNoteKind`, a count, then each group's ID, size and percentage.
/// The ID and view size of each group with a view follow.
/// A keyspace with value files always has that pair, and then a second one with the size of its index.
public struct LoadReport: Equatable, Sendable {
    /// Stands for the percentage of a group that is not moving.
    private static let notMoving = UInt8.max

    var loads: [GroupID: GroupLoad]

    public init(_ loads: [GroupID: GroupLoad] = [:]) { self.loads = loads }

    public init(decoding note: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(note)
        guard try reader.byte() == ShardNoteKind.groupLoads.rawValue else {
            throw .malformed("not a load report")
        }
        loads = [:]
        let limit = Controller.partitionsMax + Controller.keyspacesMax + Controller.coordinatorsMax
        for _ in 0..<(try MetadataLayouts.count(max: limit).read(&reader)) {
            let group = GroupID(try reader.varint())
            // The bound keeps the planner's sums from overflowing.
            let bytes = Int(min(try reader.varint(), 1 << 44))
            let percent = try reader.byte()
            loads[group] = GroupLoad(
                bytes: bytes,
                copiedPercent: percent > 100 ? nil : Int(percent)
            )
        }
        var previous: GroupID?
        while !reader.isAtEnd {
            let (group, bytes) = try (GroupID(reader.varint()), Int(min(reader.varint(), 1 << 42)))
            if group == previous {
                loads[group]?.indexBytes = bytes
            } else {
                loads[group]?.viewBytes = bytes
            }
            previous = group
        }
    }

    public var encoded: ByteSlice {
        var writer = ByteWriter()
        writer.byte(ShardNoteKind.groupLoads.rawValue)
        writer.varint(UInt64(loads.count))
        let sorted = loads.sorted { $0.key < $1.key }
        for (group, load) in sorted {
            writer.varint(group.number)
            writer.varint(UInt64(load.bytes))
            writer.byte(load.copiedPercent.map { UInt8($0) } ?? Self.notMoving)
        }
        for (group, load) in sorted where load.viewBytes > 0 || load.indexBytes != nil {
            writer.varints(group.number, UInt64(load.viewBytes))
            if let index = load.indexBytes { writer.varints(group.number, UInt64(index)) }
        }
        return writer.slice
    }
}
