/// A deliberate bug in tenancy, encryption, backups, a start or a feature, which the simulator must find.
///
/// These bugs are in values that carry no settings, so the run's mutant is a task-local value in a
/// module that they all import.
public enum IsolationMutant: CaseIterable, Comparable, Sendable {
    /// A suspended tenant is still served.
    case suspensionIsIgnored

    /// A revoked token still works.
    case revocationIsIgnored

    /// The tokens and connections of a deleted user still work.
    case deletedUserStaysLoggedIn

    /// A deny rule does not override an allow rule.
    case denyRulesAreIgnored

    /// A rule for an address range applies to every client.
    case hostRangesAreIgnored

    /// A watch continues after its caller has lost access.
    case watchesAreNotReviewed

    /// A Kafka connection keeps the permissions that it had at its login.
    case connectionKeepsPermissions

    /// The default tenant reaches another tenant's topic by its stored name.
    case foreignTopicIsFound

    /// Segments bypass the encryption.
    case segmentsAreNotEncrypted

    /// The journal's records are authenticated, but stored in the clear.
    case journalIsNotEncrypted

    /// The salt and the nonce are derived from a record's place.
    case noncesRepeat

    /// Records from before a key rotation cannot be read.
    case retiredKeysAreForgotten

    /// The encrypting disk does not pass syncs on, so a power loss tears what was durable.
    case encryptedFilesAreNotSynced

    /// A founder whose volume is not mounted founds a second cluster.
    case markerIsIgnored

    /// A member that has lost its data joins again under its old ID.
    case startedMemberJoinsAgain

    /// `node.json` is replaced by a file that was not synced.
    case identityIsNotSynced

    /// The replacement of `node.json` is not made durable, so a boot number is used twice.
    case identityRenameIsNotSynced

    /// A forced recovery is recorded as finished before the journals are rewritten.
    case forcedRecoveryFinishesEarly

    /// A backup uses the marks of leaders that have written since, because their hold had ended.
    case brokenHoldIsTrusted

    /// A backup copies a group's current state instead of that at its mark.
    case stateIsReadAfterTheCut

    /// A backup drops the records of a commit whose markers come after its cut.
    case decidedCommitsAreDropped

    /// A backup drops the group offsets of such a commit.
    case decidedOffsetsAreDropped

    /// A backup aborts the prepared rows of a Redis transaction that its primary has committed.
    case committedRowsAreDropped

    /// A restore to a time ends each partition by when its records were appended.
    case restoreToTimeIgnoresCommits

    /// A backup includes the transactions that were open at its cut.
    case openTransactionsAreBackedUp

    /// An incremental backup skips the transactions that were open at its parent's cut.
    case incrementSkipsOpenTransactions

    /// A deletion frees the chunks that later backups share.
    case sharedChunksAreCollected

    /// The schedule also deletes manual backups.
    case manualBackupsExpire

    /// A restore leaves a gap instead of a partition's last chunk.
    case restoreSkipsLastChunk

    /// A restored keyspace issues revisions again.
    case restoreKeepsRevisions

    /// A new owner serves a partition at once.
    case takeoverDoesNotWait

    /// A lease lasts longer than a new owner waits.
    case leaseOutlastsTakeover

    /// A node announces a release while it is still flushing.
    case releaseIgnoresHandovers

    /// A new owner does not wait for the nodes that have left.
    case departedNodesAreNotAwaited

    /// A partition that returns to a node still has its old keys.
    case lostPartitionsKeepKeys

    /// A node releases its partitions without flushing their write-back keys.
    case handoverDoesNotFlush

    /// A command on a write-back key sees the keyspace's value instead of the unflushed one.
    case roundsIgnoreUnflushedWrites

    /// An etcd client's write leaves the cached value in place.
    case watchDoesNotInvalidate

    /// A command that writes several write-back keys is answered before its commit.
    case multiKeyWritesAreDelayed

    /// A registry change commits although another node's came first.
    case registryChangesAreNotCompared

    /// The ID of a permanently deleted schema is given to the next one.
    case deletedSchemaIDsAreReused

    /// A service's read trusts the local replica without asking the leader.
    case viewReadsAreSerializable

    /// A round's rows apply although the partition has left the revision that they were computed from.
    case rowsIgnoreBaseRevision

    /// A round without writes is answered without a linearizable read.
    case readRoundIsNotConfirmed

    /// A round whose proposal has timed out is reported as not executed.
    case timedOutRoundIsRejected

    /// The primary aborts a transaction that it has committed.
    case abortOverridesCommit

    /// The primary drops its record before the other partitions have committed.
    case primaryForgetsAtCommit

    /// The other partitions prepare without waiting for the primary.
    case othersPrepareWithPrimary

    /// A transaction's locks last only for the round that prepared it.
    case storedLocksAreForgotten

    /// No leader settles the transaction of a coordinator that has failed.
    case staleTransactionsStay

    /// A read of several partitions is answered although a key has changed meanwhile.
    case spanningReadIsNotValidated

    /// A change of a collection's elements or of an expiry keeps the key's version.
    case versionIgnoresMetadata

    /// A read that finds a key expired does not commit its deletion.
    case expiredKeyIsOnlyHidden

    /// A listing does not wait for the transactions that are prepared.
    case listingIgnoresTransactions

    /// The rows of a deleted collection are never swept.
    case deletedCollectionsStay

    /// A forwarded batch that is sent again runs again.
    case receiptIsIgnored

    /// A sealed source still serves the layout that the move is about to replace.
    case sealLetsWritesThrough

    /// A move's source does not record what changes during the copy.
    case moveLogIsSkipped

    @TaskLocal public static var planted: IsolationMutant?
}
