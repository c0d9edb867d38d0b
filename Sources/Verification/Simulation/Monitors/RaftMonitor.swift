internal import MartletCheckers
internal import MartletController
internal import MartletGroups
internal import MartletModel
internal import MartletPeerWire
internal import MartletRaftCore
internal import MartletStorage

/// Reports what replicas write, send and apply to `RaftObserver`, which checks Raft's invariants.
final class RaftMonitor: SimulationComponent, NodeObserver, TurnObserver {
    let context: SimulationContext
    private let catalog: GroupCatalog
    private var observer: RaftObserver
    /// Every election of a followed group, in order.
    private(set) var elections: [(group: GroupID, time: UInt64)] = []
    /// How many configuration entries were handed to journals.
    private(set) var configurationCount = 0
    /// The replicas that wait for a peer's snapshot.
    private var restoring: [(node: NodeID, replica: RecoveredReplica)] = []

    init(_ catalog: GroupCatalog) {
        context = catalog.context
        self.catalog = catalog
        observer = RaftObserver(founders: context.options.founderIDs)
    }

    func began(_ group: GroupID, with founders: [NodeID]) { observer.began(group, with: founders) }

    /// Whether the node believes that it leads the group although a newer leader exists.
    func isStaleLeader(_ node: NodeID, of group: GroupID) -> Bool {
        observer.leadsInVain(node, group)
    }

    /// Notes that the node has lost entries of all fixed groups.
    func lostDisk(of node: NodeID) {
        for group in catalog.fixedGroups { observer.diskLost(group, on: node) }
    }

    func lostEntries(of group: GroupID, on node: NodeID) { observer.diskLost(group, on: node) }

    /// Counts the coverage probes that only the observer can see.
    func markRareEvents() {
        mark(.electionUndecided, observer.electionsUndecided)
        mark(.leadersOverlapped, observer.leadersOverlapped)
        mark(.suffixTruncated, observer.suffixesCut)
        mark(.snapshotReplacedConflict, observer.suffixesLostToSnapshots)
        mark(.snapshotKeptSuffix, observer.suffixesKeptBehindSnapshots)
    }

    func nodeStarted(_ node: SimulatedNode, _ process: NodeProcess) throws(Violation) {
        for recovery in process.shards.map(\.recovery) {
            // A replica that started over may have crashed before it was repaired.
            for replica in recovery.dynamic
            where replica.isDamaged && replica.intactLog == nil && catalog.isFollowed(replica.id)
                && observer.lacksSomething(replica.id, on: node.id)
            {
                observer.diskLost(replica.id, on: node.id)
            }
            for replica in recovery.fixed + recovery.dynamic where catalog.isFollowed(replica.id) {
                try recovered(replica, on: node.id, keepsLog: true)
            }
        }
    }

    /// A replica that has lost only its snapshot must keep every promise, unless it gives up its log.
    private func recovered(
        _ replica: RecoveredReplica,
        on node: NodeID,
        keepsLog: Bool
    ) throws(Violation) {
        var restored = replica.restored
        let log = keepsLog ? replica.intactLog : nil
        if let log {
            (restored.snapshot, restored.entries) = (log.snapshot, log.entries)
            restoring.append((node, replica))
        }
        try observer.recovered(
            restored.entries.map {
                ObservedEntry(term: $0.term, payload: $0.payload, kind: $0.kind.rawValue)
            },
            after: restored.snapshot.index,
            restored.snapshot.term,
            in: replica.id,
            on: node
        )
        if !replica.isDamaged || log != nil { observer.foundWhole(replica.id, on: node) }
        try observer.recoveredVote(
            restored.hardState.votedFor?.number ?? 0,
            in: restored.hardState.term,
            of: replica.id,
            on: node
        )
    }

    private func endRestoration(of group: GroupID, on node: NodeID) -> RecoveredReplica? {
        restoring.firstIndex { $0.node == node && $0.replica.id == group }
            .map { restoring.remove(at: $0).replica }
    }

    func nodeStopped(_ node: SimulatedNode) {
        restoring.removeAll { $0.node == node.id }
        for group in catalog.fixedGroups + catalog.followedDynamicGroups {
            observer.lostLeadership(node.id, of: group)
        }
    }

    func turnComputed(_ effects: ShardEffects, on host: ShardHost) throws(Violation) {
        for fact in effects.events { try observe(fact, on: host) }
        guard host.observed.hasNewMetadata, let removed = host.shard.metadata?.removed else {
            return
        }
        for member in removed { observer.removed(member.id) }
    }

