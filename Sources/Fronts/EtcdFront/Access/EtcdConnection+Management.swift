internal import Bytes
internal import EtcdWire
internal import Model

/// What concerns the whole cluster: its members, keyspaces, and users of Kafka's port.
///
/// Their group knows nothing of a keyspace's users, and carries out whatever a node proposes. So the
/// node must know who manages the cluster: one that has just joined may not have heard that
/// authentication is on. It first asks for leave to read the keyspace `default`.
extension EtcdConnection {
    func serveManagement(_ key: CallKey, _ message: UnsafeRawBufferPointer) {
        read(key, .management(ByteSlice(copying: message)), of: .defaultKeyspace)
    }

    /// The leave has come.
    func manage(_ key: CallKey, _ message: ByteSlice) {
        guard let method = calls[key]?.method, isRoot(key, in: .defaultKeyspace) else { return }
        message.withUnsafeBytes { carryOut(key, method, $0) }
        front.requestTurn()
    }

    private func carryOut(
        _ key: CallKey,
        _ method: EtcdMethod,
        _ message: UnsafeRawBufferPointer
    ) {
        switch method {
        case .memberAdd: serveMemberAdd(key, message)
        case .memberRemove: serveMemberRemove(key, message)
        case .removeNode: serveRemoveNode(key, message)
        case .cancelRemoval: serveCancelRemoval(key, message)
        case .memberUpdate: serveMemberUpdate(key, message)
        case .memberPromote: serveMemberPromote(key, message)
        case .downgrade: serveDowngrade(key, message)
        case .createKeyspace: serveCreateKeyspace(key, message)
        case .listKeyspaces: read(key, .keyspaces, of: .control)
        case .dropKeyspace: serveDropKeyspace(key, message)
        case .setUser: serveSetUser(key, message)
        case .listUsers: read(key, .users, of: .control)
        case .deleteUser: serveDeleteUser(key, message)
        default: return
        }
    }
}
