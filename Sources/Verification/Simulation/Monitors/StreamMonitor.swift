internal import MartletCheckers
internal import MartletController
internal import MartletGroups
internal import MartletModel
internal import MartletStorage
internal import MartletStreams

/// Follows the placement of partitions and coordinators, and compares their replicas after every
/// turn.
final class StreamMonitor: SimulationComponent, NodeObserver, TurnObserver {
    let context: SimulationContext
    /// The partitions of both topics, in the order in which they were created.
    private(set) var partitions: [ObservedPartition] = []
    /// How many processes have crashed.
    ///
    /// Only a crash may lose records that were not synced.
    private(set) var crashCount = 0
    /// How many reads of records from disk have begun.
    private(set) var diskReadCount = 0
    private let cluster: Cluster
    private let raft: RaftMonitor
    private let catalog: GroupCatalog
    private var coordinators: [ObservedCoordinator] = []
    /// The nodes that have deleted a replica of each group.
    private var formerHolders: [GroupID: Set<NodeID>] = [:]

    init(_ cluster: Cluster, raft: RaftMonitor, catalog: GroupCatalog) {
        context = cluster.context
        self.cluster = cluster
        self.raft = raft
        self.catalog = catalog
    }

    func nodeStopped(_ node: SimulatedNode) { crashCount += 1 }

    /// Learns of new groups and placements as soon as any node has applied them.
    func turnComputed(_ effects: ShardEffects, on host: ShardHost) {
        diskReadCount += effects.recordReads.count
        for read in effects.recordReads {
            switch read.query {
            case .batches: break
            case .notBefore, .latest: mark(.timestampSearchedOnDisk)
            case .extents: mark(.scannedForRetention)
            }
        }
        guard options.streams.isOn || options.placesSecondKeyspace, host.observed.hasNewMetadata,
            let image = host.shard.metadata
        else { return }
        if coordinators.isEmpty, !image.coordinators.isEmpty {
            let all = image.coordinators.map(\.group)
            let active = Set(
                SimulatedTopic.coordinatedNames.map { SimulatedTopic.coordinator(of: $0, in: all) }
            ).sorted()
            catalog.addCoordinators(image.coordinators, active: active)
            for group in image.coordinators { raft.began(group.group, with: group.founders) }
            coordinators = active.map { ObservedCoordinator(group: $0) }
        }
        for topic in image.topics { observePartitions(of: topic) }
        observeMoves(image)
    }

    private func observePartitions(of topic: TopicRecord) {
        let name = ByteSlice(topic.name)
        let known = partitions.count { $0.place.topic == name }
        if known > 0, topic.partitions.count > known { mark(.topicGrown) }
        for (index, partition) in topic.partitions.enumerated().dropFirst(known) {
            catalog.addPartition(partition)
            raft.began(partition.group, with: partition.founders)
            partitions.append(
                ObservedPartition(
                    group: partition.group,
                    place: TopicPartition(topic: name, partition: Int32(index)),
                    tombstoneMilliseconds: options.streams.compaction.tombstoneMilliseconds
                )
            )
        }
    }

    /// Notes the compactions that leaders propose, which bound what readers may find missing.
    func wrote(_ batch: JournalBatch) {
        guard options.streams.keys > 0 else { return }
        for entry in batch.entries {
            if (try? CommandHeader(decoding: entry.payload))?.kind == .changeRemoteLog,
                case .replace(_, _, let compaction?)? = try? RemoteLogCommand(
                    decoding: CommandHeader.body(of: entry.payload)
                )
            {
                mark(.remoteCompacted)
                partitions.first { $0.group == entry.group }?
                    .noteRemoteCompaction(before: compaction.end, at: now)
            }
            guard let partition = partitions.first(where: { $0.group == entry.group }),
                (try? CommandHeader(decoding: entry.payload))?.kind == .changePartition,
                case .compact(let end, _)? = try? PartitionCommand(
                    decoding: CommandHeader.body(of: entry.payload)
                )
            else { continue }
            partition.noteCompaction(before: end, at: now)
        }
    }

    private func observeMoves(_ image: MetadataImage) {
        for placed in image.placedGroups {
            guard catalog.updatePlacement(placed), placed.moves.changes > 0,
                !placed.moves.areUnderWay
            else { continue }
            mark(.partitionMoved)
            if formerHolders[placed.group]?.isDisjoint(with: placed.replicas) == false {
                mark(.replicaCameBack)
            }
        }
    }

