internal import MartletController
internal import MartletModel

/// Writes the metrics of the consumer groups that this node coordinates.
struct ConsumerGroupSection {
    let groups: [ConsumerGroupSample]

    /// The groups that get series of their own, if the scraper may see names.
    let named: Set<ByteSlice>
    let endOffsets: [GroupID: Int64]
    let builder: PageBuilder

    /// Chooses the groups to name; those of the last scrape keep their names, so that series do not churn.
    static func names(
        among groups: [ConsumerGroupSample],
        keeping previous: Set<ByteSlice>,
        namesMax: Int
    ) -> Set<ByteSlice> {
        var (named, topicsLeft) = (
            Set<ByteSlice>(), namesMax * ClusterMetricLimits.partitionsPerName
        )
        let (old, new) = (
            groups.filter { previous.contains($0.id) }, groups.filter { !previous.contains($0.id) }
        )
        for group in old + new where named.count < namesMax && group.topics.count <= topicsLeft {
            named.insert(group.id)
            topicsLeft -= group.topics.count
        }
        return named
    }

    func write() {
        var other: (groups: Int, members: Int, offsets: UInt64, lag: UInt64) = (0, 0, 0, 0)
        var (offsetsLeft, omittedOffsets) = (
            builder.namesMax * ClusterMetricLimits.partitionsPerName, 0
        )
        for group in groups {
            guard builder.namesMax > 0, named.contains(group.id) else {
                other.groups += 1
                other.members += group.memberCount
                for topic in group.topics {
                    let sums = sums(of: topic)
                    other.offsets.addSaturating(sums.offsets)
                    other.lag.addSaturating(sums.lag)
                    omittedOffsets += topic.commits.count
                }
                continue
            }
            let labels = Exposition.labels([
                ("tenant", group.tenant), ("consumergroup", group.label),
            ])
            builder[.groupMembers].add(labels, count: group.memberCount)
            for topic in group.topics {
                let isDetailed = topic.commits.count <= offsetsLeft
                if isDetailed {
                    offsetsLeft -= topic.commits.count
                } else {
                    omittedOffsets += topic.commits.count
                }
                write(topic, of: labels, isDetailed: isDetailed)
            }
        }
        if other.groups > 0 {
            let labels = PageBuilder.otherLabels("tenant", "consumergroup", "topic")
            builder[.groupMembers].add(
                PageBuilder.otherLabels("tenant", "consumergroup"),
                count: other.members
            )
            builder[.groupOffsetSum].add(labels, other.offsets)
            builder[.groupLagSum].add(labels, other.lag)
        }
        builder.reportOmitted(other.groups, of: "consumergroup")
        builder.reportOmitted(omittedOffsets, of: "offset")
    }

    private func write(_ topic: ConsumerGroupSample.Topic, of group: String, isDetailed: Bool) {
        let (labels, sums) = (
            group + "," + Exposition.labels([("topic", topic.name)]), sums(of: topic)
        )
        builder[.groupOffsetSum].add(labels, sums.offsets)
        builder[.groupLagSum].add(labels, sums.lag)
        guard isDetailed else { return }
        let (offsets, lags) = (builder[.groupOffset], builder[.groupLag])
        for commit in topic.commits {
            let labels = labels + ",partition=\"\(commit.index)\""
            offsets.add(labels, UInt64(commit.offset))
            if let lag = lag(of: commit) { lags.add(labels, lag) }
        }
    }

    private func sums(of topic: ConsumerGroupSample.Topic) -> (offsets: UInt64, lag: UInt64) {
        var sums: (offsets: UInt64, lag: UInt64) = (0, 0)
        for commit in topic.commits {
            sums.offsets.addSaturating(UInt64(commit.offset))
            sums.lag.addSaturating(lag(of: commit) ?? 0)
        }
        return sums
    }

    /// A client may commit any offset, also one beyond the end.
    private func lag(of commit: ConsumerGroupSample.Commit) -> UInt64? {
        endOffsets[commit.partition.group].map { UInt64(clamping: $0 - commit.offset) }
    }
}
