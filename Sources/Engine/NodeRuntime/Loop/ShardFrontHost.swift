internal import MartletController
internal import MartletGroups
internal import MartletModel
internal import MartletPeerWire

/// The services that a shard's fronts get from the runtime.
final class ShardFrontHost: FrontHost {
    private let shard: Shard
    private let node: NodeRuntime
    private let turns: TurnScheduler
    private var cachedMembers: (metadataVersion: UInt64, list: [ClusterMember])?

    /// The completions that wait for a worker or for another shard.
    private var continuations = ReplyTable<(any Sendable) -> Void>()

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

    func collectMetrics(for audience: MetricsAudience, _ completion: @escaping (String) -> Void) {
        let request = MetricsScraper.Request(audience: audience, reply: suspend(completion))
        node.mailbox(of: .home).post(.task { $0.scraper?.add(request) })
    }

    func collectTraffic(_ completion: @escaping (TrafficReport) -> Void) {
        let resume = suspend(completion)
        SampleCollector.collect(from: node, includingMetrics: false) { resume($0.trafficReport) }
    }

    /// Returns a function that any thread can call once, to run `completion` on this shard.
    private func suspend<Value: Sendable>(
        _ completion: @escaping (Value) -> Void
    ) -> @Sendable (Value) -> Void {
        let mailbox = node.mailbox(of: shard.id)
        let id = continuations.add { if let value = $0 as? Value { completion(value) } }
        return { value in
            mailbox.post(
                .task {
                    $0.host.continuations.take(id)?(value)
                    $0.flushFronts()
                }
            )
        }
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
