/// A probe: something that must happen now and then, or the simulation tests less than it seems to.
///
/// The Simulator says which of them a campaign never reached.
public enum CoverageProbe: Int, CaseIterable, Sendable {
    // What strikes processes.
    case settingsChanged
    case killed, poweredOff, poweredOffWithinWrite, poweredOffBeforeSync, paused, everybodyDied
    case crashLoopBegun, diedWhileStarting, shardStalled
    case diedAtBatch, diedAtJournalSync, diedAtFilling, diedAtNamingFile, diedAtKeepingFile
    case diedAtDeletingFile, diedAtJournalFolderSync
    case diedAtSnapshotWrite, diedAtSnapshotSync, diedAtNamingSnapshot, diedAtSnapshotFolderSync
    case diedAtDeletingSnapshot
    case diedAtValueWrite, diedAtValueSync, diedAtValueFolderSync, diedAtDeletingValues
    case diedWhileMigrating, diedWhileCleaning
    case diedBeforeTurnsWork, diedAmidFrames, diedAfterFrames, diedAfterAnswers

    // What strikes links.
    case partitioned, besieged, clogged, deadPortRefused, livePortRefused
    case frameLost, frameDuplicated, frameReplayedLate, frameDelayedLong, frameOverflowed
    case frameGarbled, chunkGarbled, noteDelayed
    case frameReadByteByByte, frameStalled, framesCoalesced, resetWithinFrame, leftHalfOpen
    case clientBytesDelayed, clientBytesFragmented, clientConnectionReset, requestRepeated

    // Tiered storage.
    case storeFaulted, segmentUploaded, remoteRecordsRead, remoteCompacted, objectsDeleted

    // What strikes disks and clocks.
    case diskFilled, diskSlowed, diskStalled, spaceRanShort, diskTurnedReadOnly
    case syncFailed, readsFailed
    case bitRotted, bitWorn, bitFlipped, sectorZeroed, sectorGarbled, sectorMisdirected,
        sectorUnreadable, writeLost
    case fileTruncated, fileLost, recordsRotted, allNodesDamaged
    case valueReadStalled, valueReadFailed, valueReadCorrupted, valueFileDamaged
    case diskWiped, diskRolledBack, journalRolledBack, diskCopied, journalEndHurt, journalEndLost
    case clockChanged, clockLeapt, clockStopped

    // What operators do.
    case transferAsked, recordMissed, leaderLostAtRest, alarmRaised, alarmDisarmed
    case keyspaceCreationAsked, keyspaceDropAsked, keyspaceCreated, keyspaceDropped
    case passingKeyspaceWritten, passingKeyspaceRead, trashChanged
    case accessChanged, authenticationEnabled, upgraded, memberChangeSent

    // What nodes come to.
    case restarted, recoveredInFullyNewJournal, recoveredBehindSnapshot
    case snapshotTaken, snapshotInstalled, snapshotFailed, snapshotUnreadable, snapshotTorn
    case snapshotChunkRefused, snapshotsCrossed, snapshotsSavedTogether, snapshotPutOff
    case storageFull, storageFullEnded, stoppedByStorage, damageFound, repaired, corruptionFound
    case recordsRepaired, valuesRepaired, snapshotRestored
    case diskRefused
    case malformedFrameRefused
    case appendBatched, leftBroken
    case savedDuringReplay, diskPressureLow, diskPressureExhausted, remoteSegmentSalvaged

    // Value files and erasure.
    case keyspaceMigrated, valueFileFlushed, valueFileCleaned, valueFileDeleted, valueFileRepaired
    case valueFileReceived, valueFileReused, valueRead, retiredFileRead
    case commandOffloaded, commandAwaitedFlush, commandAwaitedValue, watchLostValue
    case storedValuesCompared, erasedValuesSearched

    // What Raft comes to.
    case leaderElected, electionUndecided, leaderSteppedDown, leadersOverlapped
    case leaderOfManyTerms, leaderOfSeveralGroups
    case suffixTruncated, snapshotReplacedConflict, snapshotKeptSuffix
    case leadershipTransferred, leadershipNotTransferred

    // What clients meet.
    case operationSucceeded, outcomeUnknown, unansweredWriteApplied, notApplied, rejected
    case writeForwarded, answeredAfterElection, answeredLate
    case readServedByLeader, readServedByFollower, readAskedOfOldLeader, staleSerializableRead
    case transactionSucceeded, transactionFailed, futureRevisionRefused
    case lockTaken, guardedWrite, staleHolderRefused
    case lockGranted, campaignWon, forwardedLockGranted
    case lockCallAbandoned, lockRetryWonElsewhere, holderAbandonedLockCall
    case compactedRead, compactedAtDeletion, historyExpired, outOfSpace, corruptionAlarmed
    case connectedToOtherShard, loggedIn, saslLoggedIn, saslRejected
    case guestServed, permissionDenied, loginMissing, loginEnded

