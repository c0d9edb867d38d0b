public import MartletModel
internal import MartletRaftCore

/// Bugs planted for the simulator to find; no other build contains them.
public enum GroupsMutant: Int, CaseIterable, Sendable {
    /// A leader takes a replayed forward for a new command.
    case replayedForwardIsProposedAgain

    /// A read is served as soon as its round is confirmed, applied or not.
    case readIgnoresAppliedIndex

    /// A follower counts as caught up once it knows its read index, before it has applied that far.
    case catchUpEndsEarly

    /// A replica without a leader answers although it has never been complete.
    case incompleteReplicaAnswers

    /// A follower serves a linearizable read without asking the leader.
    case followerReadsLocally

    /// A write is answered when it is proposed, not when it is applied.
    case answersBeforeCommit

    /// A snapshot may cover entries that are not yet on this disk, and the log forgets them.
    case snapshotBeyondDurableLog

    /// A received snapshot does not replace the keyspace.
    case snapshotInstallKeepsOldState

    /// A sync's completion is taken for that of the batch behind it too.
    case completionCoversNextBatch

    /// After a restart the entry behind the snapshot counts as applied, and is not (etcd #13766).
    case entryBehindSnapshotIsSkipped

    /// A snapshot names the index before its state's: an entry is applied again (etcd #14685).
    case snapshotNamesEarlierIndex

    /// A leader proposes the end of leases once, and never again if that is lost.
    case expiryIsProposedOnce

    /// A command that a leader gave back, as it hands over, is proposed to the next one twice.
    case returnedCommandIsProposedTwice

    /// A new leader brings its group back to the members that it knows of, however old.
    case staleMembersAreWanted

    /// A snapshot says who belongs to the group now, not who did at its index.
    case snapshotHasLatestConfiguration

    /// A node takes part with a disk that was wiped or put back to an older copy.
    case diskNotRecognised

    /// Only the incarnation of a disk is compared, not how far it was: an older copy is taken for it.
    case olderCopyNotRecognised

    /// A node takes part before the others have said what they know of its disk.
    case speaksBeforeItIsKnown

    /// A quiescent group does not hear that its leader's node is gone.
    case sleepsThroughLossOfLeader

    /// A command that an earlier leader may have in its log is proposed to the next one, too.
    case slowCommandIsTakenForLost

    /// A new keyspace takes over what a dropped one of its name held.
    case namesakesKeysReturn

    /// The disk is not told of a keyspace that is no more.
    case droppedGroupStaysOnDisk

    /// After a start, what the disk has of a dropped keyspace is opened.
    case droppedGroupComesBack

    /// A keyspace that a snapshot of the control group tells of is not opened.
    case snapshotsKeyspacesAreMissed

    /// A node begins a new group with a voter that the cluster does not have.
    case strangerIsFounder

    /// A new group begins with the one that is to lead it first, and no other.
    case founderIsAlone

    /// Cold data is not read again.
    case scrubberSleeps

    /// What is found to have rotted is told, and stays as it is.
    case rotIsNotReplaced

    /// A leader serves a partition or a coordinator before it has applied what the last one answered.
    case newLeaderServesAtOnce

    /// Records are acknowledged when they are proposed.
    case recordsAreAnsweredBeforeCommit

    /// What a coordinator decided for one term is proposed in the next, too.
    case decisionsOutliveTheirTerm

    /// Batches have the epoch of whoever leads when they are applied.
    case batchesHaveTheLatestEpoch

    /// Partitions go by the time at which a node applies a command, not by the command's.
    case partitionsHaveTheirOwnTime

    /// A leader forgets what it is still to keep.
    case historyGoesTooEarly

    /// Who need not wait for the disks is answered when the leader alone has the records.
    case receiptsAreNotAwaited

    /// Records that are answered before they are committed get their offsets by what is applied.
    case forecastsForgetWhatIsUnderWay

    /// Who follows, or has just been elected, says that a partition ends where its own replica does.
    case replicasTellTheirOwnEnd

    /// What an older node does not know is proposed all the same.
    case olderNodesAreForgotten

    /// Who was removed is taken for gone, though a keyspace still has it.
    case formerNodesAreForgotten

    /// A new producer's second batch is taken though its first was not (KAFKA-15591).
    case secondBatchMayBeFirst

    /// One partition's records go into the answer of the one that is read next (Redpanda #3336).
    case answersChangePartitions

    /// Of the entries that are written to the journal once more the last is left out, and so replaced.
    case carriedEntriesLackTheLast

    /// The journal forgets entries whose records are in segments, though no snapshot knows of those.
    case flushIsMarkedAsSnapshot

    /// A start opens and deletes replicas by where they were to be as far as it has applied its log.
    case pastPlacesAreFollowed

    /// A replica is deleted as soon as the node reads that it has moved away, however long ago.
    case movedReplicaGoesAtOnce

    /// A replica that has come back votes and stands while it gets its log anew.
    case returnedReplicaHasVoice

    /// A follower gives a snapshot up whose next chunk only waits for the leader's throttle.
    case throttledLeaderIsGivenUp

    /// Each commit sets the leader's group time back by the commit latency, so leases end late.
    case commitsSetLeaseTimeBack

    /// A member is removed before its replicas have moved.
    case removalSkipsHandover

    /// A replica tells a damaged peer that it lacks the records that are only in its segments.
    case peersCopyOnlyFromMemory

    /// A repair keeps only the last batch of each copy.
    case repairDropsBatches

    /// All groups of a shard campaign at once.
    case electionsAreNotPaced

    /// A group that a client needs elects its leader no sooner than the others.
    case requestsWaitForTheirTurn

    /// A replica with a distant deadline, such as a lease's, is ticked until then.
    case deadlinesKeepReplicasAwake

    /// The node that is last under load gives up its leaderships.
    case loadCountsAsSlowness

    /// A leader neither waits for a lagging follower nor keeps its log for it.
    case followersAreLeftBehind

    public static let ofStreams: [GroupsMutant] = [
        .newLeaderServesAtOnce, .recordsAreAnsweredBeforeCommit, .decisionsOutliveTheirTerm,
        .batchesHaveTheLatestEpoch, .partitionsHaveTheirOwnTime, .receiptsAreNotAwaited,
        .forecastsForgetWhatIsUnderWay, .replicasTellTheirOwnEnd, .secondBatchMayBeFirst,
        .answersChangePartitions, .carriedEntriesLackTheLast, .flushIsMarkedAsSnapshot,
        .pastPlacesAreFollowed, .movedReplicaGoesAtOnce, .returnedReplicaHasVoice,
        .throttledLeaderIsGivenUp,
    ]
}

/// A machine with a mutant that answers a command when it is proposed.
public protocol AnswersEarly {
    func answerEarly(_ payload: ByteSlice, _ waiter: Waiter)
}

/// The mark that a mutant of the snapshot scheduler chooses; nil for the correct one.
func mutatedMark(for replica: Replica, _ mutant: GroupsMutant?) -> SnapshotMetadata? {
    var index = replica.raft.appliedIndex
    if mutant == .snapshotNamesEarlierIndex, index > replica.raft.snapshot.index.next {
        index = index.previous
    }
    guard mutant == .snapshotBeyondDurableLog || index <= replica.raft.durableIndex,
        let term = replica.raft.term(at: index)
    else { return nil }
    let configuration =
        mutant == .snapshotHasLatestConfiguration
        ? replica.raft.configuration : replica.raft.configuration(at: index)
    return SnapshotMetadata(index: index, term: term, configuration: configuration)
}
