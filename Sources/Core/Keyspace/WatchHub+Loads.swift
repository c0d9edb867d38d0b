internal import DequeModule
public import MartletModel

/// Has evicted values read off the shard.
///
/// Live watches wait together, by keeping `position` behind the keyspace, so they stay synced with each
/// other. A watch whose value cannot be read lags alone and retries, and is cancelled in the end.
extension WatchHub {
    /// Whether a load is in flight, or a watch waits for `retryFailedLoads`.
    public var awaitsValues: Bool { !loads.isIdle }

    /// Call it until it returns nil after `collect` and `prepareCompaction`, before the keyspace changes.
    ///
    /// The outcome of every load must be passed to `finish`.
    public mutating func takeLoad() -> WatchLoad? { loads.take() }

    /// Keeps the values for the next `collect`, unless the hub was reset since the load was taken.
    public mutating func finish(_ values: LoadedValues) { loads.finish(values) }

    /// Leaves the values of a stream's large deliveries to the caller, which reads them as it sends them.
    ///
    /// The call is ignored before the stream's first watch.
    public mutating func allowOmittedValues(on stream: WatchStreamID) {
        if let number = streamNumbers[stream] {
            streams.elements[number]?.allowsOmittedValues = true
        }
    }

    /// Lets the watches whose reads failed try again; call it about once a second.
    public mutating func retryFailedLoads() {
        queue += loads.failed
        loads.failed = []
    }

    /// Returns whether a compaction may be applied now; call it after `collect`.
    ///
    /// If not, repeat both when a load has finished. With `retains`, the newest changes are added to `retained`.
    public mutating func prepareCompaction(
        at revision: Revision,
        retains: Bool,
        in keyspace: Keyspace
    ) -> Bool {
        guard position >= min(revision, keyspace.revision) else { return false }
        let values = loads.retention.takeValues()
        guard loads.retention.isIdle else { return false }
        guard retains else { return true }
        var extended = retained
        extended.extend(through: revision, of: keyspace)
        if let values {
            extended.fill(from: values)
        } else if !extended.events.allSatisfy(\.isResident) {
            loads.retention = .requested(extended.events)
            return false
        }
        retained = extended
        return true
    }

    /// Whether a lagging watch is loading its last events; under steady writes it could not catch up otherwise.
    var isPositionHeld: Bool { loads.deliveries.contains { $0.found.end >= position } }

    /// Takes a lagging watch off the queue until its values have been read.
    mutating func awaitValues(of found: WatchPass.Found, _ ticket: WatchTicket) {
        guard let next = next(of: ticket) else { return }
        let ticket = issueTicket(to: ticket.watch, from: next)
        if loads.catchUp.isIdle {
            loads.deliveries.append((ticket, found))
        } else {
            loads.waiting.append(ticket)
        }
    }

    /// Requests one load for the deliveries of this `collect`, whose budget bounds its size.
    mutating func requestCatchUpLoad() {
        guard loads.catchUp.isIdle, !loads.deliveries.isEmpty else { return }
        loads.catchUp = .requested(loads.deliveries.flatMap(\.found.events))
    }

    /// Delivers the whole revisions that were read, even if they have been compacted meanwhile.
    mutating func deliverLoaded(into deliveries: inout [WatchDelivery]) {
        loads.hasResults = false
        guard let values = loads.catchUp.takeValues() else { return }
        queue += loads.waiting
        let loaded = loads.deliveries
        (loads.waiting, loads.deliveries) = ([], [])
        for (ticket, var found) in loaded where next(of: ticket) != nil {
            guard let stream = watches.elements[ticket.watch]?.stream,
                streams.elements[stream]?.isWritable == true
            else {
                queue.append(ticket)
                continue
            }
            found.events = found.events.map(values.fill)
            let lost = found.events.first { !$0.isResident }
            if let lost {
                found.events.removeAll { $0.revision >= lost.revision }
                found.end = Revision(lost.revision.number - 1)
            }
            deliver(found, to: ticket, into: &deliveries)
            if let lost {
                fail(ticket, at: lost, into: &deliveries)
            } else if next(of: ticket) != nil {
                queue.append(ticket)
            }
        }
    }

    /// Returns why a lagging watch cannot get its next events, or nil if it can.
    func obstacle(
        to watch: Watch,
        receiving found: WatchPass.Found,
        in keyspace: Keyspace
    ) -> String? {
        if found.needsLoad, found.evictedBytes > pace.loadedBytesMax {
            return "martlet: the values of revision \(found.end.number) exceed "
                + "\(pace.loadedBytesMax) bytes: watch a smaller range, or without prev_kv"
        }
        let compacted = keyspace.compactRevision
        guard watch.failedLoads > 0, watch.audience.options.contains(.previousValues),
            found.events.first?.revision == compacted, watch.requestedStart != compacted
        else { return nil }
        return "martlet: the previous values of revision \(compacted.number) were compacted "
            + "before this member could read them"
    }

    /// Ends a lagging watch, either with a reason or because its history is compacted.
    mutating func cancel(
        _ ticket: WatchTicket,
        because reason: String = "",
        compactedAt revision: Revision = .zero,
        into deliveries: inout [WatchDelivery]
    ) {
        guard let watch = watches.elements[ticket.watch],
            let id = streams.elements[watch.stream]?.id
        else { return }
        remove(ticket.watch)
        // Without a revision, no client can mistake it for progress.
        let response = WatchResponse(
            header: ResponseHeader(),
            watchID: watch.watchID,
            canceled: true,
            compactRevision: revision.number,
            cancelReason: reason
        )
        deliveries.append(WatchDelivery(stream: id, response: response))
    }

    private mutating func fail(
        _ ticket: WatchTicket,
        at event: WatchEvent,
        into deliveries: inout [WatchDelivery]
    ) {
        watches.elements[ticket.watch]?.failedLoads += 1
        guard let count = watches.elements[ticket.watch]?.failedLoads,
            count >= WatchLimits.failedLoadsMax
        else { return loads.failed.append(ticket) }
        let reason =
            "martlet: this member cannot read a value for revision \(event.revision.number): "
            + "try another member, and run 'martlet doctor'"
        cancel(ticket, because: reason, into: &deliveries)
    }
}