    // What leases meet.
    case leaseEnded, leaseOutlivedLeader, leaseRenewed, leaseRenewedTooLate, renewalMetExpiry
    case leaseRevoked, leasesEndedTogether, leaseEndedOnTime, leaseSlept, keysReverted

    // What watchers meet.
    case watchResumed, watchBegunAtCompaction, watchCompacted, watchStalled, watchToldOfProgress
    case watchToldOfMany

    // What Kafka's clients meet.
    case recordsAcknowledged, recordsKnownAlready, recordsOutOfOrder, recordsDeleted
    case recordsReadFromDisk, partitionsBatched, referencedFileTrimmed
    case timestampSearched, timestampSearchedOnDisk, recordsExpired, scannedForRetention
    case readerWentBack, producerFenced, transactionCommitted, transactionAborted
    case transactionsOffsetFound, generationAssigned, memberSentAway, offsetCommitted
    case lateCommitRefused, compactedRecordsSkipped, topicGrown, partitionRevoked
    case shareAcknowledged, shareRedelivered, shareLockLost, shareRejected,
        shareDeliveryLimitReached
    case recordsPromised, promisedRecordsLost, followerLackedMemory, entriesCarriedForward
    case partitionMoved, replicaLeft, replicaCameBack
    case removalsOverlapped, nodeDecommissioned, allFoundersReplaced
    case rackInterrupted, rackLost, grewBeyondFiveNodes, nodeDeclaredDead, movePlanned

    // Starts and forced recoveries.
    case joined, joinReplyLost, startInterrupted, startedUnmounted
    case clusterForced, survivorsMerged, forcedRecoveryInterrupted

    // Maintenance.
    case stoppedGracefully, offsetDeleted, mirrorPromoted, metricsScraped

    // The trash.
    case topicTrashed, topicRestored, topicPurged, trashPurgedEarly, batchRetriedAcrossRestore
    case deletedTenantRejected, tenantRestored

    // Tenants.
    case tenantKeyWritten, tenantRecordWritten, tenantWatchServed, tenantLongPollServed
    case suspendedTenantRejected, revokedTokenRejected, deletedUserRejected
    case denyRuleApplied, allowRuleMissing, foreignNameTried

    // Encryption at rest.
    case journalEncrypted, snapshotEncrypted, segmentEncrypted, valuesEncrypted
    case keyRotated, ciphertextTorn

    // Backups.
    case fullBackupChecked, incrementalBackupChecked, backupExpired, backupChunkDeleted
    case restoreSucceeded, resumedRestoreSucceeded, transfersBackedUp, restoreToTimeChecked

    // The cache.
    case cacheHit, cacheHandedOver, cacheTakenFromDeadOwner, cacheTakenFromUnawareOwner
    case backedKeyRead, unflushedWritesLost, cacheTransactionCommitted

    // Durable prefixes.
    case durableCommand, durablePipeline, durableTaggedTransaction
    case durableSpanningWrite, durableSpanningRead, durableWatchPassed, durableWatchFailed
    case durableExpirySet, durableKeysListed, durableUnitRejected, durableOutcomeUnknown
    case durablePartitionMoved, durableTransactionStale, durableScript, durableBlockingPop
    case durablePrefixSplit

    // The schema registry.
    case schemaRegistered, schemaIncompatible, schemaPurged, registryCompacted

    public var isFault: Bool { rawValue < CoverageProbe.transferAsked.rawValue }
}

extension FaultPoint {
    var mark: CoverageProbe {
        switch self {
        case .batchWritten: .diedAtBatch
        case .journalSynced: .diedAtJournalSync
        case .journalFileFilled: .diedAtFilling
        case .journalFileNamed: .diedAtNamingFile
        case .journalFileKept: .diedAtKeepingFile
        case .journalFileDeleted: .diedAtDeletingFile
        case .journalFolderSynced: .diedAtJournalFolderSync
        case .snapshotWritten: .diedAtSnapshotWrite
        case .snapshotSynced: .diedAtSnapshotSync
        case .snapshotNamed: .diedAtNamingSnapshot
        case .snapshotFolderSynced: .diedAtSnapshotFolderSync
        case .snapshotDeleted: .diedAtDeletingSnapshot
        case .valueFileWritten: .diedAtValueWrite
        case .valueFileSynced: .diedAtValueSync
        case .valueFolderSynced: .diedAtValueFolderSync
        case .valueFileDeleted: .diedAtDeletingValues
        case .turnBegun: .diedBeforeTurnsWork
        case .halfOfFrames: .diedAmidFrames
        case .framesSent: .diedAfterFrames
        case .answersGiven: .diedAfterAnswers
        }
    }
}

extension Damage {
    var mark: CoverageProbe {
        switch self {
        case .flippedBit: .bitFlipped
        case .zeroedSector: .sectorZeroed
        case .garbledSector: .sectorGarbled
        case .misdirectedSector: .sectorMisdirected
        case .lostWrite: .writeLost
        case .unreadableSector: .sectorUnreadable
        case .truncatedFile: .fileTruncated
        case .lostFile: .fileLost
        }
    }
}
