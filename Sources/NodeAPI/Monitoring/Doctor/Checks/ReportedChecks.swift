internal import MartletController
internal import MartletFormats
internal import MartletHost
internal import MartletModel

// The checks that consist of the conditions that the nodes report.
extension Checks {
    /// Whether groups that have a leader reject writes, or a member that is up has not said.
    ///
    /// Other tenants than `default` do not count, or one of them could hold up a rolling restart.
    public static func mayRejectWrites(_ facts: ClusterFacts) -> Bool {
        var own = facts
        own.answers = facts.answers?.map { member in
            var member = member
            member.report?.conditions?.removeAll { $0.otherTenant != nil }
            return member
        }
        return facts.lacksReport || run(Check.ofWrites, on: own).contains { $0.status == .critical }
    }

    /// The conditions of all members, with the worst report of each subject.
    ///
    /// Those that name a subject come first, because their fixes are more specific.
    func conditions(of check: Check) -> [Verdict] {
        var found: [String: (verdict: Verdict, rank: Int)] = [:]
        for member in facts.answers ?? [] {
            for condition in member.report?.conditions ?? [] where condition.check == check.rawValue
            {
                var prefix = condition.subject == nil ? "\(member.name): " : ""
                var fix = condition.fix
                if !facts.isOfTenant, let tenant = condition.otherTenant {
                    prefix += "tenant \(tenant): "
                    if fix.hasPrefix("run ") { fix = "as an admin of tenant \(tenant), \(fix)" }
                }
                let status: CheckResult.Status =
                    condition.severity == .critical ? .critical : .warning
                let name = facts.showsKeys ? condition.key : nil
                let finding = condition.finding + (name.map { ": \($0)" } ?? "")
                let key = prefix + (condition.subject ?? finding)
                guard status > found[key]?.verdict.status ?? .ok else { continue }
                let verdict = Verdict(status, prefix + finding, fix: fix)
                found[key] = (verdict, condition.subject == nil ? 1 : 0)
            }
        }
        return found.sorted { ($0.value.rank, $0.key) < ($1.value.rank, $1.key) }.map(
            \.value.verdict
        )
    }

    /// `ok`, provided that every member that is up has reported its conditions.
    func unlessReported(_ finding: String) -> Verdict {
        let hasReports = facts.answers?.contains { $0.report != nil } == true
        return hasReports ? notingAbsentMembers(.ok(finding)) : unknown
    }

    /// Only a client can try the addresses: behind a port mapping, a node cannot reach its own.
    var addresses: Verdict {
        guard let failures = facts.addressFailures else {
            return unlessReported("no conflict; 'martlet doctor' also tries to connect to them")
        }
        return Verdict.combining(failures)
            ?? unlessReported("the advertised addresses accept connections from this machine")
    }
}

extension ClusterFacts {
    /// Whether a member that is up has not reported.
    fileprivate var lacksReport: Bool {
        let excused = downMembers.map(\.id)
        let silent = answers?.filter { $0.report == nil }.map(\.id) ?? [source]
        return !silent.allSatisfy(excused.contains)
    }
}

extension Condition {
    fileprivate var otherTenant: String? { tenant == TenantName.ofDefault ? nil : tenant }
}

/// The results of some checks, and the worst of their statuses.
public struct HealthSummary: Codable, Sendable {
    public let status: CheckResult.Status
    public var checks: [CheckResult]

    /// Runs the checks of the cluster's health, or of the tenant's whose facts these are.
    public init(_ facts: ClusterFacts) {
        checks = Checks.run(facts.isOfTenant ? Check.ofTenants : Check.health, on: facts)
        status = checks.map(\.status).max() ?? .unknown
    }
}
