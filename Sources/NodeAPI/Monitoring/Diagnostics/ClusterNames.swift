internal import MartletController
internal import MartletModel

/// The names by which reports refer to groups and members.
struct ClusterNames: Sendable {
    let image: MetadataImage

    subscript(group: GroupID) -> String { image.name(of: group) }

    /// The member's name, or else its ID in hexadecimal.
    subscript(node: NodeID) -> String { registeredName(of: node) ?? node.hex }

    func registeredName(of node: NodeID) -> String? { image.node(node)?.name }
}
