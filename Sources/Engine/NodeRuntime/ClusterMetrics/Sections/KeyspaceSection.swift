internal import MartletController
internal import MartletModel

/// Writes the metrics of each keyspace.
struct KeyspaceSection {
    typealias Ledger = CounterLedger<GroupID, GroupTraffic>

    /// The gauges of one keyspace, or of all those without a name, on the node that reports them.
    private struct Gauges {
        var size: (bytes: UInt64, keys: UInt64)?
        var memoryBytes: UInt64 = 0
        var health = HealthCounts()
        var importCount: UInt64 = 0

        mutating func add(_ state: GroupHealth) {
            health.add(state)
            guard let leader = state.leader else { return }
            size = ((size?.bytes ?? 0) + leader.sizeBytes, (size?.keys ?? 0) + leader.keyCount)
            memoryBytes += leader.memoryBytes
            if leader.isImporting { importCount += 1 }
        }
    }

    let sample: NodeSample
    let ledger: Ledger
    let builder: PageBuilder

    static func totals(in sample: NodeSample) -> [(key: GroupID, total: GroupTraffic)] {
        sample.cluster.image.keyspaces.map {
            ($0.group, sample.traffic[$0.group] ?? GroupTraffic())
        }
    }

    func write() {
        var (other, health, omitted) = (Gauges(), HealthCounts(), 0)
        for keyspace in sample.cluster.image.keyspaces {
            let state =
                if let placed = keyspace.placed {
                    sample.health(of: placed)
                } else {
                    sample.health(ofUnplaced: keyspace.group)
                }
            health.add(state)
            guard builder.namesMax > 0, let traffic = ledger[keyspace.group] else {
                if let state { other.add(state) }
                omitted += 1
                continue
            }
            let labels = PageBuilder.labels("keyspace", storedName: keyspace.name)
            if sample.replicas[keyspace.group] != nil || traffic != GroupTraffic() {
                write(labels, traffic: traffic)
            }
            guard let state else { continue }
            var gauges = Gauges()
            gauges.add(state)
            write(labels, gauges: gauges)
        }
        let labels = PageBuilder.otherLabels("tenant", "keyspace")
        let traffic = builder.namesMax > 0 ? ledger.other : ledger.all
        if omitted > 0 || traffic != GroupTraffic() { write(labels, traffic: traffic) }
        if omitted > 0 { write(labels, gauges: other) }
        builder.report(health, of: "keyspace")
        builder.reportOmitted(omitted, of: "keyspace")
    }

    private func write(_ labels: String, traffic: GroupTraffic) {
        builder[.keyspaceReads].add(labels, traffic.reads)
        builder[.keyspaceWrites].add(labels, traffic.writes)
        builder[.keyspaceBytesIn].add(labels, traffic.bytesIn)
        builder[.keyspaceBytesOut].add(labels, traffic.bytesOut)
        builder[.keyspaceFailures].add(labels, traffic.errors)
        builder[.keyspaceLatency].add(labels, histogram: traffic.latency)
    }

    private func write(_ labels: String, gauges: Gauges) {
        if let size = gauges.size {
            builder[.keyspaceSize].add(labels, size.bytes)
            builder[.keyspaceKeys].add(labels, size.keys)
            builder[.keyspaceMemory].add(labels, gauges.memoryBytes)
        }
        if gauges.importCount > 0 { builder[.keyspaceImporting].add(labels, gauges.importCount) }
        builder[.keyspaceUnderReplicated].add(labels, gauges.health.underReplicated)
        builder[.keyspaceOffline].add(labels, gauges.health.offline)
    }
}
