internal import MartletEtcdWire
internal import MartletHost
internal import MartletModel

// Errors of a member's removal that etcd does not have.
extension ErrorMapping {
    static func removalLoses(_ groups: [String]) -> GRPCStatus {
        GRPCStatus(
            reason: .removalLosesData,
            "martlet: removing the member would lose partitions that have no live majority: \(groups.abridged(to: Limits.lostGroupsNamedMax)); "
                + "start the nodes that are down, or accept the loss with martlet cluster remove NAME --accept offline-partitions"
        )
    }

    /// etcd's MemberRemove cannot accept a risk, so the message names the command that can.
    static func removalRefused(of member: NodeID, _ risks: [RemovalRisk]) -> GRPCStatus {
        let flags = risks.map { " --accept \($0.name)" }.joined()
        return GRPCStatus(
            reason: .needsAcceptance,
            "martlet: refusing to remove the member: "
                + risks.map(\.finding).joined(separator: ", and ") + "; "
                + Set(risks.map(\.fix)).sorted().joined(separator: "; ")
                + "; or accept that: martlet cluster remove \(member.hex)\(flags)"
        )
    }

    static let removalCancelled = GRPCStatus(
        .failedPrecondition,
        "martlet: the removal was cancelled"
    )
}
