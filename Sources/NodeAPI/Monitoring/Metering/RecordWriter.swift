internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

/// Turns a node's audit events and usage into records, and keeps them until their logs have them.
///
/// It runs on the home shard. Until the logs are enabled, it discards what it takes.
final class RecordWriter {
    typealias Delivery = (leader: NodeID, message: MeteringMessage)

    /// How long the audit log may accept nothing before it counts as unavailable; it spans an election.
    private static let stallNanoseconds: UInt64 = 10_000_000_000

    /// How long it may accept nothing before changes are parked; clients often allow 5 s.
    private static let replyWaitNanoseconds: UInt64 = 3_000_000_000

    /// The same for a node that is stopping, which has a second left.
    private static let flushWaitNanoseconds: UInt64 = 300_000_000

    /// How long replies then wait for the control group.
    private static let parkingNanoseconds: UInt64 = 1_000_000_000

    private let context: FrontContext
    private let nodeLog: Log
    private let shared: MeteringNodeState
    private let node: String
    private let usageInterval: UInt64
    private var names = TenantNames()
    private var audit: AuditBacklog
    private var usage = UsageBuffer()
    private var sampler = StorageSampler()
    private var outboxes: [SystemLog: Outbox]
    private var droppedChangeCount = 0
    private var held = HeldReplies()
    private var parked: ParkedChanges

    /// Whether the outbox has what earlier boots have parked.
    private var hasResumed = false

    /// When replies stop waiting for changes to be parked; nil while none has to be.
    private var parkingDeadline: Instant?

    /// When the audit log was last ready for records, or not needed.
    private var lastProgress: Instant
    private var next = (creation: Instant.zero, sample: Instant.zero, usage: Instant.zero)

    /// Set for a shutdown, during which nothing waits for its interval.
    var isFlushing = false

    init(
        context: FrontContext,
        shared: MeteringNodeState,
        node: String,
        usageInterval: UInt64,
        log: Log
    ) {
        self.context = context
        nodeLog = log
        lastProgress = context.clock.now
        self.shared = shared
        self.node = node
        self.usageInterval = usageInterval
        audit = AuditBacklog(node: node, queue: context.audit)
        parked = ParkedChanges(of: context.shard.node)
        let outbox = Outbox(boot: context.shard.boots)
        outboxes = [.audit: outbox, .usage: outbox]
    }

    var droppedEventCount: UInt64 { audit.droppedCount }

    /// The audit events that wait for a log that is unavailable.
    var stalledEventCount: Int {
        guard let image = context.shard.metadata, SystemLog.isEnabled(in: image),
            context.clock.now >= lastProgress + Self.stallNanoseconds
        else { return 0 }
        return pendingCount(of: .audit)
    }

    /// The records that the log does not have yet, as far as this node knows.
    func pendingCount(of log: SystemLog) -> Int {
        let waiting = log == .audit ? audit.count + context.audit.count : usage.count
        return waiting + (outboxes[log]?.recordCount ?? 0)
    }

    func acknowledge(_ id: SubmissionID, in log: SystemLog) {
        if log == .audit, outboxes[log]?.pending?.id == id {
            held.noteWritten(parked.removeFirst())
            lastProgress = context.clock.now
            if parked.text.isEmpty { audit.releaseParked() }
        }
        outboxes[log]?.acknowledge(id)
    }

    /// Keeps a reply for ``takeReplies(at:)`` until the changes that were recorded so far are safe.
    func hold(_ reply: @escaping () -> Void) {
        if let image = context.shard.metadata, SystemLog.isEnabled(in: image) {
            names.update(image.tenancy)
            collectEvents()
        }
        held.hold(reply)
    }

    /// Returns the replies whose changes are in the audit log or parked, or else in the node's own log.
    ///
    /// The last happens if neither is possible, so that an outage cannot block its own repair.
    func takeReplies(at now: Instant) -> [() -> Void] {
        if isFlushing || parkingDeadline.map({ now >= $0 }) == true || !isServed {
            for record in held.abandon() { report(record) }
        }
        return held.takeReplies()
    }

