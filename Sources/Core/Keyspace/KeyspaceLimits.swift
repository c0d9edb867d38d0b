enum KeyspaceLimits {
    /// Slots of a tree node, for which `TreeNode.liveMask` has bits; with their array's header they
    /// fill an allocation of 2 KiB.
    static let treeSlotsMax = 63

    /// A search compares the first slot of each row, and then the slots of one.
    static let treeSlotsPerRow = 8

    /// The size below which a node is rebalanced; well under half, to avoid repeated splits and
    /// merges.
    static let treeSlotsMin = 16

    /// The combined size up to which siblings merge, leaving room for insertions.
    static let treeSlotsAfterJoinMax = 48

    /// The default of `--max-txn-ops`, as in etcd: operations in one list, nested lists included.
    static let operationsDefault = 128

    /// The least limit on the operations of a whole transaction.
    ///
    /// etcd has no such limit; its depth-dependent one lets a request of 1.5 MiB nest so deeply
    /// that the check for duplicate keys takes seconds.
    static let operationsTotalMin = 16_384

    /// The minimum TTL, as in etcd with its default election timeout; a lease must outlast an
    /// election.
    static let leaseTTLSecondsMin: Int64 = 2

    /// The longest lease in seconds: etcd's, so that milliseconds never overflow.
    static let leaseTTLSecondsMax: Int64 = 9_000_000_000

    /// The maximum active alarms; needed because clients can name arbitrary member IDs.
    static let alarmsMax = 1_024

    /// What a put costs beside its key and value: etcd's estimate, for its quota.
    static let putCostBytes = 256

    /// What a lease costs: etcd's estimate.
    static let leaseCostBytes = 64

    /// The highest revision or version in a snapshot, which leaves 2^61 increments before overflow.
    static let snapshotNumberMax: Int64 = 3 << 61

    /// The maximum changes per revision, set by `PackedPosition`.
    static let changesPerRevisionMax: Int64 = 1 << 32

    /// The changes that the compaction command itself sweeps, about a millisecond of work.
    static let changesSweptByCompactionMax = 1_000

    /// The changes that each later command sweeps; more than a typical command writes.
    static let changesSweptByCommandMin = 32

    /// The changes that a larger command sweeps for each version that it adds.
    static let changesSweptPerVersion = 4

    /// The evicted values that a sort keeps in memory.
    static let sortedValueBytesMax = 32 << 20

    /// What a version costs beside its key and value, for `Keyspace.byteCount`.
    ///
    /// The object, its slots in two trees and the arrays' heads, as measured.
    static let versionOverheadBytes = 240

    /// What a lease costs without its keys.
    static let leaseOverheadBytes = 200

    /// The maximum writes that share a request's buffer.
    ///
    /// Larger transactions copy their bytes, so that one surviving key cannot retain the whole
    /// request.
    static let writesSharingBytesMax = 4

    /// The maximum capacity reserved for a range result, since the read may stop early.
    static let versionsReservedMax = 8_192

    /// The keys that a page of history visits, about a millisecond of work.
    static let historyStepsMax = 8_192

    /// The further steps that a key costs if its earlier versions are read.
    static let historyStepsPerItem = 15

    /// The keys and values after which a page of history ends.
    static let historyPageBytes = 512 << 10

    /// The keys that a revert's response names for each of its actions.
    static let sampledKeysMax = 20

    /// The writes within this time share a span of the timeline.
    static let timeSpanMilliseconds: Int64 = 100

    /// A time is rounded down by at most a second, or a hundredth of its age if that is more.
    static let timePrecisionMilliseconds: Int64 = 1_000
    static let agePerTimePrecision: Int64 = 100

    /// The spans of a timeline, 96 KiB; at that precision they cover decades of constant writes.
    static let timeSpansMax = 4_096

    /// Bytes of encoded versions that are gathered before they are hashed.
    static let hashedAtOnceBytes = 64 << 10
}
