internal import MartletEtcdWire

// These are all `Unavailable`, on which etcd's clients resume their watches and lease renewals.
extension ErrorMapping {
    static let keyspaceMoved = GRPCStatus(
        .unavailable,
        "martlet: the keyspace is moving to other nodes; retry the request (a write may have been applied)"
    )

    static let replicaLost = GRPCStatus(
        .unavailable,
        "martlet: lost contact with the node that was serving the keyspace; retry the request "
            + "(a write may have been applied)"
    )

    static let noReplicaAvailable = GRPCStatus(
        reason: .unavailable,
        "martlet: no node with a replica of the keyspace is available; see martlet cluster health"
    )
}
