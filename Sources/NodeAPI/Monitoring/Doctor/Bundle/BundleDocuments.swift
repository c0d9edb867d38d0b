internal import FoundationEssentials
internal import MartletFormats
internal import MartletModel

/// An entry of `members.json`.
struct MemberDocument: Encodable {
    let name: String
    let id: String
    let peerUrls: [String]
    let clientUrls: [String]
    let learner: Bool
    let voter: Bool
    let down: Bool
    let featureLevel: Int64?
    let supportedLevel: Int64?

    /// How far its clock is ahead of that of the bundle's source.
    let clockOffsetMs: Int64?
    let roundTripMs: Int64?

    init(_ member: Member, _ facts: ClusterFacts) {
        name = facts.name(of: member.id)
        id = String(member.id, radix: 16)
        peerUrls = member.peerURLs
        clientUrls = member.clientURLs
        learner = member.isLearner && !member.isStandby
        voter = !member.isLearner
        down = facts.downMembers.contains { $0.id == member.id }
        let levels = facts.upgrade?.nodes.first { $0.id == member.id }
        featureLevel = levels?.level
        supportedLevel = levels?.supportedLevel
        let clock = facts.answers?.first { $0.id == member.id }?.clock
        clockOffsetMs = clock?.offsetMs
        roundTripMs = clock?.roundTripMs
    }
}

/// The contents of `health.json`.
struct HealthDocument: Encodable {
    struct Group: Encodable {
        let name: String
        let leaderless: Bool
        let inSyncReplicas: Int64
        let desiredReplicas: Int64
        let missing: [String]
    }

    let groups: Int64
    let leaderless: Int64
    let underReplicated: Int64
    let violationCount: Int64
    let unhealthyGroups: [Group]
    let violations: [[String: String]]

    init(_ health: DescribeHealthResponse, _ facts: ClusterFacts) {
        groups = health.groups
        leaderless = health.leaderless
        underReplicated = health.underReplicated
        violationCount = health.violationCount
        unhealthyGroups = health.unhealthy.map {
            Group(
                name: $0.name,
                leaderless: $0.isLeaderless,
                inSyncReplicas: $0.inSync,
                desiredReplicas: $0.desired,
                missing: $0.missing.map(facts.name(of:))
            )
        }
        violations = health.violations.map { ["name": $0.name, "problem": $0.problem] }
    }
}

/// The contents of `moves.json`.
struct MovesDocument: Encodable {
    struct Move: Encodable {
        let name: String
        let from: [String]
        let to: [String]
        let bytes: Int64?
        let percentCopied: Int64?
        let stalledBy: [String]
        let reason: String?

        init(_ move: MoveSummary, _ facts: ClusterFacts) {
            name = move.name
            from = move.source.map(facts.name(of:))
            to = move.target.map(facts.name(of:))
            bytes = move.bytes < 0 ? nil : move.bytes
            percentCopied = move.percentCopied < 0 ? nil : move.percentCopied
            stalledBy = move.stalledBy.map(facts.name(of:))
            reason = move.reason.isEmpty ? nil : move.reason
        }
    }

    let paused: Bool
    let activeCount: Int64
    let plannedCount: Int64
    let active: [Move]
    let planned: [Move]

    init(_ moves: ListMovesResponse, _ facts: ClusterFacts) {
        paused = moves.isPaused
        activeCount = moves.activeCount
        plannedCount = moves.plannedCount
        active = moves.active.map { Move($0, facts) }
        planned = moves.planned.map { Move($0, facts) }
    }
}

/// A line of `timeline.jsonl`: an event, with its time also in a form that people can read.
struct TimelineLine: Encodable {
    /// The year 10000; later dates cannot be formatted.
    private static let secondsMax: Int64 = 253_402_300_800

    private let event: ClusterEvent

    init(_ event: ClusterEvent) { self.event = event }

    private enum CodingKeys: CodingKey { case time }

    func encode(to encoder: any Encoder) throws {
        try event.encode(to: encoder)
        let seconds = min(max(0, event.timeMs / 1_000), Self.secondsMax)
        var container = encoder.container(keyedBy: CodingKeys.self)
        let date = Date(timeIntervalSince1970: Double(seconds))
        try container.encode(date.formatted(.iso8601), forKey: .time)
    }
}
