internal import MartletController
internal import MartletFormats
internal import MartletGroups
internal import MartletModel
public import MartletNodeRuntime
internal import MartletOperations
internal import Synchronization

/// Runs the health checks on a node's own report and view of the cluster, for its metrics and its log.
public final class HealthMonitor: Sendable {
    private typealias Results = (checks: [CheckResult], validUntil: ContinuousClock.Instant)

    /// The pause grows with the work of an evaluation, so that its share of the CPU does not.
    private static let pauseMin = Duration.seconds(5)
    private static let pausePerGroup = Duration.milliseconds(3)
    private static let pausePerMember = Duration.seconds(1)

    /// How long an evaluation may take before the previous results count as unknown.
    private static let patience = Duration.seconds(30)

    private let service: DiagnosticsService
    private let log: Log
    private let latest = Mutex<Results>(([], .now))

    public init(_ service: DiagnosticsService, log: Log) {
        self.service = service
        self.log = log
    }

    /// Returns when its task is cancelled.
    public func run() async {
        var pause = Self.pauseMin
        var logged: [String: CheckResult] = [:]
        while (try? await Task.sleep(for: pause)) != nil {
            guard let facts = await service.observe()?.facts else { continue }
            pause = max(
                Self.pauseMin,
                Self.pausePerGroup * (facts.health?.groups ?? 0),
                Self.pausePerMember * facts.members.count
            )
            let results: Results = (HealthSummary(facts).checks, .now + pause + Self.patience)
            let previous = latest.withLock { exchange(&$0, with: results) }.checks
            for check in results.checks {
                // New groups have no leader for a moment.
                let hasLasted = previous.contains {
                    $0.name == check.name && $0.status == check.status
                }
                guard hasLasted || check.name != Check.replication.rawValue else { continue }
                // Findings have figures that always change, while a fix names what it is for.
                let old = logged.updateValue(check, forKey: check.name)
                if check.status != old?.status ?? .ok || check.fix != old?.fix { tell(check) }
            }
        }
    }

    public func writeMetrics(into page: inout Exposition) {
        let checks = latest.withLock { .now < $0.validUntil ? $0.checks : [] }
        page.write(.healthStatus) { samples in
            for name in Check.health.map(\.rawValue) {
                let status = checks.first { $0.name == name }?.status ?? .unknown
                samples.add(Exposition.labels([("check", name)]), UInt64(status.rank))
            }
        }
    }

    private func tell(_ check: CheckResult) {
        let level: LogLevel =
            check.status == .ok ? .info : check.status == .critical ? .error : .warn
        var fields: [LogRecord.Field] = [
            .text("check", check.name), .text("status", check.status.rawValue),
        ]
        if let fix = check.fix { fields += [.text("finding", check.finding), .text("fix", fix)] }
        log.tell(LogRecord(level, "health changed", fields))
    }
}

/// What a node knows by itself, copied on the home shard.
struct LocalObservation: Sendable {
    /// The node's own report, and the other members' clocks.
    var reports: CollectReportsResponse?

    /// Its groups are observed afterwards, in steps.
    var survey: HealthSurvey?

    private let node: NodeID
    private let members: [ClusterMember]
    private let unreachable: [NodeID]
    private let upgrade: DescribeUpgradeResponse
    private let hasLeader: Bool
    private let standbys: [NodeID]

    init(_ context: FrontContext) {
        let shard = context.shard
        (node, members) = (shard.node, context.host.members)
        unreachable = members.map(\.id).filter {
            $0 != shard.node && !context.host.isConnected(to: $0)
        }
        survey = HealthSurvey(withoutGroups: shard, isConnected: context.host.isConnected)
        upgrade = DescribeUpgradeResponse(shard)
        hasLeader = shard.leader(of: .control) != nil
        standbys = members.map(\.id).filter { shard.metadata?.isStandby($0) == true }
    }

    var facts: ClusterFacts {
        var facts = ClusterFacts(MemberListResponse())
        facts.members = members.map {
            Member(
                id: $0.id.number,
                name: $0.name,
                isLearner: $0.isLearner || standbys.contains($0.id)
            )
        }
        (facts.source, facts.unreachable) = (node.number, unreachable.map(\.number))
        (facts.health, facts.upgrade, facts.hasQuorum) = (survey?.response, upgrade, hasLeader)
        let answers = reports?.reports.map { MemberAnswer($0) } ?? []
        facts.answers = answers.filter { $0.id == node.number }
        facts.otherClocks = answers.filter { $0.id != node.number }
        return facts
    }
}
