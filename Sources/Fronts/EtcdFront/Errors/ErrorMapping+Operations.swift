internal import MartletController
internal import MartletEtcdWire
internal import MartletModel

// Errors of the health, placement and upgrade calls. The text after the semicolon is the fix.
extension ErrorMapping {
    static let healthInKeyspace = GRPCStatus(
        .invalidArgument,
        "martlet: the health report is about the whole cluster; omit the keyspace"
    )

    static let reportsInKeyspace = GRPCStatus(
        .invalidArgument,
        "martlet: diagnostic reports are about the whole cluster; omit the keyspace"
    )

    static func upgradeBlocked(down: [String], older: [String]) -> GRPCStatus {
        let causes = [("down", down), ("running an older version", older)].filter { !$1.isEmpty }
            .map { state, names in
                "\(names.joined(separator: ", ")) \(names.count == 1 ? "is" : "are") \(state)"
            }
        return GRPCStatus(
            .failedPrecondition,
            "martlet: cannot finalize the upgrade: \(causes.joined(separator: ", and ")); "
                + "start every node with the new version, or remove it from the cluster. "
                + "Just after a restart, retry: the versions take a second to be known"
        )
    }
}
