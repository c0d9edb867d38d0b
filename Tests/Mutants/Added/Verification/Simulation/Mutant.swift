internal import MartletController
public import MartletEtcdFront
public import MartletGroups
public import MartletKafkaFront
public import MartletKeyspace
public import MartletModel
public import MartletRaftCore
public import MartletStorage
public import MartletStreams

/// A bug planted in one of the modules; each must be found, or the simulation proves little.
public enum Mutant: Sendable {
    case raft(RaftMutant)
    case journal(JournalMutant)
    case groups(GroupsMutant)
    case keyspace(KeyspaceMutant)
    case watch(WatchMutant)
    case partition(PartitionMutant)
    case coordinator(CoordinatorMutant)
    case compaction(CompactionMutant)
    case etcd(EtcdMutant)
    case kafka(KafkaMutant)
    case isolation(IsolationMutant)
    case values(ValueMutant)

    /// Those of membership are planted in runs that change members, those of disks in runs that
    /// exchange them, those of users in runs that have some (`options(seed:)`).
    public static var all: [Mutant] {
        RaftMutant.allCases.map(Mutant.raft) + JournalMutant.allCases.map(Mutant.journal)
            + GroupsMutant.allCases.map(Mutant.groups)
            + KeyspaceMutant.allCases.map(Mutant.keyspace)
            + WatchMutant.allCases.map(Mutant.watch)
            + PartitionMutant.allCases.map(Mutant.partition).filter(\.canShow)
            + CoordinatorMutant.allCases.map(Mutant.coordinator).filter(\.canShow)
            + CompactionMutant.allCases.map(Mutant.compaction).filter(\.canShow)
            + laterMutants
    }

    private static var laterMutants: [Mutant] {
        EtcdMutant.allCases.map(Mutant.etcd) + KafkaMutant.allCases.map(Mutant.kafka)
            + IsolationMutant.allCases.map(Mutant.isolation)
            + ValueMutant.allCases.map(Mutant.values)
    }

    /// As people read it, the module first.
    public var name: String {
        switch self {
        case .raft(let mutant): "Raft: \(mutant)"
        case .journal(let mutant): "Journal: \(mutant)"
        case .groups(let mutant): "Groups: \(mutant)"
        case .keyspace(let mutant): "Keyspace: \(mutant)"
        case .watch(let mutant): "Watch: \(mutant)"
        case .partition(let mutant): "Partition: \(mutant)"
        case .coordinator(let mutant): "Coordinator: \(mutant)"
        case .compaction(let mutant): "Compaction: \(mutant)"
        case .etcd(let mutant): "EtcdFront: \(mutant)"
        case .kafka(let mutant): "KafkaFront: \(mutant)"
        case .isolation(let mutant): "Isolation: \(mutant)"
        case .values(let mutant): "Values: \(mutant)"
        }
    }

    var raft: RaftMutant? { if case .raft(let mutant) = self { mutant } else { nil } }
    var journal: JournalMutant? { if case .journal(let mutant) = self { mutant } else { nil } }
    var groups: GroupsMutant? { if case .groups(let mutant) = self { mutant } else { nil } }
    var keyspace: KeyspaceMutant? { if case .keyspace(let mutant) = self { mutant } else { nil } }
    var watch: WatchMutant? { if case .watch(let mutant) = self { mutant } else { nil } }
    var etcd: EtcdMutant? { if case .etcd(let mutant) = self { mutant } else { nil } }
    var kafka: KafkaMutant? { if case .kafka(let mutant) = self { mutant } else { nil } }
    var values: ValueMutant? { if case .values(let mutant) = self { mutant } else { nil } }
    var isolation: IsolationMutant? {
        if case .isolation(let mutant) = self { mutant } else { nil }
    }
    var partition: PartitionMutant? {
        if case .partition(let mutant) = self { mutant } else { nil }
    }
    var coordinator: CoordinatorMutant? {
        if case .coordinator(let mutant) = self { mutant } else { nil }
    }
    var compaction: CompactionMutant? {
        if case .compaction(let mutant) = self { mutant } else { nil }
    }
}

