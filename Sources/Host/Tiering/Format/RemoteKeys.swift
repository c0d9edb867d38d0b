internal import MartletEnvironment
public import MartletModel
public import MartletStreams

/// The keys of one cluster's objects.
///
///     tiered/NAMESPACE/nodes/NODE
///     tiered/NAMESPACE/partitions/GROUP/GENERATION-NONCE.PART
///     tiered/NAMESPACE/partitions/GROUP/GENERATION-NONCE.index
///
/// Numbers have 16 hexadecimal digits, so a partition's objects are listed oldest first.
public struct RemoteKeys: Sendable {
    /// The prefix of all partitions' objects.
    public let partitions: String
    let nodes: String

    public init(namespace: String) {
        partitions = "tiered/\(namespace)/partitions/"
        nodes = "tiered/\(namespace)/nodes/"
    }

    func marker(of node: NodeID) -> String { nodes + FileNumber.text(node.number) }

    func prefix(of group: GroupID) -> String { "\(partitions)\(FileNumber.text(group.number))/" }

    /// The key of a part of a segment, or of its index if `part` is nil.
    public func key(of id: RemoteSegment.ID, part: Int?, in group: GroupID) -> String {
        let name = "\(FileNumber.text(id.generation))-\(FileNumber.text(id.nonce))"
        return "\(prefix(of: group))\(name).\(part.map { "\($0)" } ?? "index")"
    }

    /// The owner of an object; nil for any key that `key(of:part:in:)` does not produce.
    public func parse(_ key: String) -> (group: GroupID, id: RemoteSegment.ID)? {
        let fields = key.dropFirst(partitions.count).split { "/-.".contains($0) }
        guard fields.count == 4, let group = UInt64(fields[0], radix: 16).map({ GroupID($0) }),
            let generation = UInt64(fields[1], radix: 16), let nonce = UInt64(fields[2], radix: 16)
        else { return nil }
        let id = RemoteSegment.ID(generation: generation, nonce: nonce)
        return self.key(of: id, part: Int(fields[3]), in: group) == key ? (group, id) : nil
    }
}
