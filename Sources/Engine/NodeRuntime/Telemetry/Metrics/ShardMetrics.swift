internal import MartletController
public import MartletGroups
internal import MartletKeyspace
public import MartletModel
public import MartletPeerWire

// Telemetry: what a node tells people, as lines of a log and as metrics.
//
// Whatever happens is told as a value: the shard's `ShardEvent`, the transport's `PeerEvent`. This module
// turns them into log records (Log/) and counts (Metrics/); nothing below it has a logger. A number
// is a plain integer that belongs to whoever counts: the shard, the front, or `ShardMetrics` here,
// which the driver of a shard keeps beside it. All of them live on the shard's event loop, which
// writes its own page for a scrape, so there is no lock and no atomic, and a count costs an addition.
//
//   Log/       LogRecord: one event. LogLine: its bytes. Log: standard error.
//   Metrics/   Metric: the table of families. Histogram: a value. Exposition: a page of them.
//              ShardMetrics: what the driver counts. ProcessStatistics: /proc.
//              TrafficTable: counters per partition and keyspace. TrafficReport: a node's totals.

/// What the driver of a shard counts for it.
public struct ShardMetrics {
    private let group: GroupID
    private var peers: [Peer]
    private var leaderChanges: UInt64 = 0
    private var stepDowns: [StepDownReason: UInt64] = [:]
    private var snapshotsInstalled: UInt64 = 0
    private var turnCount: UInt64 = 0
    private var routedBatchCount: UInt64 = 0
    private var slowTurnCount: UInt64 = 0
    private var turnTimes = Histogram.loopTime
    private var syncTimes = Histogram.diskTime
    private var writeTimes = Histogram.diskTime
    private var batchSizes = Histogram.batchSize
    private var writtenBytes: UInt64 = 0
    private var saveTimes = Histogram.diskTime

    /// Traffic with one other node.
    private struct Peer {
        let node: NodeID

        /// Labels as a page shows them; each direction has its own name.
        let to: String
        let from: String
        var sentBytes: UInt64 = 0
        var receivedBytes: UInt64 = 0
        var roundTrips = Histogram.roundTripTime

        init(_ node: NodeID) {
            self.node = node
            let text = String(node.number, radix: 16)
            to = Exposition.labels([("To", text)])
            from = Exposition.labels([("From", text)])
        }
    }

    /// `group` is the keyspace that etcd's names speak of; `peers` are the other nodes.
    public init(of group: GroupID, peers: [NodeID]) {
        self.group = group
        self.peers = peers.map { Peer($0) }
    }

    /// The other nodes are these from now on; what is known of those that stay is kept.
    public mutating func follow(_ nodes: [NodeID]) {
        guard !nodes.elementsEqual(peers, by: { $0 == $1.node }) else { return }
        peers = nodes.map { node in peers.first { $0.node == node } ?? Peer(node) }
    }

    public mutating func note(_ fact: ShardEvent) {
        switch fact {
        case .becameLeader(group, _), .followsLeader(group, _, _): leaderChanges += 1
        case .lostLeadership(_, _, let reason): stepDowns[reason, default: 0] += 1
        case .snapshotInstalled: snapshotsInstalled += 1
        case .becameLeader, .followsLeader, .membersChanged, .snapshotTaken,
            .storageIsFull, .storageHasSpaceAgain, .malformedFrame,
            .snapshotFailed, .recordsUnreadable, .damaged, .corruptionFound, .halted, .repaired,
            .recordRepair, .valueRepair, .snapshotLost, .snapshotRestored,
            .erasureOverdue, .leaseTimeNotSaved, .diskRefused, .outdated, .storageFailed:
            return
        }
    }

    public mutating func note(_ fact: PeerEvent) {
        guard case .roundTrip(let node, let nanoseconds) = fact,
            let place = place(of: node)
        else { return }
        peers[place].roundTrips.observe(nanoseconds)
    }

    public mutating func noteTurn(nanoseconds: UInt64) {
        turnCount += 1
        turnTimes.observe(nanoseconds)
        if nanoseconds > TelemetryLimits.slowTurnNanoseconds { slowTurnCount += 1 }
    }

    public mutating func noteRoutedBatch() { routedBatchCount += 1 }

    public mutating func note(_ append: AppendTiming) {
        syncTimes.observe(append.syncNanoseconds)
        writeTimes.observe(append.writeNanoseconds)
        batchSizes.observe(UInt64(append.entryCount))
        writtenBytes = append.writtenBytes
    }