extension Mutant {
    /// A run with it, in which it can show.
    public func options(seed: UInt64) -> SimulationOptions {
        control(seed: seed).infected(by: self)
    }

    /// The same run without it: what breaks a change of members takes changes of members.
    public func control(seed: UInt64) -> SimulationOptions {
        if let values { return Self.control(of: values, seed: seed) }
        if let isolation {
            if isolation < .segmentsAreNotEncrypted { return SimulationOptions(tenantsSeed: seed) }
            if isolation < .markerIsIgnored { return SimulationOptions(encryptionSeed: seed) }
            if isolation == .forcedRecoveryFinishesEarly { return .init(forcedSeed: seed) }
            if isolation < .brokenHoldIsTrusted { return SimulationOptions(startsSeed: seed) }
            if isolation < .takeoverDoesNotWait { return SimulationOptions(backupsSeed: seed) }
            if isolation < .registryChangesAreNotCompared {
                return SimulationOptions(cacheSeed: seed)
            }
            if isolation < .rowsIgnoreBaseRevision { return SimulationOptions(registrySeed: seed) }
            return SimulationMode.durable.options(seed: seed)
        }
        switch groups {
        case .electionsAreNotPaced, .requestsWaitForTheirTurn, .deadlinesKeepReplicasAwake:
            return SimulationOptions(scaleSeed: seed)
        case .loadCountsAsSlowness, .followersAreLeftBehind:
            return SimulationOptions(saturationSeed: seed)
        default: break
        }
        if journal?.isOfReferences == true { return controlOfReferences(seed: seed) }
        var options =
            if isOfMembership {
                SimulationOptions(membershipSeed: seed, mayVaryVoters: false)
            } else if groups == .removalSkipsHandover {
                SimulationOptions(replacementSeed: seed)
            } else if groups == .peersCopyOnlyFromMemory || groups == .repairDropsBatches {
                SimulationOptions(damageSeed: seed)
            } else if isOfExchangedDisks {
                SimulationOptions(exchangeSeed: seed)
            } else if isOfStreams {
                SimulationOptions(streamsSeed: seed)
            } else if isOfAccess {
                SimulationOptions(accessSeed: seed)
            } else {
                SimulationOptions(seed: seed)
            }
        if compaction != nil { options.streams.addKeys(seed: seed) }
        provoke(&options)
        provoke(ofFronts: &options)
        shorten(&options)
        return options
    }

    /// Makes the runs cheap for the mutants that need many seeds, and their faults dense.
    private func shorten(_ options: inout SimulationOptions) {
        switch self {
        case .groups(.expiryIsProposedOnce):
            options.shrink(toSeconds: 6, faultPause: 50_000_000)
            (options.clients, options.clientPause) = (3, 20_000_000)
        case .groups(.speaksBeforeItIsKnown):
            options.shrink(toSeconds: 3, faultPause: 50_000_000)
            (options.clients, options.clientPause) = (4, 10_000_000)
        case .groups(.newLeaderServesAtOnce):
            options.shrink(toSeconds: 4, faultPause: 50_000_000)
            options.faults = [.transfers, .kill, .quickRestart, .everybodyDies, .slowDisk]
            options.network = .calm
            (options.streams.readers, options.streams.clientPause) = (3, 5_000_000)
            (options.shard.raft.applyBytesMax, options.diskLatency) = (1, 3_000_000)
        case .groups(.decisionsOutliveTheirTerm), .coordinator(.heartbeatsDoNotWaitForTheLog):
            options.shrink(toSeconds: 15, faultPause: 100_000_000)
            options.faults.append(.transfers)
            (options.streams.producers, options.streams.readers) = (0, 0)
            (options.streams.partitions, options.streams.partitionsMax) = (3, 3)
        case .groups(.flushIsMarkedAsSnapshot):
            options.shrink(toSeconds: 5, faultPause: 400_000_000)
            (options.faults, options.network) = ([.kill, .quickRestart], .calm)
            (options.streams.keys, options.streams.segments.restBytesMax) = (0, 0)
        case .kafka(.transactionalBatchIsNotVerified):
            options.shrink(toSeconds: 2, faultPause: 400_000_000)
            (options.streams.members, options.streams.consumers) = (0, 0)
            options.streams.clientPause = 50_000_000
        default: return
        }
    }

