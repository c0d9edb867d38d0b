public import MartletFormats
internal import MartletHost
internal import MartletModel

/// The health model: pure functions of what was read from a cluster.
///
/// The commands, the admin API, the debug bundle and each node's own metrics and log all show its results.
public struct Checks: Sendable {
    let facts: ClusterFacts
    let thresholds: Thresholds

    /// Returns one result for each of `selection`.
    public static func run(
        _ selection: [Check] = Check.allCases,
        on facts: ClusterFacts,
        _ thresholds: Thresholds = Thresholds()
    ) -> [CheckResult] {
        let checks = Checks(facts: facts, thresholds: thresholds)
        return selection.map { check in
            let own = facts.isOfTenant ? checks.unlessReported("no problem") : checks.verdict(check)
            let problems = (own.status == .ok ? [] : [own]) + checks.conditions(of: check)
            return CheckResult(check.rawValue, Verdict.combining(problems) ?? own)
        }
    }

    /// The verdict on the measurements, to which the nodes' conditions are added.
    private func verdict(_ check: Check) -> Verdict {
        switch check {
        case .quorum: quorum
        case .replication: replication
        case .fsync: onEachHost { $0.fsyncVerdict(thresholds) }
        case .disk: onEachHost { $0.diskVerdict(thresholds) }
        case .descriptors: onEachHost(\.descriptorsVerdict)
        case .clockSkew: clockSkew
        case .certificates: onEachHost(\.certificatesVerdict)
        case .versionSkew: versionSkew
        case .hangingTransactions: hangingTransactions
        case .hotPartitions: hotPartitions
        case .openAccess: openAccess
        case .deletion: deletion
        case .memory: onEachHost(\.memoryVerdict)
        case .keyspaces: unlessReported("no keyspace has an alarm or is near its quota")
        case .storageQuotas: unlessReported("no tenant is near its storage quota")
        case .minISR: unlessReported("no partition is below min.insync.replicas")
        case .integrity: unlessReported("no damage was found in the last hour")
        case .overload: unlessReported("no request was shed in the last minute")
        case .connections: unlessReported("no limit rejected a connection in the last minute")
        case .keyService: unlessReported("no encryption or OIDC key is unavailable")
        case .backups: unlessReported("no backup has failed or is overdue")
        case .tiering: unlessReported("no request to the object store has failed recently")
        case .mirrors: unlessReported("no read-only copy of a topic or keyspace is stalled")
        case .queues: unlessReported("no queue is kept from writing its dead letters")
        case .writeBack: unlessReported("no cache write is overdue or was lost")
        case .audit: unlessReported("no audit event is overdue or was dropped")
        case .moves: unlessReported("no replica move is stalled")
        case .addresses: addresses
        case .replicaLimit: unlessReported("every node has room for more replicas")
        }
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
        verdict.finding += " (not checked: \(absent.map(\.name).abridged(to: Format.namedMax)))"
        let down = facts.downMembers.map(\.id)
        guard verdict.status == .ok, let silent = absent.first(where: { !down.contains($0.id) })
        else { return verdict }
        return Verdict(.unknown, verdict.finding, fix: "check \(silent.name): \(silent.error)")
    }
}
