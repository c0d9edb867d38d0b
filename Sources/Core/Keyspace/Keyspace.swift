public import MartletModel

// Keyspace implements etcd's data model as a pure state machine.
//
// Commands are applied in Raft log order. They use only the log's time, and no randomness or hash
// order, so all replicas reach the same state.
//
// Each write increments the revision and orders its changes within it (etcd's main and sub). Ranges
// can read, and watches can start at, any revision since the last compaction.
//
// `OrderedTree` copies in O(1), so snapshots, hashes and long reads use a copy and never block
// writers.
//
// The semantics follow etcd 3.6; differences are noted where they occur.

/// An etcd-compatible store of versioned keys and leases; copying is O(1).
public struct Keyspace: Sendable {
    /// What etcd reports as compact revision of a store that was never compacted.
    public static let neverCompacted = Revision(-1)

    /// The revision of the last write; 1 if there was none.
    public internal(set) var revision = Revision.initial

    /// The oldest readable revision, or `neverCompacted`; at most `revision`.
    public internal(set) var compactRevision = Keyspace.neverCompacted

    /// The latest group time applied from the log; it never decreases.
    public internal(set) var time = GroupTime.zero

    public internal(set) var alarms = AlarmTable()

    /// The users, roles and permissions.
    public internal(set) var access = AccessTable()

    /// Nil unless an import has begun and was not aborted.
    public internal(set) var importState: KeyspaceImportState?

    /// The finished import that a running replacement has displaced from `importState`.
    public internal(set) var formerImportID: UInt64?

    /// Whether only a mirror may change keys.
    public internal(set) var isMirror = false

    /// Nil unless a mirror that keeps revisions has written the keyspace.
    public internal(set) var revisionMirror: RevisionMirror?

    /// When the revisions were written; an import starts a new one.
    public internal(set) var timeline = RevisionTimeline()

    var history = KeyHistory()
    var leaseTable = LeaseTable()

    /// The first change that this replica has not swept.
    var sweepPosition = ChangePosition()

    public init() {}

    public var keyCount: Int { history.liveCount }

    /// The number of indexed keys, including unswept tombstones, which bounds a scan.
    public var keysHeld: Int { history.newest.count }

    /// The size that the quota counts: all versions, in memory or not, but no unfinished replacement.
    public var byteCount: Int {
        if isImporting { return importedByteCount }
        return history.byteCount + leaseTable.byteCount
    }

    /// Applies a committed command with its entry's time and login.
    ///
    /// A failure changes only the time, except that an invalid import chunk discards its import.
    /// All checks except size limits are repeated, because the proposing node may have checked
    /// less. With `prefixes`, it may change only leases whose keys all have one of them. Without
    /// `returnsValues`, the response has no ranges or previous values.
    ///
    /// The command must need no evicted value, which `isQuick` establishes.
    public mutating func apply(
        _ command: consuming KeyspaceCommand,
        at time: GroupTime,
        by login: Login = .none,
        within prefixes: [ByteSlice]? = nil,
        returnsValues: Bool = true
    ) -> Result<KeyspaceResponse, KeyspaceError> {
        self.time = max(self.time, time)
        if isCompacting { sweep(limit: KeyspaceLimits.changesSweptByCommandMin) }
        let versionCount = history.log.count
        defer { sweep(afterAdding: history.log.count - versionCount) }
        do throws(KeyspaceError) {
            if access.isEnabled { try authorize(command, by: login) }
            if let prefixes { try authorizeLeases(of: command, within: prefixes) }
            if !alarms.isEmpty { try refuseAlarmed(command) }
            if isImporting { try rejectDuringImport(command) }
            if isMirror { try rejectInMirror(command) }
            return .success(try execute(command, by: login, returnsValues: returnsValues))
        } catch {
            precondition(error != .value(.evicted), "a command needs an evicted value")
            return .failure(error)
        }
    }

    /// Applies any command to a copy, reading evicted values from this keyspace's source.
    ///
    /// A failed read has no outcome, so it cannot decide a comparison. The new state has no source.
    public func applying(
        _ command: KeyspaceCommand,
        at time: GroupTime,
        by login: Login = .none,
        within prefixes: [ByteSlice]? = nil,
        returnsValues: Bool = true
    ) throws(ValueError) -> (keyspace: Keyspace, result: Result<KeyspaceResponse, KeyspaceError>) {
        var copy = self
        let result = copy.apply(
            command,
            at: time,
            by: login,
            within: prefixes,
            returnsValues: returnsValues
        )
        if case .failure(.value(let error)) = result { throw error }
        return (copy.reading(from: nil), result)
    }

    private mutating func execute(
        _ command: consuming KeyspaceCommand,
        by login: Login,
        returnsValues: Bool
    ) throws(KeyspaceError) -> KeyspaceResponse {
        switch consume command {
        case .put(let request): .put(try put(request, returnsValues: returnsValues))
        case .deleteRange(let request):
            .deleteRange(try deleteRange(request, returnsValues: returnsValues))
        case .txn(let request): .txn(try transact(request, returnsValues: returnsValues))
        case .mirrorTxn(let request):
            .txn(try transactAsMirror(request, returnsValues: returnsValues))
        case .compact(let request), .expireHistory(let request):
            .compaction(try compact(request))
        case .leaseGrant(let request): .leaseGrant(try grantLease(request))
        case .leaseRevoke(let request): .leaseRevoke(try revokeLease(request))
        case .leaseKeepAlive(let request): .leaseKeepAlive(keepLeaseAlive(request))
        case .expireLeases(let leases): expireLeases(leases)
        case .advanceTime: .none
        case .useValueFiles(let layout): useValueFiles(layout)
        case .writeRows(let request): .txn(try write(request))
        case .revert(let command): .reverted(try revert(command, by: login))
        case .alarm(let request): .alarm(try alarm(request))
        case .changeAccess(let change): .accessChanged(try changeAccess(change))
        case .importKeyspace(let request): .imported(try applyImport(request, from: .client))
        case .restoreKeyspace(let request): .imported(try applyImport(request, from: .restore))
        case .mirrorImport(let request): .imported(try applyMirrorImport(request))
        case .replaceKeyspace(let request): .imported(try applyReplacement(request))
        }
    }

    var header: ResponseHeader { ResponseHeader(revision: revision.number) }
}
