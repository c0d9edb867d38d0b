/// The reason why a request was rejected; etcd clients match errors by message.
public enum KeyspaceError: Error, Sendable, Equatable {
    /// A request without a key.
    case keyNotProvided

    /// `ignore_value` or `ignore_lease` names a missing key, or a transaction operation is empty.
    case keyNotFound

    /// The request sets both a value and `ignore_value`.
    case valueProvided

    /// The request sets both a lease and `ignore_lease`.
    case leaseProvided

    /// More operations than a transaction may have.
    case tooManyOperations

    /// A transaction that writes a key twice.
    case duplicateKey

    /// The revision is gone; read again at the keyspace's `compactRevision` or later.
    case compacted

    /// The requested revision is above the current one.
    case futureRevision

    case leaseNotFound
    case leaseExists
    case leaseTTLTooLarge

    /// A sort order or target that etcd does not know.
    case invalidSortOption

    /// A member has raised the alarm that its space is used up: delete, compact, then disarm.
    case noSpace

    /// A member has raised the alarm that its data differs from the others'.
    case corrupt

    /// The keyspace is the target of a mirror, and has not been promoted.
    case readOnly

    /// `KeyspaceLimits.alarmsMax` alarms are active; disarm some.
    case tooManyAlarms

    /// Permission was denied, or a change to users or roles is invalid.
    case access(AccessRefusal)

    /// The request exceeds the size limit; only fronts raise this.
    case requestTooLarge

    /// Snapshot content is invalid or out of order.
    case malformedSnapshot

    /// An import is in progress, or one of its steps is rejected.
    case importing(ImportError)

    /// This replica cannot supply a value that the request needs.
    case value(ValueError)

    /// Unlike all other cases, the write was applied, at this revision; only its response failed.
    case responseLost(revision: Int64, ValueError)
}
