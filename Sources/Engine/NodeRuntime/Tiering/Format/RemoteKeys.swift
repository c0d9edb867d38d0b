internal import MartletEnvironment
public import MartletModel
public import MartletStreams

/// The keys of one cluster's objects.
///
///     tiered/NAMESPACE/stores/ID
///     tiered/NAMESPACE/nodes/NODE
///     tiered/NAMESPACE/probe
///     tiered/NAMESPACE/manifests/GROUP/HISTORY/...
///     tiered/NAMESPACE/inventories/GROUP
///     tiered/NAMESPACE/released/HISTORY
///     tiered/NAMESPACE/partitions/GROUP/GENERATION-NONCE.PART
///     tiered/NAMESPACE/partitions/GROUP/GENERATION-NONCE.index
///     tiered/NAMESPACE/partitions/GROUP/GENERATION-NONCE.garbage
///
/// Numbers have 16 hexadecimal digits, so a partition's objects are listed oldest first.
public struct RemoteKeys: Sendable {
    /// The content of objects of which only the key and the time matter.
    public static let markerContent: ByteSlice = "martlet marker 1\n"

    public let namespace: String
    public let manifests: String

    /// The prefix of all partitions' objects.
    public let partitions: String

    /// The prefix of the nodes' markers.
    public let nodes: String

    public init(namespace: String) {
        self.namespace = namespace
        manifests = "tiered/\(namespace)/manifests/"
        partitions = "tiered/\(namespace)/partitions/"
        nodes = "tiered/\(namespace)/nodes/"
    }

    /// The object that marks a store as the cluster's.
    public func identity(_ id: String) -> String { "tiered/\(namespace)/stores/\(id)" }

    /// The object that a member rewrites before its removal, to learn who shares its store.
    public var probe: String { "tiered/\(namespace)/probe" }

    public func marker(of node: NodeID) -> String { nodes + FileNumber.text(node.number) }

    func prefix(of group: GroupID) -> String { "\(partitions)\(FileNumber.text(group.number))/" }

    /// The key of a part of a segment, or of its index if `part` is nil.
    public func key(of id: RemoteSegment.ID, part: Int?, in group: GroupID) -> String {
        stem(of: id, in: group) + (part.map { "\($0)" } ?? "index")
    }

    /// The object whose age tells how long a segment has been garbage.
    public func garbageMarker(of id: RemoteSegment.ID, in group: GroupID) -> String {
        stem(of: id, in: group) + "garbage"
    }

    private func stem(of id: RemoteSegment.ID, in group: GroupID) -> String {
        "\(prefix(of: group))\(FileNumber.text(id.generation))-\(FileNumber.text(id.nonce))."
    }

    /// The owner of a part, an index or a garbage marker; nil for any other key.
    public func parse(_ key: String) -> (group: GroupID, id: RemoteSegment.ID)? {
        let fields = key.dropFirst(partitions.count).split { "/-.".contains($0) }
        guard fields.count == 4, let group = UInt64(fields[0], radix: 16).map({ GroupID($0) }),
            let generation = UInt64(fields[1], radix: 16), let nonce = UInt64(fields[2], radix: 16)
        else { return nil }
        let id = RemoteSegment.ID(generation: generation, nonce: nonce)
        let known = [
            self.key(of: id, part: Int(fields[3]), in: group), garbageMarker(of: id, in: group),
        ]
        return known.contains(key) ? (group, id) : nil
    }
}