    public mutating func noteSnapshotSaved(nanoseconds: UInt64) {
        saveTimes.observe(nanoseconds)
    }

    public mutating func noteSent(_ byteCount: Int, to node: NodeID) {
        guard let place = place(of: node) else { return }
        peers[place].sentBytes += UInt64(byteCount)
    }

    public mutating func noteReceived(_ byteCount: Int, from node: NodeID) {
        guard let place = place(of: node) else { return }
        peers[place].receivedBytes += UInt64(byteCount)
    }

    /// Among so few, looking at each is faster than hashing.
    private func place(of node: NodeID) -> Int? { peers.firstIndex { $0.node == node } }
}

/// One append of the journal, as its thread measured it.
public struct AppendTiming: Sendable, Equatable {
    public var entryCount: Int

    /// All that the journal has written since it was opened.
    public var writtenBytes: UInt64
    public var writeNanoseconds: UInt64
    public var syncNanoseconds: UInt64

    public init(
        entryCount: Int,
        writtenBytes: UInt64,
        writeNanoseconds: UInt64,
        syncNanoseconds: UInt64
    ) {
        self.entryCount = entryCount
        self.writtenBytes = writtenBytes
        self.writeNanoseconds = writeNanoseconds
        self.syncNanoseconds = syncNanoseconds
    }
}

extension Exposition {
    /// Writes one shard's share of the node's consensus, storage and peer metrics.
    public mutating func write(_ metrics: ShardMetrics, of shard: Shard) {
        metrics.writeConsensus(of: shard, into: &self)
        metrics.writeStorage(of: shard, into: &self)
        writeValues(of: shard)
        if let machine = shard.keyspace(metrics.keyspaceGroup) { write(machine) }
        metrics.writePeers(into: &self)
    }

    /// Writes the metrics that show how the load is spread over the shards.
    public mutating func writeLoad(
        _ metrics: ShardMetrics,
        of shard: Shard,
        id: ShardID,
        connectionCount: Int
    ) {
        let labels = Self.labels([("shard", "\(id)")])
        metrics.writeLoad(labels, into: &self)
        write(.shardGroups) { $0.add(labels, UInt64(shard.groupCount)) }
        write(.shardConnections) { $0.add(labels, UInt64(connectionCount)) }
    }

    /// Writes the number of frames that the transport has dropped for each of `peers`.
    public mutating func writeDroppedFrames(to peers: [NodeID], _ count: (NodeID) -> UInt64) {
        guard !peers.isEmpty else { return }
        write(.peerSendFailures) {
            for peer in peers { $0.add(Self.labels([("To", peer.hex)]), count(peer)) }
        }
    }
}

extension ShardMetrics {
    fileprivate var keyspaceGroup: GroupID { group }

    fileprivate func writeConsensus(of shard: Shard, into page: inout Exposition) {
        let counters = shard.counters
        if let status = shard.status(group) {
            page.write(.hasLeader, isTrue: status.leader != nil)
            page.write(.isLeader, isTrue: status.isLeader)
            page.write(.proposalsCommitted, status.commitIndex.number)
            page.write(.proposalsApplied, status.appliedIndex.number)
        }
        page.write(.leaderChanges, leaderChanges)
        page.write(.leaderStepDowns) {
            for reason in StepDownReason.allCases {
                $0.add(Exposition.labels([("reason", reason.rawValue)]), stepDowns[reason] ?? 0)
            }
        }
        page.write(.snapshotsInstalled, snapshotsInstalled)
        func seconds(_ ticks: UInt64) -> Double { Double(ticks * shard.tickNanoseconds) / 1e9 }
        page.write(.flowControlTime, seconds(counters.flowControlTicks))
        page.write(.laggingTime) {
            $0.add(Exposition.labels([("resource", "disk")]), real: seconds(counters.diskLagTicks))
            $0.add(Exposition.labels([("resource", "cpu")]), real: seconds(counters.starvedTicks))
        }
        page.write(.proposalsPending, UInt64(shard.openProposalCount(group)))
        page.write(.proposalsFailed, counters.proposalsFailed)
        page.write(.readIndexesFailed, counters.readsFailed)
        page.write(.readIndexesSlow, counters.readsTimedOut)
        page.write(.slowApplies, slowTurnCount)
        page.write(.snapshotApplying, isTrue: shard.isReceivingSnapshot(group))
        page.write(.turns, turnCount)
        page.write(.turnTimes, turnTimes)
    }