    /// Whether the audit log exists and takes this node's records, which ends with its removal.
    private var isServed: Bool {
        guard let image = context.shard.metadata, SystemLog.isEnabled(in: image) else {
            return false
        }
        return !image.isFounded || image.member(context.shard.node) != nil
    }

    private func report(_ record: AuditRecord) {
        let event = LogRecord.Field.text("event", RecordJSON.encode(record).text)
        nodeLog.tell(LogRecord(.warn, "a change is not in the audit log yet", [event]))
    }

    /// Takes what the node has collected, and returns the submissions to send now.
    func poll(at now: Instant) -> [Delivery] {
        guard let image = context.shard.metadata else { return [] }
        let services = shared.services?.take(of: image.tenancy, at: now, isFinal: isFlushing) ?? []
        guard SystemLog.isEnabled(in: image) else {
            _ = (context.audit.take(), shared.takeSamples())
            droppedChangeCount = context.audit.droppedChangeCount
            lastProgress = now
            context.audit.setDraining(false)
            shared.setWriting(false)
            return []
        }
        names.update(image.tenancy)
        context.audit.setDraining(now < lastProgress + Self.stallNanoseconds)
        context.audit.setDivided(image.tenancy.dividesBudgets)
        collectEvents()
        collectUsage()
        for (tenant, traffic) in services {
            add(traffic, of: tenant, in: UsageRecord.minute(of: context.wallClock.milliseconds))
        }
        if context.shard.servingTerm(.control) != nil { maintain(image, at: now) }
        park(image, at: now)
        defer { shared.setWriting(SystemLog.allCases.contains { pendingCount(of: $0) > 0 }) }
        return SystemLog.allCases.compactMap { log in
            guard let group = log.group(in: image),
                let leader = context.shard.seekLeader(of: group)?.node
            else { return nil }
            if outboxes[log]?.pending == nil { fill(log, at: now) }
            return outboxes[log]?.submissionDue(for: leader, at: now).map {
                (leader, .submit(log, $0))
            }
        }
    }

    /// Keeps the changes that a stalled audit log lacks in the cluster's metadata.
    private func park(_ image: MetadataImage, at now: Instant) {
        resume(image)
        let wait = isFlushing ? Self.flushWaitNanoseconds : Self.replyWaitNanoseconds
        let isStalled = now >= lastProgress + wait
        let mayPark =
            hasResumed && SystemLog.audit.group(in: image) != nil
            && context.shard.controlPlane.cluster.commonLevel >= .safeDefaults
        if isStalled, parked.isStored(in: image) || parked.text.isEmpty {
            held.noteParked(allBut: audit.changeCount)
            // The next changes get their own time, unless they cannot be parked.
            if mayPark, parked.text.utf8.count < ParkedChanges.bytesMax { parkingDeadline = nil }
        }
        while mayPark, isStalled, audit.changeCount > 0, !parked.isInFlight(in: image),
            parked.text.utf8.count < ParkedChanges.bytesMax
        {
            submit(audit.takeChangesToPark(limit: MeteringLimits.recordsPerSubmission))
        }
        if mayPark, let change = parked.changeDue(in: image, isStalled: isStalled, at: now) {
            context.shard.propose(.clusterConfigured(change))
            context.host.requestTurn()
        }
        let isExposed = audit.changeCount > 0 || !parked.text.isEmpty && !parked.isStored(in: image)
        let deadline: Instant = parkingDeadline ?? now + (mayPark ? Self.parkingNanoseconds : 0)
        parkingDeadline = isStalled && isExposed ? deadline : nil
        context.audit.setClosed(mayPark && isStalled && isExposed && now >= deadline)
    }

