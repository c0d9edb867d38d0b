internal import MartletController
internal import MartletGroups
internal import MartletHost
internal import MartletModel
internal import MartletNodeSettings
internal import MartletResources
internal import MartletSystemEnvironment

extension LossPlan {
    /// What a forced recovery gives up.
    init(_ recovery: ForcedRecovery, of survivors: SurvivorSet) throws(CLIError) {
        self.init("make \(survivors.own.survivor.name) the only member of a new cluster")
        guard survivors.own.directory.forcedStage != .finished else {
            let recreated = recovery.report.groups(.recreated).map(\.name)
            if !recreated.isEmpty {
                effects = ["these start empty: \(Self.excerpt(of: recreated))"]
            }
            let halted = recovery.report.groups(.incomplete).map(\.name)
            guard !halted.isEmpty else { return }
            add(
                .loss,
                "incomplete-groups",
                "damage since the last recovery costs data of \(Self.excerpt(of: halted))",
                fix: "keep a copy of the data directory, or restore a backup"
            )
            return
        }
        effects = [
            "all other members are removed, and can only rejoin with empty data directories",
            "key history is compacted, and open transactions are aborted",
        ]
        try addRisks(ofMembers: recovery, survivors)
        addRisks(ofGroups: recovery.report)
    }

    private mutating func addRisks(
        ofMembers recovery: ForcedRecovery,
        _ survivors: SurvivorSet
    ) throws(CLIError) {
        let absent = recovery.report.removedMembers.filter { !survivors.otherNodes.contains($0) }
        if !absent.isEmpty {
            let names = Self.excerpt(of: absent.map(recovery.name))
            add(
                .unknown,
                "missing-members",
                "the data of \(names) was not compared, and writes that reached no other node are lost",
                fix: "include every data directory that still exists with --from"
            )
        }
        let omitted = absent.filter(survivors.own.directory.mergedNodes.contains)
        if survivors.own.directory.forcedStage == .merging, !omitted.isEmpty {
            let names = Self.excerpt(of: omitted.map(recovery.name))
            add(
                .loss,
                "better-copies",
                "the interrupted recovery was taking data from \(names)",
                fix: "repeat it with the same --from directories"
            )
        }
        for other in survivors.others {
            if other.isDamaged {
                add(
                    .unknown,
                    "damaged-directories",
                    "\(other.directory.path) is damaged or incomplete",
                    fix: "if the original directory is intact, copy it again"
                )
            }
            let hasObjects = try CLIError.reading { () throws(FileError) in
                try other.hasObjects(missingIn: survivors.own)
            }
            guard hasObjects else { continue }
            for (name, data) in [("tiered-records", "tiered records"), ("backups", "backups")] {
                add(
                    .unknown,
                    name,
                    "\(other.objectsPath) has objects that this node lacks, which may be \(data)",
                    fix: "copy its files into \(survivors.own.objectsPath)"
                )
            }
        }
    }

    private mutating func addRisks(ofGroups report: RecoveryReport) {
        func names(where isListed: (RecoveryReport.Group) -> Bool) -> String? {
            let names = report.groups.filter(isListed).map(\.name)
            return names.isEmpty ? nil : Self.excerpt(of: names)
        }
        let more = "include every data directory that still exists with --from"
        if let names = names(where: { [.lost, .recreated, .discarded].contains($0.outcome) }) {
            add(.loss, "lost-groups", "there is no usable copy of \(names)", fix: more)
        }
        if let names = names(where: { $0.outcome == .incomplete }) {
            add(
                .loss,
                "incomplete-groups",
                "only a damaged, outdated or empty copy is left of \(names)",
                fix: more
            )
        }
        if let names = names(where: { !$0.passedOver.isEmpty }) {
            let nodes = Self.excerpt(of: report.groups.flatMap(\.passedOver))
            add(
                .loss,
                "better-copies",
                "because of damaged segments, records of \(names) that are on \(nodes) may be discarded",
                fix: "copy damaged directories again, or compare a dry run on another survivor"
            )
        }
        if let names = names(where: \.leavesRegions) {
            add(
                .loss,
                "region-rules",
                "this node is outside the regions of \(names)",
                fix: "recover on a survivor in those regions"
            )
        }
    }
}
