public import MartletDiagnosticReports
internal import MartletKeyspaceModel

/// The checks of `martlet doctor`, as pure functions of what was read from a cluster.
public struct Checks: Sendable {
    let facts: ClusterFacts
    let thresholds: Thresholds

    /// Runs every check of a cluster; the names and their order are always the same.
    public static func run(
        on facts: ClusterFacts,
        _ thresholds: Thresholds = Thresholds()
    )
        -> [CheckResult]
    {
        let checks = Checks(facts: facts, thresholds: thresholds)
        let verdicts: KeyValuePairs = [
            "quorum": checks.quorum,
            "replication": checks.replication,
            "fsync": checks.onEachHost { $0.fsyncVerdict(thresholds) },
            "disk": checks.onEachHost { $0.diskVerdict(thresholds) },
            "descriptors": checks.onEachHost(\.descriptorsVerdict),
            "clock-skew": checks.clockSkew,
            "certificates": checks.onEachHost(\.certificatesVerdict),
            "version-skew": checks.versionSkew,
            "hanging-transactions": checks.hangingTransactions,
            "hot-partitions": checks.hotPartitions,
            "open-access": checks.openAccess,
            "deletion": checks.deletion,
            "memory": checks.onEachHost(\.memoryVerdict),
        ]
        return verdicts.map { CheckResult($0.key, $0.value) }
    }

    /// Runs the checks of a machine that need no node.
    ///
    /// `syncProblem` is what makes the measured latency meaningless, such as a failed probe.
    public static func run(
        onLocalHost host: HostReport,
        _ thresholds: Thresholds,
        syncProblem: Verdict?
    ) -> [CheckResult] {
        let fsync = host.fsyncVerdict(thresholds).verdict
        let problems = [syncProblem, fsync].compactMap { $0 }.filter { $0.status != .ok }
        return [
            CheckResult("local-fsync", Verdict.combining(problems) ?? fsync),
            CheckResult("local-disk", host.diskVerdict(thresholds).verdict),
            CheckResult("local-descriptors", host.descriptorsVerdict.verdict),
        ]
    }

    /// The verdict of a check whose facts are missing.
    var unknown: Verdict {
        Verdict(
            .unknown,
            facts.failure ?? "no member has reported",
            fix: "fix the problems above, or ask another node with --endpoints"
        )
    }

    /// Reports the nodes that have a problem, or else the one that is closest to having it.
    func onEachHost(_ check: (HostReport) -> HostVerdict) -> Verdict {
        let all = (facts.answers ?? []).compactMap { member -> HostVerdict? in
            guard var result = member.report?.host.map(check) else { return nil }
            result.verdict.finding = "\(member.name): \(result.verdict.finding)"
            return result
        }
        guard let closest = all.max(by: { $0.strain < $1.strain }) else { return unknown }
        let problems = all.map(\.verdict).filter { $0.status != .ok }
        return notingAbsentMembers(Verdict.combining(problems) ?? closest.verdict)
    }

    /// Names the members that a verdict does not cover.
    ///
    /// One that is down is the quorum check's to report. One that is up and silent makes `ok` unknown.
    func notingAbsentMembers(_ verdict: Verdict) -> Verdict {
        let absent = (facts.answers ?? []).filter { $0.report == nil }
        guard !absent.isEmpty else { return verdict }
        var verdict = verdict
        verdict.finding += " (not checked: \(Format.list(absent.map(\.name))))"
        let down = facts.downMembers.map(\.id)
        guard verdict.status == .ok, let silent = absent.first(where: { !down.contains($0.id) })
        else { return verdict }
        return Verdict(.unknown, verdict.finding, fix: "check \(silent.name): \(silent.error)")
    }
}
