public import MartletClientCore
internal import MartletDiagnosticReports
internal import MartletEtcdWire
public import MartletKeyspaceModel

/// What the checks examine; whatever could not be read is nil.
public struct ClusterFacts: Sendable {
    public var members: [Member]

    /// The member whose view this is.
    public var source: UInt64
    public var health: DescribeHealthResponse?
    public var upgrade: DescribeUpgradeResponse?

    /// With the host and the transactions.
    public var answers: [MemberAnswer]?
    public var traffic: Traffic?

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

    /// Reads everything, which takes about a second.
    ///
    /// - Throws: `ClientError` if the caller is not a cluster admin or the node does not answer at all.
    ///   Later failures only leave facts out.
    public static func read(from client: EtcdClient) async throws(ClientError) -> ClusterFacts {
        var facts = ClusterFacts(try await client.call(.memberList, MemberListRequest()))
        do throws(ClientError) {
            facts.health = try await client.health()
            facts.upgrade = try? await client.upgradeStatus()
            facts.answers = try await client.reports([.host, .transactions])
            facts.traffic = try await client.traffic()
        } catch {
            guard facts.health != nil || error.isTransient || error.isUnimplemented else {
                throw error
            }
            let reason = error.isUnimplemented ? "it runs an older version" : error.description
            facts.failure = "\(facts.name(of: facts.source)) cannot report: \(reason)"
        }
        return facts
    }

    /// The member's name, or else its ID in hexadecimal.
    public func name(of id: UInt64) -> String {
        members.first { $0.id == id && !$0.name.isEmpty }?.name ?? String(id, radix: 16)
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
        Format.list(members.map { name(of: $0.id) }.sorted())
    }
}
