/// The bit sets that tell a client what it may do with a resource (KIP-430).
///
/// There are no ACLs, so they list every operation of the resource type, like a broker without an authorizer.
enum AuthorizedOperations {
    /// Kafka's `AclOperation` codes, which are the bit positions.
    private enum Operation: Int32 {
        case read = 3
        case write, create, delete, alter, describe
        case clusterAction, describeConfigs, alterConfigs, idempotentWrite
    }

    static let topic = bits([.read, .write, .create, .delete, .alter])
    static let group = bits([.read, .delete])
    static let cluster = bits([.create, .alter, .clusterAction, .idempotentWrite])

    private static func bits(_ specific: [Operation]) -> Int32 {
        let common: [Operation] = [.describe, .describeConfigs, .alterConfigs]
        return (specific + common).reduce(0) { $0 | 1 << $1.rawValue }
    }
}
