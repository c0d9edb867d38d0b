internal import MartletController
internal import MartletModel
internal import MartletStreams

/// What one scrape passes on to the next; its size is bounded by what exists in the cluster.
public struct ScrapeHistory: Sendable {
    var topics = TopicSection.Ledger()
    var keyspaces = KeyspaceSection.Ledger()
    var tenants = TenantSection.Ledger()
    var namedGroups: Set<ByteSlice> = []

    /// The highest end offset that was seen of each consumed partition.
    var endOffsets: [GroupID: Int64] = [:]

    public init() {}
}

/// Turns a node's sample into its metrics page; all of it runs on workers.
public struct Scrape: Sendable {
    private let sample: NodeSample
    private let settings: MetricsSettings
    private let groups: [ConsumerGroupSample]

    /// The partitions in which `groups` have offsets, each once.
    private let consumed: [ReplicatedGroup]

    public init(_ sample: NodeSample, settings: MetricsSettings) {
        self.sample = sample
        self.settings = settings
        let image = sample.cluster.image
        groups = sample.cluster.coordinators.flatMap { state in
            state.groupIDs.compactMap { id in
                state.group(id).flatMap { ConsumerGroupSample(id, $0, in: image) }
            }
        }
        var seen = Set<GroupID>()
        consumed = groups.flatMap(\.topics).flatMap(\.commits).map(\.partition).filter {
            seen.insert($0.group).inserted
        }
    }

    /// Asks each consumed partition's leader, or all its replicas if this node has none to know the leader.
    public func requests(scrape: UInt64) -> EndOffsetRequests {
        let cluster = sample.cluster
        var groupsByNode: [NodeID: [GroupID]] = [:]
        for partition in consumed {
            let nodes = sample.replicas[partition.group]?.leader.map { [$0] } ?? partition.holders
            for node in nodes where node != cluster.node && !cluster.down.contains(node) {
                groupsByNode[node, default: []].append(partition.group)
            }
        }
        return EndOffsetRequests(scrape: scrape, groupsByNode)
    }

    /// Returns the page for each of `audiences`, in Prometheus' text format.
    public func render(
        for audiences: [MetricsAudience],
        answers: [EndOffsetMessage.Entry],
        history: inout ScrapeHistory
    ) -> [String] {
        let namesMax = settings.namesMax
        history.topics.update(TopicSection.totals(in: sample), namesMax: namesMax)
        history.keyspaces.update(KeyspaceSection.totals(in: sample), namesMax: namesMax)
        history.tenants.update(TenantSection.totals(in: sample), namesMax: namesMax)
        history.namedGroups = ConsumerGroupSection.names(
            among: groups,
            keeping: history.namedGroups,
            namesMax: namesMax
        )
        let staleCount = updateEndOffsets(&history.endOffsets, with: answers)
        let isSecured = sample.cluster.isSecured || settings.hasSecuredListener
        var pages: [Bool: String] = [:]
        return audiences.map { audience in
            let isRestricted = audience == .protected || audience == .anonymous && isSecured
            let isHidden = isRestricted && !settings.hasPublicNames
            let text =
                pages[isHidden] ?? page(history, hidesNames: isHidden, staleCount: staleCount)
            pages[isHidden] = text
            return text
        }
    }

    /// Returns the number of partitions without word from their leader.
    ///
    /// End offsets only rise, so the best estimate is the highest of the answer, this node's replica and the
    /// last scrape.
    private func updateEndOffsets(
        _ offsets: inout [GroupID: Int64],
        with answers: [EndOffsetMessage.Entry]
    ) -> Int {
        let answered = Dictionary(answers.map { ($0.group, $0.offset) }) { max($0, $1) }
        var (current, staleCount) = ([GroupID: Int64](), 0)
        for partition in consumed {
            let (group, replica) = (partition.group, sample.replicas[partition.group])
            current[group] = [answered[group], replica?.endOffset, offsets[group]].compactMap { $0 }
                .max()
            if answered[group] == nil, replica?.isLeader != true { staleCount += 1 }
        }
        offsets = current
        return staleCount
    }

    private func page(_ history: ScrapeHistory, hidesNames: Bool, staleCount: Int) -> String {
        let builder = PageBuilder(namesMax: hidesNames ? 0 : settings.namesMax)
        TopicSection(sample: sample, ledger: history.topics, builder: builder).write()
        KeyspaceSection(sample: sample, ledger: history.keyspaces, builder: builder).write()
        TenantSection(sample: sample, ledger: history.tenants, builder: builder).write()
        ClusterSection(sample: sample, builder: builder).write()
        ConsumerGroupSection(
            groups: groups,
            named: history.namedGroups,
            endOffsets: history.endOffsets,
            builder: builder
        ).write()
        ShareGroupSection(sample: sample, builder: builder).write()
        builder[.staleEndOffsets].add("", count: staleCount)
        builder[.namesMax].add("", count: settings.namesMax)
        builder[.namesHidden].add("", isTrue: hidesNames)
        if let disk = settings.dataDirectory.flatMap({ DiskStatistics(of: $0) }) {
            builder[.diskSize].add("", disk.totalBytes)
            builder[.diskAvailable].add("", disk.usableBytes)
        }
        var page = sample.page
        page.merge(builder.page)
        let hint =
            "# Names are hidden from anonymous scrapers because the cluster is secured. "
            + "See --metrics-public-names and docs/operations/monitoring.md.\n"
        return (hidesNames ? hint : "") + String(decoding: page.bytes, as: UTF8.self)
    }
}
