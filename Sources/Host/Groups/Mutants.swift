#if MARTLET_MUTANTS
internal import Bytes
internal import Controller
internal import Keyspace
internal import Model
internal import RaftCore
internal import Streams

/// Bugs planted for the simulator to find; no other build contains them.
public enum GroupsMutant: Int, CaseIterable, Sendable {
    /// A leader takes a replayed forward for a new command.
    case replayedForwardIsProposedAgain

    /// A read is served as soon as its round is confirmed, applied or not.
    case readIgnoresAppliedIndex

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

    public static let ofStreams: [GroupsMutant] = [
        .newLeaderServesAtOnce, .recordsAreAnsweredBeforeCommit, .decisionsOutliveTheirTerm,
        .batchesHaveTheLatestEpoch, .partitionsHaveTheirOwnTime, .receiptsAreNotAwaited,
        .forecastsForgetWhatIsUnderWay, .replicasTellTheirOwnEnd, .secondBatchMayBeFirst,
        .answersChangePartitions, .carriedEntriesLackTheLast, .flushIsMarkedAsSnapshot,
        .pastPlacesAreFollowed, .movedReplicaGoesAtOnce, .returnedReplicaHasVoice,
        .throttledLeaderIsGivenUp,
    ]
}

extension Shard {
    func keepForNamesake(_ group: GroupID) {
        guard settings.mutant == .namesakesKeysReturn, let name = openedNames[group],
            let machine = keyspace(group)
        else { return }
        droppedKeyspaces[name] = machine.keyspace
    }

    func infectedSeed(of wanted: WantedGroup, _ voters: [ReplicaID]) -> GroupSeed? {
        openedNames[wanted.id] = wanted.name
        guard wanted.kind == .keyspace, wanted.founders.contains(node) else { return nil }
        var voters = voters
        if settings.mutant == .strangerIsFounder { voters.append(ReplicaID(77)) }
        if settings.mutant == .founderIsAlone { voters = [ReplicaID(wanted.founders[0].number)] }
        return GroupSeed(
            id: wanted.id,
            source: .keyspace(droppedKeyspaces[wanted.name] ?? Keyspace()),
            configuration: GroupConfiguration(voters: voters)
        )
    }

    /// Answers a batch with the offset that it would get now, whatever becomes of it.
    func answerEarly(_ machine: PartitionMachine, _ payload: ByteSlice, _ waiter: Waiter) {
        guard let header = try? CommandHeader(decoding: payload), header.kind == .append else {
            return
        }
        var copy = machine.partition
        let result = copy.append(
            CommandHeader.body(of: payload),
            epoch: copy.latestEpoch,
            at: header.time
        )
        complete(waiter, .streams(.partition(result.map { .appended($0) })))
    }

    /// Whose segments are read for a partition.
    func infected(readOf group: GroupID) -> GroupID {
        guard settings.mutant == .answersChangePartitions else { return group }
        defer { partitionReadLast = group }
        return partitionReadLast ?? group
    }

    /// Under which epoch and time a partition applies an entry.
    func infected(_ term: Term, _ time: GroupTime, in group: Group) -> (Term, GroupTime) {
        (
            settings.mutant == .batchesHaveTheLatestEpoch ? group.raft.term : term,
            settings.mutant == .partitionsHaveTheirOwnTime ? group.time.estimate(at: now) : time
        )
    }

    /// Answers a command by what it would do now, whatever becomes of it.
    func answerEarly(_ machine: KeyspaceMachine, _ payload: ByteSlice, _ waiter: Waiter) {
        let body = CommandHeader.body(of: payload)
        guard waiter != .none, let header = try? CommandHeader(decoding: payload),
            let command = try? KeyspaceMachine.command(header.kind, body)
        else { return }
        var copy = machine.keyspace
        let result = copy.apply(command, at: header.time, by: header.login)
        effects.completions.append(Completion(waiter: waiter, result: .applied(result)))
    }
}
#endif