    /// Notes the replicas that a turn told the journal to forget.
    func observeDeletions(in effects: ShardEffects, on host: ShardHost) throws(Violation) {
        for case .drop(let dropped) in effects.journalJobs {
            let groups = dropped.map(\.group).filter {
                (catalog.isStream($0) || catalog.keyspaceGroups.contains($0))
                    && catalog.isFollowed($0)
            }
            for group in groups {
                mark(.replicaLeft)
                formerHolders[group, default: []].insert(host.node.id)
                host.observed.comparedIndexes[group] = nil
                host.observed.statuses[group] = nil
            }
            try raft.deleted(groups, on: host.node.id)
        }
    }

    func turnEnded(_ effects: ShardEffects, on host: ShardHost) throws(Violation) {
        for partition in partitions where newlyApplied(partition.group, on: host) != nil {
            try compare(partition, on: host)
        }
        for number in coordinators.indices {
            let group = coordinators[number].group
            guard let index = newlyApplied(group, on: host),
                let state = host.shard.coordinator(group)
            else { continue }
            try coordinators[number].compare(state, at: index, on: host.node.id)
        }
    }

    /// Recovery may be the first to apply an entry, and its records leave memory before any turn.
    func replayed(
        _ group: GroupID,
        to index: LogIndex,
        _ state: MartletStreams.Partition,
        on node: SimulatedNode
    ) {
        guard !catalog.isAbandoned, let observed = partitions.first(where: { $0.group == group })
        else { return }
        mark(.savedDuringReplay)
        context.verify {
            try observed.compare(state, at: index, on: node.id, boot: node.starts, isThorough: true)
        }
    }

    /// The group's applied index on the shard, if it has changed since the last call.
    private func newlyApplied(_ group: GroupID, on host: ShardHost) -> LogIndex? {
        guard host.owns(group), let index = host.shard.status(group)?.appliedIndex,
            host.observed.advance(group, to: index)
        else { return nil }
        return index
    }

    private func compare(
        _ observed: ObservedPartition,
        on host: ShardHost,
        isThorough: Bool = false
    ) throws(Violation) {
        guard let partition = host.shard.partition(observed.group),
            let status = host.shard.status(observed.group)
        else { return }
        try observed.compare(
            partition,
            at: status.appliedIndex,
            on: host.node.id,
            boot: host.node.starts,
            isThorough: isThorough
        )
        mark(.promisedRecordsLost, try observed.keepPromises(deaths: crashCount))
    }

    /// A move that has not finished, or a file that one has left behind.
    var unfinishedMove: Violation? {
        let healed = cluster.nodes.filter { !$0.isLeftBroken }
        for group in catalog.placedGroups where group.moves.changes > 0 {
            // A move to a node that stays broken cannot finish.
            if group.moves.areUnderWay, group.replicas.allSatisfy(healed.map(\.id).contains) {
                return Violation(.convergence, "the move of group \(group.group) does not finish")
            }
            for node in healed where !group.holders.contains(node.id) && cluster.isMember(node) {
                guard let path = node.paths.first(where: { $0.hasPrefix("groups/\(group.group)/") })
                else { continue }
                return Violation(.removal, "node \(node.id) still has \(path)")
            }
        }
        return nil
    }

    /// Compares all replicas in full, and returns a transaction that is still open.
    func openTransaction() throws(Violation) -> Violation? {
        for node in cluster.nodes where !node.isLeftBroken {
            for observed in partitions {
                guard let host = node.process?.owner(of: observed.group) else { continue }
                try compare(observed, on: host, isThorough: true)
                // A replica that is being removed may never receive the marker.
                guard catalog.isPlaced(observed.group, on: node.id),
                    let open = host.shard.partition(observed.group)?.openTransactions.first
                else { continue }
                return Violation(
                    .transactionAtomicity,
                    "the transaction of producer \(open.producerID) in \(observed.log.name) "
                        + "never ends"
                )
            }
        }
        return nil
    }

    /// Checks that every record acknowledged before a sync is in the log, unless a crash lost it.
    func checkUnsyncedRecords() throws(Violation) {
        for partition in partitions {
            mark(
                .promisedRecordsLost,
                try partition.keepPromises(deaths: crashCount, inTheEnd: true)
            )
        }
    }
}
