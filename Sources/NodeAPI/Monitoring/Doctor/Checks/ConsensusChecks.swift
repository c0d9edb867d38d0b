internal import MartletFormats
internal import MartletHost
internal import MartletModel

// The checks of the members and their groups.
extension Checks {
    /// Replaces the advice for members that seem down, if they may only have been refused.
    private var upgradeFix: String? {
        guard facts.upgrade?.refusesOlderNodes == true else { return nil }
        return
            "run the same release on all nodes; see docs/operations/upgrade.md#from-an-older-release"
    }

    var quorum: Verdict {
        // A member that was added has no name until its node starts, and no vote until that has caught up.
        let started = facts.members.filter { !$0.name.isEmpty }
        let added = facts.members.filter(\.name.isEmpty)
        let down = facts.downMembers.filter { !$0.name.isEmpty }
        let count = VoterCount(started, down: down.map(\.id), health: facts.health)
        let spare = count.spare
        let outage = "\(facts.names(down)) \(down.count == 1 ? "is" : "are") down"
        guard let hasQuorum = facts.hasControlLeader ?? facts.hasQuorum else { return unknown }
        if let fix = upgradeFix, !down.isEmpty {
            let finding =
                "\(outage), or refused because the cluster is too old for a rolling upgrade"
            return Verdict(hasQuorum && spare >= 0 ? .warning : .critical, finding, fix: fix)
        }
        guard hasQuorum, spare >= 0 else {
            let finding = "\(facts.name(of: facts.source)) has no quorum"
            guard !down.isEmpty else {
                let fix = "wait for the election, or check the peer ports and the nodes' logs"
                return Verdict(.critical, finding + ", although no member seems down", fix: fix)
            }
            return Verdict(
                .critical,
                "\(finding): \(outage) or unreachable",
                fix:
                    "start or reconnect them; if they are lost, see docs/operations/recovery.md#lost-quorum"
            )
        }
        guard down.isEmpty else {
            let margin = spare == 0 ? "one more failure loses the quorum" : "\(spare) more can fail"
            let fix =
                "start or replace \(facts.names(down)); see docs/operations/recovery.md#failed-node"
            return Verdict(.warning, "\(outage); \(margin)", fix: fix)
        }
        guard added.isEmpty else {
            return Verdict(
                .warning,
                "added, but not started yet: member \(facts.names(added))",
                fix:
                    "start the new node with --join, or remove its member; see docs/operations/scale.md"
            )
        }
        let voting = count.voters < facts.members.count ? "\(count.voters) vote and " : ""
        let members = Format.count(facts.members.count, "member")
        return .ok("\(members) up, of which \(voting)\(spare) can fail")
    }

    var replication: Verdict {
        guard let health = facts.health else { return unknown }
        let down = facts.names(facts.downMembers)
        let repair =
            facts.hasControlLeader == false
            ? "start \(down); see docs/operations/recovery.md#lost-quorum"
            : "start or replace \(down); see docs/operations/recovery.md#failed-node"
        let fix =
            facts.downMembers.isEmpty
            ? "see 'martlet cluster health' for the lagging replicas, and 'martlet cluster moves'"
            : upgradeFix ?? repair
        func describe(_ count: Int64, _ state: String, _ examples: [String]) -> String {
            let more = count > min(3, examples.count) ? ", ..." : ""
            let names = examples.prefix(3).joined(separator: ", ")
            return "\(count) of \(Format.count(health.groups, "group")) \(state) (\(names)\(more))"
        }
        var problems: [Verdict] = []
        if health.leaderless > 0 {
            let names = health.unhealthy.filter(\.isLeaderless).map(\.name)
            let finding = describe(health.leaderless, "leaderless", names)
            problems.append(Verdict(.critical, finding, fix: fix))
        }
        for member in facts.answers ?? [] {
            guard let count = member.report?.host?.damagedGroups, count > 0 else { continue }
            let finding = "\(member.name) has \(Format.count(count, "damaged replica"))"
            problems.append(
                Verdict(.warning, finding, fix: "see docs/operations/recovery.md#damaged-data")
            )
        }
        if health.underReplicated > 0 {
            let names = health.unhealthy.filter { !$0.isLeaderless }.map(\.name)
            let finding = describe(health.underReplicated, "under-replicated", names)
            problems.append(Verdict(.warning, finding, fix: fix))
        }
        if health.violationCount > 0 {
            let names = health.violations.map(\.name)
            let finding = describe(
                health.violationCount,
                "against a rack, region or memory rule",
                names
            )
            problems.append(Verdict(.warning, finding, fix: "martlet cluster rebalance"))
        }
        return Verdict.combining(problems)
            ?? .ok("all \(health.groups) groups have a leader and their replicas in sync")
    }

