internal import MartletController
internal import MartletModel
internal import MartletStreams

/// Writes the metrics of share groups, summed per topic over the partitions that this node leads.
struct ShareGroupSection {
    struct Counts: Sendable {
        var lag: Int64 = 0
        var acquired: Int64 = 0
        var deadLetters: Int64 = 0

        mutating func add(_ other: Counts) {
            lag.addSaturating(other.lag)
            acquired &+= other.acquired
            deadLetters &+= other.deadLetters
        }
    }

    let sample: NodeSample
    let builder: PageBuilder

    /// The counts of each of a partition's groups, by stored ID.
    static func counts(in partition: Partition) -> [(id: ByteSlice, counts: Counts)] {
        partition.shareGroupIDs.compactMap { id in
            guard let share = partition.share(of: id) else { return nil }
            // Retention may have deleted records since the group's last command.
            let deleted = max(0, partition.logStartOffset - share.endOffset)
            let lag = share.lag(before: partition.highWatermark) - deleted
            return (
                id,
                Counts(lag: lag, acquired: share.acquiredCount, deadLetters: share.deadLetterCount)
            )
        }
    }

    /// The pairs of group and topic beyond the limit on names share one series.
    func write() {
        let countsByLabels = sums()
        guard !countsByLabels.isEmpty else { return }
        var other = Counts()
        for (position, labels) in countsByLabels.keys.sorted().enumerated() {
            let counts = countsByLabels[labels] ?? Counts()
            if position < builder.namesMax {
                write(counts, as: labels.text)
            } else {
                other.add(counts)
            }
        }
        let omitted = max(0, countsByLabels.count - builder.namesMax)
        if omitted > 0 {
            write(other, as: PageBuilder.otherLabels("tenant", "sharegroup", "topic"))
        }
        builder.reportOmitted(omitted, of: "sharegroup")
    }

    private func sums() -> [ExactName: Counts] {
        let image = sample.cluster.image
        var sums: [ExactName: Counts] = [:]
        for group in sample.replicas.filter({ !$0.value.shareGroups.isEmpty }).keys.sorted() {
            guard let record = image.partition(of: group)?.topic, !record.isDeleted,
                case let topic = record.name,
                let tenant = image.tenancy.owner(of: topic)
            else { continue }
            for (id, counts) in sample.replicas[group]?.shareGroups ?? [] {
                let name = ConsumerGroupSample.text(of: tenant.id.localID(of: id) ?? id)
                let labels = Exposition.labels([
                    ("tenant", tenant.name), ("sharegroup", tenant.qualify(name)), ("topic", topic),
                ])
                sums[ExactName(labels), default: Counts()].add(counts)
            }
        }
        return sums
    }

    private func write(_ counts: Counts, as labels: String) {
        builder[.shareGroupLag].add(labels, UInt64(clamping: counts.lag))
        builder[.shareGroupAcquired].add(labels, UInt64(clamping: counts.acquired))
        builder[.shareGroupDeadLetters].add(labels, UInt64(clamping: counts.deadLetters))
    }
}
