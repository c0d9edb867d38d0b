/// A deliberate bug in the Kafka front, which the simulator must find.
public enum KafkaMutant: CaseIterable, Sendable {
    /// A transactional batch is appended without adding its partition to the transaction.
    case transactionalBatchIsNotVerified

    /// A replica that may be behind reports its own end of the log.
    case fetchSkipsConfirmation

    /// Records that are read from disk come without their aborted transactions.
    case diskReadOmitsAbortedTransactions

    /// The results of a request that was split by shard are joined in shard order.
    case resultsAreJoinedInShardOrder

    /// A listener that requires SASL serves clients that have not logged in.
    case loginIsNotRequired

    /// An upload that the store dropped is committed, and its local records are deleted.
    case uploadIsNotVerified

    /// A share group's acknowledgement is confirmed before the log has applied it.
    case acknowledgementIsConfirmedEarly

    /// A dead letter is archived although its copy could not be written.
    case failedDeadLetterIsArchived
}
