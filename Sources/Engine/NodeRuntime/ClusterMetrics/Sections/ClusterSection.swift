internal import MartletController
internal import MartletModel

/// Writes the metrics of members, brokers, moves, and the groups that hold no client data.
struct ClusterSection {
    let sample: NodeSample
    let builder: PageBuilder

    func write() {
        let (image, down) = (sample.cluster.image, sample.cluster.down)
        for (state, count) in [
            ("up", max(1, image.members.count - down.count)), ("down", down.count),
        ] {
            builder[.members].add(Exposition.labels([("state", state)]), count: count)
        }
        var (control, coordinators) = (HealthCounts(), HealthCounts())
        control.add(sample.health(ofUnplaced: .control))
        for group in image.coordinators { coordinators.add(sample.health(of: group)) }
        builder.report(control, of: "control")
        builder.report(coordinators, of: "coordinator")
        let moving = image.placedGroups.count {
            $0.moves.areUnderWay && sample.health(of: $0) != nil
        }
        builder[.movesInProgress].add("", count: moving)
        builder[.deletionPaused].add("", count: image.hasDeletionPause ? 1 : 0)
        writeBrokers()
    }

    private func writeBrokers() {
        let cluster = sample.cluster
        let brokers = cluster.image.nodes.filter {
            !$0.kafkaAddress.isEmpty && cluster.image.member($0.id) != nil
                && !cluster.down.contains($0.id)
        }
        if sample.isReporter { builder[.brokers].add("", count: brokers.count) }
        guard let own = brokers.first(where: { $0.id == cluster.node }) else { return }
        let labels = Exposition.labels([
            ("id", "\(own.broker.number)"), ("address", own.kafkaAddress),
        ])
        builder[.brokerInfo].add(labels, 1)
    }
}
