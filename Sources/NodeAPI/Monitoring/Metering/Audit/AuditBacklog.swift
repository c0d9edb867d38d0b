internal import DequeModule
internal import MartletController
internal import MartletModel
internal import MartletNodeRuntime

/// The audit records of one node that have not been submitted yet.
///
/// Successful changes have room of their own and are submitted first, so no flood of other events can
/// crowd them out. Denials and failures are also limited per minute, so that it cannot fill the disks.
struct AuditBacklog {
    private typealias Entry = (arrival: UInt64, caller: Identity, record: AuditRecord)

    /// The changes that a caller may add to a full backlog, until that has twice its usual limit.
    private static let changesGuaranteed = 100

    /// The metadata has far less room than memory: these bytes of it count as one waiting change.
    private static let parkedBytesPerChange: Int = 16

    /// Anonymous callers count separately from the users of the default tenant.
    private struct Allowance: Hashable {
        let tenant: TenantID?
        let outcome: AuditEvent.Outcome
    }

    private let node: String
    private let queue: AuditQueue
    private var changeCounts: [Identity: Int] = [:]
    private var changes: Deque<Entry> = []
    private var rejections: Deque<Entry> = []
    private var parkedWeights: [(caller: Identity, weight: Int)] = []
    private var lastArrival: UInt64 = 0
    private var used: (minute: Int64, counts: [Allowance: Int]) = (0, [:])
    private var unreported = (events: 0, changes: 0)
    private var lastReport: Instant?

    /// The events that were dropped since the node started.
    private(set) var droppedCount: UInt64 = 0

    /// Waiting changes count against their callers in `queue`.
    init(node: String, queue: AuditQueue) {
        self.node = node
        self.queue = queue
    }

    /// The waiting records, including a report of dropped events.
    var count: Int { changes.count + rejections.count + min(1, unreported.events) }

    var changeCount: Int { changes.count }

    /// Returns false if the event was dropped.
    @discardableResult
    mutating func add(_ event: AuditEvent, tenant: String) -> Bool {
        let isChange = event.outcome == .succeeded
        guard isChange ? admitChange(of: event.identity) : admitRejection(event) else {
            noteDropped(events: 1, changes: isChange ? 1 : 0)
            return false
        }
        lastArrival += 1
        let entry = (lastArrival, event.identity, AuditRecord(event, tenant: tenant, node: node))
        if isChange { changes.append(entry) } else { rejections.append(entry) }
        return true
    }

    /// Counts dropped events; `changes` of them were successful changes.
    mutating func noteDropped(events: Int, changes: Int) {
        unreported.events += events
        unreported.changes += changes
        droppedCount += UInt64(events)
    }

    /// Removes up to `limit` records, in order of arrival; `isFinal` does not delay a report of drops.
    mutating func take(limit: Int, at now: Instant, wallTime: Int64, isFinal: Bool) -> [AuditRecord]
    {
        var reports: [AuditRecord] = []
        let isReportDue =
            isFinal || lastReport.map { now >= $0 + MeteringLimits.dropReportNanoseconds } ?? true
        if unreported.events > 0, isReportDue {
            var report = AuditRecord(
                time: wallTime,
                node: node,
                outcome: AuditRecord.droppedOutcome
            )
            (report.droppedEvents, report.droppedChanges) = (unreported.events, unreported.changes)
            reports = [report]
            (unreported, lastReport) = ((0, 0), now)
        }
        var entries: [Entry] = []
        while entries.count + reports.count < limit,
            let entry = takeChange() ?? rejections.popFirst()
        {
            entries.append(entry)
        }
        return entries.sorted { $0.arrival < $1.arrival }.map(\.record) + reports
    }

    /// Removes up to `limit` successful changes, which count by their size until ``releaseParked()``.
    mutating func takeChangesToPark(limit: Int) -> [AuditRecord] {
        var records: [AuditRecord] = []
        while records.count < limit, let entry = takeChange() {
            let weight: Int = RecordJSON.encode(entry.record).count / Self.parkedBytesPerChange
            queue.hold(weight, for: entry.caller)
            parkedWeights.append((entry.caller, weight))
            records.append(entry.record)
        }
        return records
    }

    mutating func releaseParked() {
        while let (caller, weight) = parkedWeights.popLast() { queue.hold(-weight, for: caller) }
    }

    private mutating func admitChange(of caller: Identity) -> Bool {
        let held = changeCounts[caller, default: 0]
        let limit = MeteringLimits.auditChangesMax * (held < Self.changesGuaranteed ? 2 : 1)
        guard changes.count < limit else { return false }
        changeCounts[caller] = held + 1
        queue.hold(1, for: caller)
        return true
    }

    private mutating func takeChange() -> Entry? {
        guard let entry = changes.popFirst() else { return nil }
        let held = changeCounts[entry.caller, default: 0]
        changeCounts[entry.caller] = held > 1 ? held - 1 : nil
        queue.hold(-1, for: entry.caller)
        return entry
    }

    private mutating func admitRejection(_ event: AuditEvent) -> Bool {
        let minute = UsageRecord.minute(of: event.time)
        if minute != used.minute { used = (minute, [:]) }
        let tenant = event.identity.isAnonymous ? nil : event.identity.tenant
        let allowance = Allowance(tenant: tenant, outcome: event.outcome)
        guard rejections.count < MeteringLimits.auditRejectionsMax,
            used.counts[allowance, default: 0] < MeteringLimits.auditRejectionsPerMinute
        else { return false }
        used.counts[allowance, default: 0] += 1
        return true
    }
}
