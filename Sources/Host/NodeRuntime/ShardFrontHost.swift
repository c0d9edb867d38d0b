internal import Controller
internal import Groups
internal import Model
internal import PeerWire
internal import Sessions
internal import Telemetry

/// The services that a shard's fronts get from the runtime.
final class ShardFrontHost: FrontHost {
    /// A request for the node's metrics that waits for other shards.
    private struct MetricsRequest {
        /// Indexed by shard, so that the merged page does not depend on the order of arrival.
        var pages: [Exposition?]
        let completion: (Exposition) -> Void
    }

    /// The runtime owns the fronts, which own this object.
    weak var runtime: ShardRuntime?

    private let shard: Shard
    private let node: NodeRuntime
    private let turns: TurnScheduler
    private var cachedMembers: (metadataVersion: UInt64, list: [ClusterMember])?
    private var metricsRequests: [UInt64: MetricsRequest] = [:]
    private var lastMetricsRequest: UInt64 = 0

    init(_ shard: Shard, of node: NodeRuntime, turns: TurnScheduler) {
        self.shard = shard
        self.node = node
        self.turns = turns
    }

    func requestTurn() { turns.requestTurn() }

    func isConnected(to peer: NodeID) -> Bool { node.isConnected(to: peer) }

    var members: [ClusterMember] {
        let version = shard.metadataVersion
        if let cachedMembers, cachedMembers.metadataVersion == version { return cachedMembers.list }
        let list = node.settings.members(in: shard.metadata).sorted { $0.id < $1.id }
        if shard.isReady { cachedMembers = (version, list) }
        return list
    }

    var roster: MemberRoster? {
        guard let image = shard.metadata, image.isFounded, let status = shard.status(.control)
        else { return nil }
        return MemberRoster(
            appliedIndex: status.appliedIndex,
            members: members.map {
                MemberRoster.Member(id: $0.id, name: $0.name, peerURL: $0.peerURLs.first ?? "")
            }
        )
    }

    func collectMetrics(_ completion: @escaping (Exposition) -> Void) {
        guard let runtime else { return completion(Exposition()) }
        lastMetricsRequest += 1
        let (request, origin) = (lastMetricsRequest, runtime.id)
        metricsRequests[request] = MetricsRequest(
            pages: Array(repeating: nil, count: node.shardCount),
            completion: completion
        )
        for (number, mailbox) in node.mailboxes.enumerated() where number != origin.number {
            mailbox.post(
                .task { other in
                    let (page, source) = (other.localMetrics(), other.id)
                    other.node.mailbox(of: origin).post(
                        .task { $0.receive(page, from: source, request: request) }
                    )
                }
            )
        }
        _ = receive(runtime.localMetrics(), from: origin, request: request)
    }

    /// Takes one shard's metrics, and returns whether that completed the request.
    func receive(_ page: Exposition, from source: ShardID, request: UInt64) -> Bool {
        metricsRequests[request]?.pages[source.number] = page
        guard let pending = metricsRequests[request], pending.pages.allSatisfy({ $0 != nil }) else {
            return false
        }
        metricsRequests[request] = nil
        var total = Exposition()
        for case let page? in pending.pages { total.merge(page) }
        pending.completion(total)
        return true
    }
}

extension RuntimeSettings {
    /// The members according to `image`, completed by what each has registered about itself.
    fileprivate func members(in image: MetadataImage?) -> [ClusterMember] {
        let listed = image.flatMap { $0.isFounded ? $0.members : nil } ?? founders
        return listed.map { member in
            let known = image?.node(member.id) ?? (member.id == record.id ? record : nil)
            return ClusterMember(
                id: member.id,
                name: known?.name ?? initialMembers.first { $0.id == member.id }?.name ?? "",
                peerURLs: member.peerURLs,
                clientURLs: known?.clientURLs ?? [],
                isLearner: member.isLearner
            )
        }
    }

    /// The members of a new cluster; empty for a node that joins one.
    var founders: [MemberRecord] {
        foundsCluster ? initialMembers.map { MemberRecord(id: $0.id, peerURLs: $0.peerURLs) } : []
    }
}