    fileprivate func writeStorage(of shard: Shard, into page: inout Exposition) {
        page.write(.walSyncs, syncTimes)
        page.write(.walBytes, writtenBytes)
        page.write(.journalWrites, writeTimes)
        page.write(.journalBatches, batchSizes)
        page.write(.snapshotSaves, saveTimes)
        if shard.id == .home {
            if let quota = shard.quotaBytes { page.write(.quota, UInt64(max(0, quota))) }
            page.write(.diskPressure, UInt64(shard.diskPressure.rawValue))
        }
        page.write(.journalEntriesCarried, shard.counters.entriesCarried)
        page.write(.storageFull, isTrue: shard.isStorageFull)
        page.write(.groups, UInt64(shard.groupCount))
        page.write(.groupsAwake, UInt64(shard.awakeGroupCount))
        page.write(.groupsDamaged, UInt64(shard.damagedGroupCount))
        page.write(.groupsHalted, UInt64(shard.haltedGroupCount))
        page.write(.scrubbedBytes, shard.counters.scrubbedBytes)
        page.write(.scrubDamages, shard.counters.scrubDamages)
        page.write(.erasurePasses, shard.counters.erasurePasses)
        page.write(.erasuresOverdue, shard.counters.erasuresOverdue)
        page.write(.groupsRepaired, shard.counters.groupsRepaired)
    }

    fileprivate func writeLoad(_ labels: String, into page: inout Exposition) {
        page.write(.shardTurns) { $0.add(labels, turnCount) }
        page.write(.shardRoutedBatches) { $0.add(labels, routedBatchCount) }
    }

    fileprivate func writePeers(into page: inout Exposition) {
        guard !peers.isEmpty else { return }
        page.write(.peerSentBytes) { for peer in peers { $0.add(peer.to, peer.sentBytes) } }
        page.write(.peerReceivedBytes) {
            for peer in peers { $0.add(peer.from, peer.receivedBytes) }
        }
        page.write(.peerRoundTrips) { for peer in peers { $0.add(peer.to, peer.roundTrips) } }
    }
}

extension Exposition {
    fileprivate mutating func writeValues(of shard: Shard) {
        let usage = shard.keyspaces.valueUsage
        let keyspaces = shard.controlPlane.cluster.image.keyspaces
        let manifests = keyspaces.compactMap { shard.keyspace($0.group)?.files }
        write(.valueCache, UInt64(clamping: usage.cachedBytes))
        write(.valuesUnflushed, UInt64(clamping: usage.unflushedBytes))
        write(.valueFiles, UInt64(manifests.reduce(0) { $0 + $1.byteCount }))
        write(.valuesDead, UInt64(clamping: manifests.reduce(0) { $0 + $1.deadBytes }))
        write(.valueReads, usage.reads)
        write(.valueReadFailures, usage.failedReads)
        write(.valueOffloads, usage.offloadedCommands)
        write(.valueThrottles, usage.throttledCommands)
    }

    fileprivate mutating func write(_ machine: KeyspaceMachine) {
        let keyspace = machine.keyspace
        let counters = machine.counters
        write(.keys, UInt64(keyspace.keyCount))
        write(.currentRevision, Double(keyspace.revision.number))
        write(.compactRevision, Double(keyspace.compactRevision.number))
        write(.size, UInt64(keyspace.byteCount))
        write(.sizeInUse, UInt64(keyspace.byteCount))
        write(.ranges, counters.ranges)
        write(.debuggingRanges, counters.ranges)
        write(.puts, counters.puts)
        write(.deletes, counters.deletes)
        write(.transactions, counters.transactions)
        write(.putBytes, counters.putBytes)
        write(.watches, UInt64(machine.watches.watchCount))
        write(.watchStreams, UInt64(machine.watches.streamCount))
        write(.slowWatches, UInt64(machine.watches.laggingCount))
        write(.leasesGranted, counters.leasesGranted)
        write(.leasesRevoked, counters.leasesRevoked)
        write(.leasesRenewed, counters.leasesRenewed)
        write(.leasesExpired, counters.leasesExpired)
        write(
            .leaseTTLs,
            Histogram(.one, counts: counters.leaseSeconds, sum: counters.leaseSecondsSum)
        )
    }
}
