/// A kind of fault that a seed switches on or off as a whole (swarm testing).
public enum FaultClass: String, CaseIterable, Sendable {
    case loss, duplicates, replays, disorder, slowNetwork
    case heavyTails, narrowLinks, garbledFrames, clogging
    case shortReads, resets, halfOpenConnections, garbledChunks
    case partitions, flapping, sieges
    case kill, powerLoss, powerLossWithinWrite, powerLossBeforeSync, everybodyDies, pause,
        quickRestart, crashLoops, faultPoints, shardStalls
    case diskFull, spaceErrors, readOnlyDisk, slowDisk, diskStalls, syncError, readError, bitRot
    case slowValueReads, failedValueReads, corruptValueReads
    case tornParts, garbageSectors
    case diskWiped, diskRolledBack, journalRolledBack, journalEndHurt
    case clockDrift, clockLeaps, clockStops
    case compaction, leases, stalledWatchers, transfers, quota, alarms, keyspaces
    case versions, settings
    case access

    /// In how many of a thousand seeds it is off.
    ///
    /// Users are made in runs that ask for them: clients are often refused there, and get less far in
    /// everything else.
    var absencePermille: Int { self == .access ? 1_000 : 300 }

    /// Exchanges of disks, which strike in some runs only: a node is lost by each.
    static let exchanges: [FaultClass] = [
        .diskWiped, .diskRolledBack, .journalRolledBack, .journalEndHurt,
    ]
}
