import MartletCLISupport
import MartletHost
import MartletModel
import MartletMonitoring

/// The output of `cluster health`.
struct HealthReport {
    let health: DescribeHealthResponse
    let members: [Member]

    /// False if the node's report was not available, and only the lack of a quorum is known.
    let isComplete: Bool

    private let names: MemberNames
    private var summary: HealthSummary?
    private var mayRejectWrites = false

    init(_ health: DescribeHealthResponse, _ members: [Member], isComplete: Bool = true) {
        self.health = health
        self.members = members
        self.isComplete = isComplete
        names = MemberNames(members)
    }

    /// The report for a caller that cannot log in, because the control group has no leader.
    init(withoutQuorum list: MemberListResponse, down: [UInt64]) {
        let control = UnhealthyGroupSummary(
            name: "control group",
            isLeaderless: true,
            missing: down
        )
        let health = DescribeHealthResponse(
            source: list.header?.memberID ?? 0,
            groups: 1,
            leaderless: 1,
            unhealthy: [control],
            nodes: list.members.map {
                StopSafetySummary(
                    id: $0.id,
                    isDown: down.contains($0.id),
                    groupsAtRisk: 1,
                    examples: [control.name]
                )
            }
        )
        self.init(health, list.members, isComplete: false)
    }

    /// Adds the results of the health checks.
    mutating func check(_ facts: ClusterFacts) {
        (summary, mayRejectWrites) = (HealthSummary(facts), Checks.mayRejectWrites(facts))
    }

    /// Scripts wait for this between restarts, so it ignores what they are about to fix, such as versions.
    var isHealthy: Bool { isReplicated && !mayRejectWrites }

    var isReplicated: Bool { health.leaderless == 0 && health.underReplicated == 0 }

    private var problems: [CheckResult] { summary?.checks.filter { $0.status != .ok } ?? [] }

    var value: OutputValue {
        [
            "healthy": .flag(isHealthy), "complete": .flag(isComplete),
            "source": .text(names[health.source]), "groups": .number(health.groups),
            "leaderless": .number(health.leaderless),
            "under_replicated": .number(health.underReplicated),
            "unhealthy_groups": .list(health.unhealthy.map { value(of: $0) }),
            "violation_count": .number(health.violationCount),
            "violations": .list(
                health.violations.map { ["name": .text($0.name), "problem": .text($0.problem)] }
            ),
            "status": .text((summary?.status ?? .critical).rawValue),
            "problems": .list(problems.map(\.value)),
            "voters": .number(Int64(voters.voters)),
            "tolerated_failures": .number(Int64(max(0, voters.spare))),
            "nodes": .list(nodes.map { value(of: $0) }),
        ]
    }

    func value(of node: StopSafetySummary) -> OutputValue {
        [
            "name": .text(names[node.id]), "id": .text(String(node.id, radix: 16)),
            "state": .text(node.isDown ? "down" : "up"),
            "safe_to_stop": .flag(node.groupsAtRisk == 0),
            "groups_at_risk": .number(node.groupsAtRisk), "examples": .texts(node.examples),
            "voter": .flag(member(node)?.isLearner == false),
        ]
    }

    func verdict(on node: StopSafetySummary) -> String {
        guard node.groupsAtRisk > 0 else { return "\(names[node.id]) is safe to stop" }
        return "\(names[node.id]) is not safe to stop: "
            + "\(Count.of(Int(node.groupsAtRisk), "group")) would have no majority without it: "
            + Excerpt.text(node.examples, of: node.groupsAtRisk)
    }

    func showText() {
        Output.message(headline)
        Output.message(voters.summary(among: members.count))
        Table.showSection(CheckResult.heading, problems.flatMap(\.rows))
        Table.showSection(
            ["GROUP", "PROBLEM", "IN-SYNC", "MISSING"],
            health.unhealthy.map {
                [
                    $0.name, $0.problem, isComplete ? "\($0.inSync)/\($0.desired)" : "-",
                    names.cell($0.missing),
                ]
            },
            of: health.leaderless + health.underReplicated
        )
        Table.showSection(
            ["GROUP", "PLACEMENT VIOLATION"],
            health.violations.map { [$0.name, $0.problem] },
            of: health.violationCount
        )
        Table.showSection(
            ["NODE", "STATE", "SAFE TO STOP", "GROUPS AT RISK", "VOTE"],
            nodes.map {
                [
                    names[$0.id], $0.isDown ? "down" : "up", $0.groupsAtRisk == 0 ? "yes" : "no",
                    $0.groupsAtRisk == 0 ? "-" : Excerpt.text($0.examples, of: $0.groupsAtRisk),
                    member($0)?.vote ?? "-",
                ]
            }
        )
    }

    private var nodes: [StopSafetySummary] { health.nodes.sorted { names[$0.id] < names[$1.id] } }

    private var voters: VoterCount {
        VoterCount(members, down: health.nodes.filter(\.isDown).map(\.id), health: health)
    }

    private func member(_ node: StopSafetySummary) -> Member? { members.first { $0.id == node.id } }

    private var headline: String {
        let source = names[health.source]
        guard isComplete else { return "unhealthy: \(source) has no quorum" }
        let counts =
            "\(Count.of(Int(health.groups), "group")), \(health.leaderless) leaderless, "
            + "\(health.underReplicated) under-replicated, "
            + Count.of(Int(health.violationCount), "placement violation")
        let state = !isHealthy ? "unhealthy" : problems.isEmpty ? "healthy" : "needs attention"
        return "\(state): \(counts) (as seen by \(source))"
    }

    private func value(of group: UnhealthyGroupSummary) -> OutputValue {
        [
            "name": .text(group.name), "problem": .text(group.problem),
            "in_sync_replicas": .integer(isComplete ? group.inSync : nil),
            "desired_replicas": .integer(isComplete ? group.desired : nil),
            "missing": names.value(group.missing),
        ]
    }
}

extension UnhealthyGroupSummary {
    fileprivate var problem: String { isLeaderless ? "leaderless" : "under-replicated" }
}