    /// A short run with value files, and only the faults that expose the mutant.
    private static func control(of mutant: ValueMutant, seed: UInt64) -> SimulationOptions {
        let faults: [FaultClass] =
            switch mutant {
            case .fileIsNotSynced, .folderIsNotSynced: [.powerLoss, .quickRestart]
            case .cleanedFilesAreDeletedEarly: [.compaction, .powerLossWithinWrite, .quickRestart]
            case .pinsAreIgnored: [.compaction, .slowValueReads]
            case .readValuesStayCached: []
            case .readsAreNotVerified: [.corruptValueReads]
            case .failedReadDecidesComparison, .incompleteResponseIsSent,
                .watchSkipsUnreadableEvents:
                [.failedValueReads, .stalledWatchers]
            case .receivedFilesAreNotVerified: [.partitions, .kill, .garbledChunks]
            case .scrubberSkipsValues: [.bitRot]
            case .retiredFilesStay, .compactionIsNotSaved, .erasureSkipsValueFiles,
                .erasureKeepsJournalFile:
                [.compaction]
            }
        var options = SimulationOptions(valuesSeed: seed)
        options.faults = faults
        options.addValueFiles()
        if mutant == .compactionIsNotSaved {
            // The last compaction comes after the last write.
            options.shard.historyRetention = .period(nanoseconds: 300_000_000)
        }
        if mutant == .readValuesStayCached {
            (options.shard.values.cacheBytes, options.valueFiles.flushBytesMin) = (30, 1)
        }
        if mutant == .erasureSkipsValueFiles || mutant == .erasureKeepsJournalFile {
            options.addErasure()
        }
        return options
    }

    /// Every batch is referenced, journal files are released quickly, and the power often fails.
    private func controlOfReferences(seed: UInt64) -> SimulationOptions {
        var options =
            journal == .claimIgnoresEncryption
            ? SimulationOptions(encryptionSeed: seed) : SimulationOptions(streamsSeed: seed)
        options.concentrate(on: [.powerLoss, .quickRestart])
        options.addReferences()
        options.level = .newest
        options.journalFileBytes = 4_096
        options.shard.snapshotEntries = 3
        options.streams.segments.restBytesMax = 0
        if journal == .holesPrecedeDurableRename {
            // A node with peers tolerates damage to a file that it no longer needs.
            (options.nodes, options.founders) = (1, 1)
            (options.streams.replicas, options.streams.movePause) = (1, 0)
            // The power must fail after a reclaim, and before the next file syncs the directory.
            options.shard.tickNanoseconds = 10_000_000
            options.clientPause = 200_000_000
            options.streams.clientPause = 100_000_000
            (options.faultPause, options.faultSeconds) = (400_000_000, 10)
            (options.streams.extents.payloadBytesMin, options.streams.extents.percentMin) = (1, 0)
        }
        return options
    }

