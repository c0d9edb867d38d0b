internal import HTTP2Wire

extension ErrorMapping {
    static let conflictingKeyspaces = GRPCStatus(
        .invalidArgument,
        "martlet: the request names more than one keyspace: send one martlet-keyspace header"
    )

    static let kafkaUsersInKeyspace = GRPCStatus(
        .invalidArgument,
        "martlet: Kafka users belong to the whole cluster: omit the keyspace, or manage the "
            + "keyspace's own users with etcdctl user"
    )
}