    private func observe(_ fact: ShardEvent, on host: ShardHost) throws(Violation) {
        let node = host.node.id
        switch fact {
        case .becameLeader(let group, let term):
            if term.number >= 20 { mark(.leaderOfManyTerms) }
            if catalog.fixedGroups.allSatisfy({ host.node.status($0)?.isLeader ?? false }) {
                mark(.leaderOfSeveralGroups)
            }
            guard catalog.isFollowed(group) else { return }
            elections.append((group, now))
            try observer.becameLeader(node, in: term, of: group)
        case .lostLeadership(let group, _, _) where catalog.isFollowed(group):
            observer.lostLeadership(node, of: group)
        case .snapshotInstalled(let group, let index) where catalog.isFollowed(group):
            try observer.installed(index, in: group, on: node)
        case .repaired(let group, _) where catalog.isFollowed(group):
            try observer.repaired(group, on: node)
        case .snapshotRestored(let group, let index) where catalog.isFollowed(group):
            let lost = endRestoration(of: group, on: node)?.intactLog?.snapshot.index
            if index != lost { try observer.installed(index, in: group, on: node) }
        case .damaged(let group, _) where catalog.isFollowed(group):
            guard let replica = endRestoration(of: group, on: node) else { return }
            observer.diskLost(group, on: node)
            try recovered(replica, on: node, keepsLog: false)
        case .malformedFrame(let source, let reason) where options.network.garbledPermille == 0:
            throw Violation(.orderlyStop, "\(host) cannot read a frame of \(source): \(reason)")
        case .outdated(let group, let index):
            throw Violation(.orderlyStop, "\(host) does not know entry \(index) of group \(group)")
        default: return
        }
    }

    /// Notes deleted replicas.
    ///
    /// Call this after the turn's frames, which were true when produced.
    func deleted(_ groups: [GroupID], on node: NodeID) throws(Violation) {
        for group in groups { try observer.deletes(group, on: node) }
    }

    /// Reports the log positions of the replicas that a turn has changed.
    func observeProgress(on host: ShardHost) throws(Violation) {
        let isStorageChanged = host.observed.isStorageChanged
        host.observed.isStorageChanged = false
        for group in catalog.fixedGroups + catalog.followedDynamicGroups
        where host.owns(group) && !catalog.isAbandoned {
            guard let status = host.shard.status(group),
                host.shard.engine.replicas[group]?.isRestoring == false,
                host.observed.statuses.updateValue(status, forKey: group) != status
                    || isStorageChanged
            else { continue }
            // The end of a move is proposed within a turn and reaches the journal with the next.
            let mayHaveProposed = group == .control && options.servesKafka && host.shard.hasWork
            // A shard whose storage has failed starts no further append.
            let wroteAll =
                !host.observed.wasAppending && !mayHaveProposed && !host.shard.isStopped
                && host.shard.engine.journal.queuedBytesByGroup[group] == nil
            let node = host.node.id
            let lastIndex =
                host.shard.engine.replicas[group].flatMap {
                    $0.raft.isBatching ? $0.raft.writtenIndex : nil
                } ?? status.lastIndex
            try observer.remembers(upTo: lastIndex, in: group, on: node, wroteAll: wroteAll)
            try observer.countsOn(status.durableIndex, in: group, on: node)
            try observer.committed(
                upTo: status.commitIndex,
                in: group,
                on: node,
                wroteAll: wroteAll
            )
            try observer.applied(upTo: status.appliedIndex, in: group, on: node, wroteAll: wroteAll)
        }
    }

    /// Checks that what the frame's votes and acknowledgements promise is on disk.
    func sends(_ frame: ByteSlice, from node: SimulatedNode) throws(Violation) {
        do {
            var reader = try PeerFrameReader(frame, isSound: true)
            while let item = try reader.next() {
                guard case .raft(let group, let message) = item else { continue }
                if node.hasReplacedDisk { try checkSilence(message, of: group, from: node) }
                if catalog.isFollowed(group) { try sends(message, of: group, from: node.id) }
            }
        } catch {
            throw error as? Violation
                ?? Violation(.orderlyStop, "node \(node) cannot read its own frame: \(error)")
        }
    }

    /// Checks that a replica in an outdated journal grants no vote and acknowledges no entry.
    private func checkSilence(
        _ message: Message,
        of group: GroupID,
        from node: SimulatedNode
    ) throws(Violation) {
        guard node.process?.owner(of: group).volume.isOutdated == true else { return }
        switch message.body {
        case .voteReply(let reply) where reply.isGranted && !reply.isPreVote: break
        case .appendReply(.accepted): break
        default: return
        }
        throw Violation(
            .recovery,
            "node \(node.id) takes part in group \(group) with an outdated journal"
        )
    }

    private func sends(_ message: Message, of group: GroupID, from node: NodeID) throws(Violation) {
        switch message.body {
        case .voteReply(let reply) where reply.isGranted && !reply.isPreVote:
            let candidate = message.target.number
            try observer.sendsVote(for: candidate, in: message.term, of: group, from: node)
        case .appendReply(.accepted(let index)):
            try observer.counts(group, from: node)
            try observer.acknowledges(index, in: message.term, of: group, from: node)
        case .repairing(let progress):
            try observer.acknowledges(progress.heldIndex, in: message.term, of: group, from: node)
        case .voteReply, .appendReply, .requestVote, .append, .heartbeat, .heartbeatReply,
            .installSnapshot, .timeoutNow, .repairPoint:
            return
        }
    }
}