    /// What seldom comes about by itself.
    private func provoke(_ options: inout SimulationOptions) {
        switch self {
        case .raft(.readJoinsOpenRound):
            // It takes answers that are late by an election, and a client that reads just then.
            options.muffles = true
            options.faults = [.sieges, .transfers]
            options.network = .calm
        case .raft(.repairedBeforeSync), .journal(.damageForgottenAtRoll):
            // Many repairs, on disks that are slow and under nodes that die, while the journal rolls.
            options.faults = [.bitRot, .slowDisk, .crashLoops, .quickRestart]
            options.shardsMax = 1
            options.keyspaces = 1
            options.network = .calm
            options.journalFileBytes = 4_096
        case .raft(.readWithoutQuorum):
            // A leader that is cut off and still asked, while another has written.
            options.faults = [.sieges, .pause, .clockDrift]
            options.network = .calm
        case .keyspace(.snapshotForgetsLastDeletion):
            // History is compacted up to a deletion between two writes, and nodes restart just then.
            options.concentrate(on: [.compaction, .kill, .quickRestart])
            options.faultSeconds = 30
            options.faultPause = 200_000_000
            options.keyspaces = 1
            options.clients = 1
            options.clientPause = 300_000_000
            options.level = .newest
            options.shard.historyRetention = .period(nanoseconds: 50_000_000)
            options.shard.snapshotEntries = 1
        case .groups(.snapshotHasLatestConfiguration):
            // Snapshots that are taken while a change of members is under way.
            options.shard.snapshotEntries = 1
        case .groups(.snapshotBeyondDurableLog):
            // The others commit what a slow journal has yet to write.
            options.shard.snapshotEntries = 3
            options.faults = [.slowDisk, .diskStalls, .powerLoss, .sieges]
            options.network = .calm
        case .groups(.speaksBeforeItIsKnown):
            // What was sent to the disk that it had comes before the word that would have stopped it.
            options.faults = options.faults.filter(FaultClass.exchanges.contains)
            options.faults += [.quickRestart, .transfers]
            options.network = .calm
            options.network.replayPermille = 500
            options.network.replayDelayMax = 2_000_000_000
            options.network.isOrdered = false
            options.network.typicalDelay = 10_000_000
            options.network.delayMax = .max
        case .groups(.commitsSetLeaseTimeBack): options.requirePunctualLeases()
        case .groups(.expiryIsProposedOnce), .keyspace(.expiryIgnoresKeepAlive):
            // Leases end while proposals take long, or are lost.
            options.faults = [.leases, .slowDisk, .sieges, .transfers]
            options.network = .calm
        case .raft, .journal, .groups, .keyspace, .watch, .partition, .coordinator, .compaction,
            .etcd, .kafka, .isolation, .values:
            provoke(ofStreams: &options)
        }
    }

    private func provoke(ofFronts options: inout SimulationOptions) {
        switch self {
        case .etcd(.timeoutIsReportedAsNoLeader):
            // Proposals outlast the request timeout, and clients wait for it.
            options.concentrate(on: [.diskStalls, .slowDisk, .clogging])
            options.clientTimeout = nil
            options.shard.requestTimeoutTicks = 20
        case .etcd(.lockCleanupIsNotFenced):
            options = SimulationOptions(locksSeed: options.seed)
            options.level = .newest
        case .etcd(.callsDoNotWaitForTheReplica), .groups(.catchUpEndsEarly):
            options.concentrateOnCatchingUp(faults: [.kill, .quickRestart])
            (options.nodes, options.founders) = (3, 3)
        case .groups(.incompleteReplicaAnswers):
            // A joining node is cut off before it has caught up.
            options = SimulationOptions(membershipSeed: options.seed)
            options.concentrateOnCatchingUp(faults: [.partitions, .kill])
            options.memberPause = 100_000_000
        case .kafka(.loginIsNotRequired):
            options.streams.requiresLogin = true
            options.level = .newest
        case .kafka(.uploadIsNotVerified):
            options = SimulationOptions(tieringSeed: options.seed)
            options.concentrate(on: [])
        case .partition(.timesFindBatches):
            options.concentrate(on: [])
            options.streams.timestampSpread = 50
        case .kafka(.acknowledgementIsConfirmedEarly), .kafka(.failedDeadLetterIsArchived):
            options = SimulationOptions(queuesSeed: options.seed)
        case .kafka(.fetchSkipsConfirmation): options.streams.nearPermille = 300
        case .etcd(.remoteStreamGetsNoCredit):
            options.concentrate(on: [.stalledWatchers])
            options.watchers = 4
            options.watcherPauseMax = 800_000_000
        case .kafka(.resultsAreJoinedInShardOrder):
            // Clients find a partition by its index, so only two topics can be confused.
            options.concentrate(on: [])
            options.streams.hastyProducers = 1
        case .kafka(.transactionalBatchIsNotVerified), .kafka(.diskReadOmitsAbortedTransactions):
            options.concentrate(on: [])
            options.streams.transactionalProducers = 3
            options.streams.keys = 0
            options.streams.clientPause = 5_000_000
            options.shard.recordMemoryBytes = 4_000
        default: return
        }
    }

