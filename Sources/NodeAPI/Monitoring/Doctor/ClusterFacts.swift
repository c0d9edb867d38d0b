public import MartletClientCore
internal import MartletEtcdWire
public import MartletFormats
internal import MartletHost
public import MartletModel

/// What the checks examine; whatever could not be read is nil.
public struct ClusterFacts: Sendable {
    /// The sections of the nodes' reports that the checks need.
    public static let sections: [ReportSection] = [.host, .transactions, .conditions]

    public var members: [Member]

    /// The member whose view this is.
    public var source: UInt64
    public var health: DescribeHealthResponse?
    public var upgrade: DescribeUpgradeResponse?

    /// With `sections`.
    public var answers: [MemberAnswer]?
    public var traffic: Traffic?

    /// For a node that checks itself: the other members, which were asked only for their clocks.
    public var otherClocks: [MemberAnswer] = []

    /// The advertised addresses that a client could not connect to; nil if none were tried.
    public var addressFailures: [Verdict]?

    /// Whether these are only one tenant's conditions.
    private(set) var isOfTenant = false

    /// Whether findings name the keys that the nodes have reported.
    var showsKeys = true

    /// Why something is nil.
    public var failure: String?

    /// Without `health`: whether a linearizable read has succeeded, and the members that accept no connection.
    public var hasQuorum: Bool?
    public var unreachable: [UInt64] = []

    /// Starts with the member list, which needs neither a login nor a quorum.
    public init(_ list: MemberListResponse) {
        members = list.members
        source = list.header?.memberID ?? 0
    }

    /// Reads the conditions of the tenant that the caller administers.
    public static func readTenant(
        from client: any KeyspaceAPI
    ) async throws(ClientError) -> ClusterFacts {
        let answers = try await client.reports([.conditions])
        let members = answers.map { Member(id: $0.id, name: $0.name) }
        var facts = ClusterFacts(MemberListResponse(members: members))
        (facts.answers, facts.isOfTenant) = (answers, true)
        return facts
    }

    /// Reads everything; measuring the traffic takes about a second.
    ///
    /// - Throws: `ClientError` if the caller is not a cluster admin or the node does not answer at all.
    ///   Later failures only leave facts out.
    public static func read(
        from client: any KeyspaceAPI,
        withTraffic: Bool = true
    ) async throws(ClientError) -> ClusterFacts {
        var facts = ClusterFacts(try await client.call(MemberListRequest()))
        do throws(ClientError) {
            facts.health = try await client.health()
            await facts.readReports(from: client, withTraffic: withTraffic)
        } catch {
            guard error.isTransient || error.isUnimplemented else { throw error }
            facts.note(error)
        }
        return facts
    }

    /// Reads what follows `health`; a failure only leaves facts out.
    public mutating func readReports(from client: any KeyspaceAPI, withTraffic: Bool) async {
        do throws(ClientError) {
            upgrade = try? await client.upgradeStatus()
            answers = try await client.reports(Self.sections)
            if withTraffic { traffic = try await client.traffic() }
        } catch {
            note(error)
        }
    }

    private mutating func note(_ error: ClientError) {
        let reason =
            error.isUnimplemented
            ? "it runs an older version" : error.reasonForNoReport ?? error.description
        failure = "\(name(of: source)) cannot report: \(reason)"
    }

    /// The member's name, or else its ID in hexadecimal.
    public func name(of id: UInt64) -> String {
        members.first { $0.id == id && !$0.name.isEmpty }?.name ?? String(id, radix: 16)
    }

    /// Nil without `health`.
    var hasControlLeader: Bool? {
        health.map { health in
            !health.unhealthy.contains { $0.isLeaderless && $0.group == GroupID.control.number }
        }
    }

    /// The members that are down by any account; a closed connection shows it before missing heartbeats do.
    var downMembers: [Member] {
        let down =
            (health?.nodes.filter(\.isDown).map(\.id) ?? [])
            + (answers?.filter { !$0.isConnected }.map(\.id) ?? []) + unreachable
        return members.filter { down.contains($0.id) }
    }

    /// The members' names, sorted.
    func names(_ members: [Member]) -> String {
        members.map { name(of: $0.id) }.sorted().abridged(to: Format.namedMax)
    }
}

extension ClientError {
    /// Reports need a leader only on a node that cannot tell by itself who may see them.
    public var reasonForNoReport: String? {
        guard reason == .noLeader else { return nil }
        return "its data is damaged or still empty, and no leader has sent it a copy"
    }
}
