internal import MartletKeyspace
internal import MartletModel
internal import MartletStorage

/// Decides when this node proposes the `NOSPACE` alarm for a keyspace.
///
/// Each node measures for itself, but writes are rejected only once the alarm is applied, at the same index on
/// every node. As in etcd, only a client disarms the alarm, and only a further write raises it again.
struct QuotaWatch {
    /// Whether a write has left the keyspace too large, and the alarm is not raised yet.
    private(set) var isExceeded = false
    private var retryAt = Tick.zero

    mutating func noteExcess(after kind: CommandKind, alarms: AlarmTable) {
        guard !alarms.isShortOfSpace else { return }
        if kind == .put || kind == .txn || kind == .largeTxn || kind == .mirrorTxn
            || kind == .leaseGrant || kind == .revert
        {
            isExceeded = true
        }
    }

    /// Whether to propose the alarm now; called once per tick.
    mutating func isAlarmDue(_ alarms: AlarmTable, at now: Tick, retryTicks: Int) -> Bool {
        guard isExceeded else { return false }
        guard !alarms.isShortOfSpace else {
            self = QuotaWatch()
            return false
        }
        guard now >= retryAt else { return false }
        retryAt = now + retryTicks
        return true
    }
}