    private func provoke(ofStreams options: inout SimulationOptions) {
        switch self {
        case .coordinator(.revocationNeedNotBeSaid):
            // Consumers take partitions from each other, and nothing else sends them away.
            options.faults = []
            options.network = .calm
            options.streams.consumers = 3
            options.streams.transactionalProducers = 0
        case .groups(.decisionsOutliveTheirTerm), .coordinator(.heartbeatsDoNotWaitForTheLog):
            // A coordinator that is cut off with what it decided, while members go on elsewhere.
            options.faults = [.sieges]
            options.network = .calm
            options.streams.consumers = 3
            options.streams.members = 3
        case .compaction(.openTransactionsAreCompacted):
            // A key's last value is aborted, and no later one comes: keys for long, and transactions.
            options.streams.keys = 50
            options.streams.compaction.dirtyPerMille = 0
            options.streams.producers = 0
            options.streams.transactionalProducers = 4
        case .groups(.receiptsAreNotAwaited):
            // A leader that is cut off answers for what nobody else has, and no process dies.
            options.streams.hastyProducers = 1
            options.faults = [.sieges, .partitions]
            options.network = .calm
        case .groups(.carriedEntriesLackTheLast):
            // The journal is long for its node's memory, and several entries wait for a majority just
            // when all before them are in a snapshot.
            options.shard.recordMemoryBytes = 4_000
            options.journalFileBytes = 4_096
            options.shard.snapshotEntries = 1
            options.clients = 8
        case .groups(.flushIsMarkedAsSnapshot):
            // Only memory asks for flushes, and it does so all the time.
            options.shard.recordMemoryBytes = 4_000
            options.shard.snapshotAgeInRecordMemories = 200
            options.shard.snapshotEntries = 200_000
            options.shard.snapshotBytes = 256 << 20
        case .partition(.earlierEpochsAreTaken):
            // Producers fence each other off, with requests still on their way.
            options.streams.transactionalProducers = 4
            options.faults.removeAll { $0 == .bitRot }
        case .coordinator(.lateEndDecidesTheNext), .partition(.lateMarkersEndTheNext):
            // Many an end comes again while the producer is in its next transaction.
            options.concentrateOnTransactions(faults: [])
            options.streams.repeatsPermille = 400
        case .coordinator(.completeTooEarly), .coordinator(.pendingOffsetsAreIgnored),
            .coordinator(.openTransactionIsNotAborted):
            options.concentrateOnTransactions(faults: [])
        case .coordinator(.producersStartOver):
            options.concentrateOnTransactions(faults: [.kill, .quickRestart, .transfers])
        case .partition(.deletionForgetsProducers):
            // A copy of a batch arrives after a reader has deleted records.
            options.concentrate(on: [])
            options.streams.repeatsPermille = 400
            options.streams.deletingReadersPermille = 1_000
            options.streams.clientPause = 5_000_000
        case .groups(.secondBatchMayBeFirst):
            // A producer's first batch is lost while its second is in flight.
            options.concentrate(on: [])
            options.streams.producesLostPermille = 300
            options.streams.producers = 6
            options.streams.batches = 20
            options.streams.clientPause = 5_000_000
            options.streams.transactionalProducers = 0
        case .raft, .journal, .groups, .keyspace, .watch, .partition, .coordinator, .compaction,
            .etcd, .kafka, .isolation, .values:
            provoke(ofMoves: &options)
        }
    }

