internal import MartletHTTP2Wire

// Errors of a member's removal that etcd does not have.
extension ErrorMapping {
    static func removalLoses(_ groups: [String]) -> GRPCStatus {
        let unnamed = groups.count - Limits.lostGroupsNamedMax
        let list =
            groups.prefix(Limits.lostGroupsNamedMax).joined(separator: ", ")
            + (unnamed > 0 ? " and \(unnamed) more" : "")
        return GRPCStatus(
            .failedPrecondition,
            "martlet: removing the member would lose partitions that have no live majority: \(list); "
                + "start the nodes that are down, or accept the loss with martlet cluster remove --force NAME"
        )
    }

    static let handoverNeedsUpgrade = GRPCStatus(
        .failedPrecondition,
        "martlet: the member holds partitions, and some nodes are too old to hand them over safely; "
            + "upgrade all nodes first, or risk the partitions with martlet cluster remove --force NAME"
    )

    static let removalCancelled = GRPCStatus(
        .failedPrecondition,
        "martlet: the removal was cancelled"
    )
}