    /// Only skew that the round trips cannot explain counts, so a slow network raises no alarm.
    var clockSkew: Verdict {
        let answers = (facts.answers ?? []) + facts.otherClocks
        let clocks = answers.compactMap { member in
            member.clock.map {
                (name: member.name, offset: Double($0.offsetMs), error: Double($0.roundTripMs) / 2)
            }
        }
        guard let ahead = clocks.max(by: { $0.offset - $0.error < $1.offset - $1.error }),
            let behind = clocks.min(by: { $0.offset + $0.error < $1.offset + $1.error })
        else { return unknown }
        let (skew, error) = (ahead.offset - behind.offset, ahead.error + behind.error)
        guard skew - error > thresholds.clockSkewMilliseconds else {
            let latest = clocks.map { $0.offset + $0.error }.max() ?? 0
            let earliest = clocks.map { $0.offset - $0.error }.min() ?? 0
            let bound = Format.duration(milliseconds: latest - earliest)
            let finding = clocks.count > 1 ? "the clocks agree within \(bound)" : "only one clock"
            return notingAbsentMembers(.ok(finding))
        }
        // The clock that is farther from the median is the more likely to be wrong.
        let median = clocks.map(\.offset).sorted()[(clocks.count - 1) / 2]
        let amount = Format.duration(milliseconds: skew)
        let finding =
            ahead.offset - median >= median - behind.offset
            ? "\(ahead.name) is \(amount) ahead of \(behind.name)"
            : "\(behind.name) is \(amount) behind \(ahead.name)"
        let isCritical = skew - error > 60 * thresholds.clockSkewMilliseconds
        let fix = "synchronize the clocks with NTP; check with 'timedatectl' or 'chronyc tracking'"
        return notingAbsentMembers(Verdict(isCritical ? .critical : .warning, finding, fix: fix))
    }

    var versionSkew: Verdict {
        guard let upgrade = facts.upgrade else { return unknown }
        if let fix = upgradeFix {
            let finding = "feature level \(upgrade.level) is too old for a rolling upgrade"
            return Verdict(.warning, finding, fix: fix)
        }
        let fix = "finish the rolling upgrade; see docs/operations/upgrade.md"
        let versions = Dictionary(
            grouping: (facts.answers ?? []).filter { $0.report?.host != nil },
            by: { $0.report?.host?.version ?? "" }
        ).sorted { $0.key < $1.key }
        guard versions.count <= 1 else {
            let parts = versions.map {
                "\($0.key) on \($0.value.map(\.name).abridged(to: Format.namedMax))"
            }
            return Verdict(.warning, "versions differ: \(parts.joined(separator: "; "))", fix: fix)
        }
        let newest = upgrade.newestLevel
        guard upgrade.level < newest else {
            let version = versions.first.map { "version \($0.key), " } ?? ""
            return notingAbsentMembers(.ok("\(version)feature level \(upgrade.level)"))
        }
        let levels = "the feature level is \(upgrade.level) of \(newest)"
        let older = upgrade.nodes.filter { !$0.isDown && $0.supportedLevel < newest }
        guard older.isEmpty else {
            let names = older.map { facts.name(of: $0.id) }.sorted().abridged(to: Format.namedMax)
            return Verdict(.warning, "\(levels): an older version runs on \(names)", fix: fix)
        }
        let finding = "\(levels): the upgrade is not finalized"
        return Verdict(.warning, finding, fix: "martlet cluster upgrade finalize")
    }
}