    private func provoke(ofMoves options: inout SimulationOptions) {
        switch self {
        case .groups(.pastPlacesAreFollowed):
            // Nodes start anew all the time, with a long log of moves behind them.
            options.concentrateOnMoves(every: 40_000_000)
            options.streams.replicas = 1
            options.faults = [.kill, .quickRestart, .faultPoints]
            options.faultPause = 100_000_000
            options.shard.raft.applyBytesMax = 1
        case .groups(.movedReplicaGoesAtOnce):
            // Who was away has caught up with a partition long before he has with the control group.
            options.concentrateOnMoves(every: 100_000_000)
            options.faults = [.kill, .partitions]
            options.faultPause = 600_000_000
            options.recordPause = 3_000_000
            options.shard.raft.electionTicks = 10
            options.sendEntryByEntry()
        case .groups(.returnedReplicaHasVoice):
            // A replica that gets its log anew loses its leader amid old configurations.
            options.concentrateOnMoves(every: 100_000_000)
            options.streams.batches = 150
            options.faults = [.partitions, .sieges]
            options.sendEntryByEntry()
        case .groups(.throttledLeaderIsGivenUp):
            // Who was away needs snapshots, and a chunk is worth more ticks of the throttle than it waits.
            options.concentrateOnMoves(every: 300_000_000)
            options.streams.replicas = 1
            options.faults = [.partitions, .sieges]
            options.faultPause = 100_000_000
            options.snapshotChunkBytes = 30_000
            options.shard.snapshotBytesPerSecond = 400_000
            options.shard.snapshotStallTicks = 5
            options.shard.snapshotEntries = 10
            options.shard.raft.catchUpEntries = 0
        case .raft, .journal, .groups, .keyspace, .watch, .partition, .coordinator, .compaction,
            .etcd, .kafka, .isolation, .values:
            return
        }
    }

    /// Whether the simulated clients do what it breaks; the models among the unit tests find the others.
    ///
    /// Without its last record a segment ends before what is written next: `Segments` asserts that it does
    /// not, so the process would end instead of a run.
    private var canShow: Bool {
        switch self {
        case .partition(.openTransactionsExpire),
            .partition(.lateBatchesOpenTransactions), .coordinator(.replacedWaiterIsForgotten),
            .compaction(.tombstonesStay), .compaction(.roomIsForgotten),
            .compaction(.endIsIgnored), .compaction(.lastRecordGoes):
            false
        case .raft, .journal, .groups, .keyspace, .watch, .partition, .coordinator, .compaction,
            .etcd, .kafka, .isolation, .values:
            true
        }
    }

    private var isOfStreams: Bool {
        switch self {
        case .partition, .coordinator, .compaction, .kafka: true
        case .groups(let mutant): GroupsMutant.ofStreams.contains(mutant)
        case .raft, .journal, .keyspace, .watch, .etcd, .isolation, .values: false
        }
    }

    private var isOfExchangedDisks: Bool {
        switch self {
        case .groups(.diskNotRecognised), .groups(.olderCopyNotRecognised),
            .groups(.speaksBeforeItIsKnown):
            true
        case .raft, .groups, .journal, .keyspace, .watch, .partition, .coordinator, .compaction,
            .etcd, .kafka, .isolation, .values:
            false
        }
    }