// What reaches the disk.
extension RaftMonitor {
    /// Notes a batch that was handed to the journal and is not durable yet.
    func wrote(_ batch: JournalBatch, on node: NodeID) throws(Violation) {
        if batch.entries.count > 50 { mark(.appendBatched) }
        for mark in batch.markers where catalog.isFollowed(mark.group) {
            observer.covered(mark.index, mark.term, in: mark.group, on: node)
        }
        for hard in batch.states where catalog.isFollowed(hard.group) {
            try observer.voted(hard.state.votedFor, in: hard.state.term, of: hard.group, on: node)
        }
        try wroteConfigurations(batch, on: node)
        let runs = batch.runs.filter { catalog.isFollowed($0.group) }
        for (index, run) in runs.enumerated() {
            let later = runs[(index + 1)...].filter { $0.group == run.group }
            try observer.wrote(
                run.entries,
                from: run.first,
                replacedFrom: later.map(\.first).min(),
                in: run.group,
                on: node
            )
        }
    }

    /// Reports configuration entries, which the observer must know before it sees them in a log.
    private func wroteConfigurations(_ batch: JournalBatch, on node: NodeID) throws(Violation) {
        var earlier: [(group: GroupID, index: LogIndex, value: ObservedConfiguration)] = []
        for entry in batch.entries
        where entry.kind == Entry.Kind.configuration.rawValue && catalog.isFollowed(entry.group) {
            guard let decoded = try? GroupConfiguration(decoding: entry.payload) else { continue }
            configurationCount += 1
            let configuration = ObservedConfiguration(decoded)
            try observer.configured(
                configuration,
                at: entry.index,
                in: entry.term,
                of: entry.group,
                on: node,
                after: earlier.last { $0.group == entry.group && $0.index < entry.index }?.value,
                batchFrom: batch.entries.lazy.filter { $0.group == entry.group }.map(\.index).min()
            )
            earlier.append((entry.group, entry.index, configuration))
        }
    }

    func synced(_ batch: JournalBatch, on node: NodeID) {
        for mark in batch.markers where catalog.isFollowed(mark.group) {
            observer.coveredDurably(mark.index, mark.term, in: mark.group, on: node)
        }
        for hard in batch.states where catalog.isFollowed(hard.group) {
            observer.syncedVote(hard.state.votedFor, in: hard.state.term, of: hard.group, on: node)
        }
        for run in batch.runs where catalog.isFollowed(run.group) {
            observer.synced(run.entries, from: run.first, in: run.group, on: node)
        }
    }

    /// Notes the outcome of a snapshot job.
    func completed(_ completion: StorageCompletion, on node: NodeID) throws(Violation) {
        switch completion {
        case .snapshotSaved(let group, let mark, _, _, _),
            .snapshotReceived(let group, let mark, _):
            guard catalog.isFollowed(group) else { return }
            observer.coveredDurably(mark.index, mark.term, in: group, on: node)
            let configuration = ObservedConfiguration(mark.configuration)
            try observer.snapshotSays(configuration, at: mark.index, of: group)
        case .recordsFlushed: mark(.snapshotPutOff)
        case .snapshotUnreadable: mark(.snapshotUnreadable)
        case .snapshotChunkRefused: mark(.snapshotChunkRefused)
        default: return
        }
    }
}

extension ObservedEntry {
    init(term: Term, payload: ByteSlice, kind: UInt8) {
        self.init(term: term, payloadHash: UInt64(CRC32C.of(payload)) << 8 | UInt64(kind))
    }
}

extension ObservedConfiguration {
    fileprivate init(_ configuration: GroupConfiguration) {
        self.init(
            voters: configuration.voters.map { NodeID($0.number) },
            outgoing: configuration.outgoingVoters.map { NodeID($0.number) },
            learners: configuration.learners.map { NodeID($0.number) }
        )
    }
}

extension JournalBatch {
    /// The entries, split into runs of one group with consecutive indexes.
    var runs: [(group: GroupID, first: LogIndex, entries: [ObservedEntry])] {
        var runs: [(group: GroupID, first: LogIndex, entries: [ObservedEntry])] = []
        for entry in entries {
            let observed = ObservedEntry(term: entry.term, payload: entry.payload, kind: entry.kind)
            if let last = runs.last, last.group == entry.group,
                entry.index == last.first + last.entries.count
            {
                runs[runs.count - 1].entries.append(observed)
            } else {
                runs.append((entry.group, entry.index, [observed]))
            }
        }
        return runs
    }
}
