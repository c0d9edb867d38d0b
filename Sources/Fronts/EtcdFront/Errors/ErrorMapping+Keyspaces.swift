internal import MartletEtcdWire
internal import MartletKeyspace

extension ErrorMapping {
    static func status(of error: ImportError) -> GRPCStatus {
        switch error {
        case .inProgress:
            GRPCStatus(
                reason: .importInProgress,
                "martlet: an import into this keyspace has not finished; wait for it, run it again, "
                    + "or discard it with martlet keyspace abort-import NAME"
            )
        case .notEmpty:
            GRPCStatus(
                .alreadyExists,
                "martlet: the keyspace has been written to, and an import never overwrites data; "
                    + "choose another name, or drop the keyspace"
            )
        case .superseded:
            GRPCStatus(.aborted, "martlet: the import was aborted or replaced by another one")
        case .outOfOrder(let expected):
            GRPCStatus(.failedPrecondition, "martlet: the import expects chunk \(expected) next")
        case .invalid(let reason):
            GRPCStatus(.invalidArgument, "martlet: cannot import the snapshot: \(reason)")
        }
    }

    static let bcryptUnavailable = GRPCStatus(
        .failedPrecondition,
        "martlet: this node cannot check passwords imported from etcd; install libxcrypt (libcrypt.so.1)"
    )

    static let conflictingKeyspaces = GRPCStatus(
        .invalidArgument,
        "martlet: the request names more than one keyspace: send one martlet-keyspace header"
    )

    static let kafkaUsersInKeyspace = GRPCStatus(
        .invalidArgument,
        "martlet: these users belong to the whole cluster: omit the keyspace, or manage the "
            + "keyspace's own users with etcdctl user"
    )
}