    private var isOfAccess: Bool {
        switch self {
        case .keyspace(.snapshotLeavesOldUsers), .keyspace(.snapshotForgetsUsers),
            .keyspace(.nestedOperationsAreFree), .keyspace(.endedLoginsMayAll),
            .keyspace(.revocationTakesOthers), .etcd(.rangeIsNotAuthorized):
            true
        case .raft, .groups, .journal, .keyspace, .watch, .partition, .coordinator, .compaction,
            .etcd, .kafka, .isolation, .values:
            false
        }
    }

    private var isOfMembership: Bool {
        switch self {
        case .raft(.jointQuorumWrong), .raft(.learnerVotes), .raft(.removedNodeVotes),
            .raft(.configurationAppliedAtCommit), .raft(.snapshotLosesConfiguration),
            .raft(.leavesJointBeforeCommit), .raft(.truncationKeepsConfiguration),
            .raft(.restartForgetsConfiguration), .raft(.jointChangeSkipped),
            .groups(.staleMembersAreWanted), .groups(.snapshotHasLatestConfiguration),
            .groups(.formerNodesAreForgotten):
            true
        case .raft, .groups, .journal, .keyspace, .watch, .partition, .coordinator, .compaction,
            .etcd, .kafka, .isolation, .values:
            false
        }
    }
}

extension SimulationOptions {
    /// The same run with a bug in every node.
    public func infected(by mutant: Mutant) -> SimulationOptions {
        var options = self
        options.mutant = mutant
        options.streams.extents.mutant = mutant.journal
        options.shard.mutant = mutant.groups
        options.shard.partitionMutant = mutant.partition
        options.shard.compactionMutant = mutant.compaction
        options.shard.raft.mutant = mutant.raft
        return options
    }

    /// A short run with only these faults and few writes.
    fileprivate mutating func concentrate(on faults: [FaultClass]) {
        self.faults = faults
        network = .calm
        faultSeconds = 5
        clientPause = 10_000_000
    }

    /// Three nodes with one shard each, quick elections and one slow keyspace client.
    fileprivate mutating func shrink(toSeconds seconds: UInt64, faultPause: UInt64) {
        (nodes, founders, shardsMax, keyspaces, keyspacePause) = (3, 3, 1, 1, 0)
        (faultSeconds, self.faultPause) = (seconds, faultPause)
        (clients, watchers, clientPause) = (1, 1, 200_000_000)
        (streams.replicas, streams.movePause) = (3, 0)
        shard.tickNanoseconds = 50_000_000
        (shard.raft.electionTicks, shard.raft.heartbeatTicks) = (5, 1)
        journalFileBytes = min(journalFileBytes, 16_384)
    }

    /// Replicas catch up slowly, while impatient clients try every node.
    fileprivate mutating func concentrateOnCatchingUp(faults: [FaultClass]) {
        concentrate(on: faults)
        (keyspaces, clients, watchers) = (1, 6, 2)
        clientMovesPermille = 1_000
        clientTimeout = 50_000_000
        faultPause = 200_000_000
        sendEntryByEntry()
    }

    fileprivate mutating func concentrateOnTransactions(faults: [FaultClass]) {
        concentrate(on: faults)
        streams.transactionalProducers = 4
        streams.clientPause = 5_000_000
        streams.members = 0
        streams.consumers = 0
    }

    /// No snapshot shortens a log, and few clients are in the way.
    fileprivate mutating func concentrateOnMoves(every nanoseconds: UInt64) {
        moveAllTheTime(every: nanoseconds)
        network = .calm
        shard.tickNanoseconds = 10_000_000
        shard.raft.electionTicks = 5
        shard.snapshotEntries = 200_000
        shard.snapshotBytes = 256 << 20
        streams.batches = 20
        streams.transactionalProducers = 0
        streams.members = 0
        streams.consumers = 0
    }

    /// Catching up takes as many round trips as there are entries.
    fileprivate mutating func sendEntryByEntry() {
        shard.raft.appendBytesMax = 1
        shard.raft.inflightAppendsMax = 1
        network.typicalDelay = 2_000_000
        network.delayMax = .max
    }
}