    /// Takes over what earlier boots have parked and, on the control group's leader, removed nodes.
    private func resume(_ image: MetadataImage) {
        let shard = context.shard
        if !hasResumed, context.pipeline.isReady, let status = shard.status(.control),
            status.appliedIndex >= status.lastIndex
        {
            hasResumed = true
            let earlier: [Submission] = parked.stored(in: image)
            outboxes[.audit]?.resume(earlier)
            for submission in earlier { parked.add(submission, isHeld: false) }
        }
        guard hasResumed, shard.servingTerm(.control) != nil else { return }
        for orphan in parked.adopt(from: image) {
            guard let id = outboxes[.audit]?.fill(with: orphan.records) else { continue }
            parked.add(Submission(id: id, records: orphan.records), isHeld: false)
        }
    }

    private func submit(_ records: [AuditRecord]) {
        let encoded: [ByteSlice] = records.map { RecordJSON.encode($0) }
        guard let id = outboxes[.audit]?.fill(with: encoded) else { return }
        let succeeded = AuditEvent.Outcome.succeeded.rawValue
        let changes: [ByteSlice] = zip(records, encoded).filter { $0.0.outcome == succeeded }.map(
            \.1
        )
        parked.add(Submission(id: id, records: changes), isHeld: true)
    }

    private func collectEvents() {
        // Another shard that is shutting down must find the events either in the queue or here.
        if context.audit.count > 0 { shared.setWriting(true) }
        let droppedChanges = context.audit.droppedChangeCount - droppedChangeCount
        droppedChangeCount += droppedChanges
        let (events, droppedCount) = context.audit.take()
        audit.noteDropped(events: droppedCount, changes: droppedChanges)
        for event in events {
            let tenant = names[event.identity.tenant]
            let isQueued = audit.add(event, tenant: tenant)
            guard event.outcome == .succeeded else { continue }
            let record = AuditRecord(event, tenant: tenant, node: node)
            if isQueued { held.add(record) } else { report(record) }
        }
    }

    private func collectUsage() {
        for (minute, tenant, used) in shared.takeSamples() {
            let traffic = UsageRecord.Traffic(
                requests: used.requests,
                bytesIn: used.writtenBytes,
                bytesOut: used.readBytes,
                throttledRequests: used.throttledRequests
            )
            add(traffic, of: tenant, in: minute)
        }
    }

    private func add(_ traffic: UsageRecord.Traffic, of tenant: TenantID, in minute: Int64) {
        usage.add(
            UsageRecord(
                minute: minute,
                tenant: names[tenant],
                tenantID: tenant.number,
                node: node,
                traffic: traffic
            )
        )
    }

    /// The duties of the control group's leader: creating the topics and sampling storage.
    private func maintain(_ image: MetadataImage, at now: Instant) {
        // Without placement rules, a topic would keep a single replica.
        if now >= next.creation, image.isPlacementEnabled {
            next.creation = now + MeteringLimits.creationRetryNanoseconds
            for log in SystemLog.allCases where log.group(in: image) == nil {
                context.shard.propose(.topicCreated(log.creation))
            }
        }
        guard now >= next.sample, !isFlushing else { return }
        next.sample = now + min(usageInterval, MeteringLimits.storageSampleNanosecondsMax)
        let minute = UsageRecord.minute(of: context.wallClock.milliseconds)
        for record in sampler.sample(image, context.quotas, in: minute, node: node) {
            usage.add(record)
        }
    }

    private func fill(_ log: SystemLog, at now: Instant) {
        let limit = MeteringLimits.recordsPerSubmission
        switch log {
        case .audit:
            guard hasResumed else { return }
            lastProgress = now
            guard audit.count > 0 else { return }
            let wallTime = context.wallClock.milliseconds
            submit(audit.take(limit: limit, at: now, wallTime: wallTime, isFinal: isFlushing))
        case .usage:
            guard usage.count > 0, isFlushing || now >= next.usage else { return }
            let records = usage.take(limit: limit)
            if usage.count == 0 { next.usage = now + min(usageInterval, .max - now.number) }
            outboxes[log]?.fill(with: records.map { RecordJSON.encode($0) })
        }
    }
}
