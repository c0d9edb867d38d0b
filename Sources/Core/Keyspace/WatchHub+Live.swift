internal import MartletModel

extension WatchHub {
    /// Delivers events to live watches, through the keyspace's revision or until a value must be loaded.
    mutating func follow(_ keyspace: Keyspace, into deliveries: inout [WatchDelivery]) {
        guard !isPositionHeld else { return }
        let values = loads.live.takeValues() ?? LoadedValues()
        guard position < keyspace.revision, loads.live.isIdle else { return }
        if !audiences.isEmpty
            || keyspace.history.hasEvictedValues && hasFuture(by: keyspace.revision)
        {
            tell(from: keyspace, values, into: &deliveries)
        }
        if loads.live.isIdle { position = keyspace.revision }
        reachFutures()
    }

    private mutating func tell(
        from keyspace: Keyspace,
        _ values: LoadedValues,
        into deliveries: inout [WatchDelivery]
    ) {
        let (end, limit) = (keyspace.revision, pace.eventsPerPassMax)
        var matches: [WatchAudiences.Match] = []
        while position < end {
            guard
                let changes = try? keyspace.watchChanges(
                    from: position.next,
                    through: end,
                    limit: limit
                )
            else {
                // The history was compacted; catch-up cancels the affected watches.
                deliverPending(upTo: position, into: &deliveries)
                return lagAllLive(from: position.next)
            }
            guard !changes.isEmpty else { break }
            for (index, change) in changes.enumerated() {
                // As a lagging watch, it could be overtaken by a compaction while its values load.
                if keyspace.history.hasEvictedValues, hasFuture(by: position.next) {
                    deliverPending(upTo: position, into: &deliveries)
                    reachFutures()
                }
                audiences.match(change, in: keyspace, into: &matches)
                if !matches.allSatisfy(\.event.isResident) {
                    if !matches.allSatisfy({ values.covers($0.event) }),
                        requestLoad(for: changes[index...], in: keyspace)
                    {
                        return deliverPending(upTo: position, into: &deliveries)
                    }
                    fill(&matches, from: values, into: &deliveries)
                }
                for (audience, event) in matches { audiences.append(event, to: audience) }
                position = change.revision
                deliverLarge(upTo: change.revision, into: &deliveries)
            }
        }
        deliverPending(upTo: keyspace.revision, into: &deliveries)
    }

    /// Requests what live watches need of the first revisions; false if the very first is too large.
    private mutating func requestLoad(
        for changes: ArraySlice<WatchChange>,
        in keyspace: Keyspace
    ) -> Bool {
        var (events, byteCount) = ([WatchEvent](), 0)
        var matches: [WatchAudiences.Match] = []
        for change in changes where byteCount < pace.bytesPerLoadMax {
            audiences.match(change, in: keyspace, into: &matches)
            var distinct: [WatchEvent] = []
            for (_, event) in matches {
                if distinct.last?.version !== event.version {
                    distinct.append(event)
                } else if event.previous != nil {
                    distinct[distinct.count - 1] = event
                }
            }
            if distinct.reduce(0, { $0 + $1.evictedByteCount }) > pace.loadedBytesMax { break }
            byteCount += distinct.reduce(0) { $0 + $1.byteCount }
            events += distinct
        }
        if !events.isEmpty { loads.live = .requested(events) }
        return !events.isEmpty
    }

    /// Completes a revision's events; the watches that lack a value lag, so that the others go on.
    private mutating func fill(
        _ matches: inout [WatchAudiences.Match],
        from values: LoadedValues,
        into deliveries: inout [WatchDelivery]
    ) {
        for index in matches.indices { matches[index].event = values.fill(matches[index].event) }
        for (audience, event) in matches where !event.isResident {
            deliverPending(upTo: position, into: &deliveries)
            for member in audiences.slots.elements[audience]?.members ?? [] {
                watches.elements[member]?.failedLoads = 1
                stopLive(member, needing: event.revision)
            }
        }
    }

    /// Delivers what has become large enough, so that no response grows without bound.
    private mutating func deliverLarge(
        upTo revision: Revision,
        into deliveries: inout [WatchDelivery]
    ) {
        guard audiences.largestPendingBytes >= pace.bytesPerDeliveryMax else { return }
        deliverPending(upTo: revision, into: &deliveries)
    }

    private mutating func deliverPending(
        upTo revision: Revision,
        into deliveries: inout [WatchDelivery]
    ) {
        for audience in audiences.takeTouched() {
            let (events, from) = audiences.takePending(audience)
            guard !events.isEmpty, let members = audiences.slots.elements[audience]?.members else {
                continue
            }
            var slow: [Int] = []
            for member in members
            where !deliver(events, upTo: revision, to: member, into: &deliveries) {
                slow.append(member)
            }
            for member in slow { stopLive(member, needing: from) }
        }
    }

    /// False if the watch's stream is not writable.
    private mutating func deliver(
        _ events: [Event],
        upTo revision: Revision,
        to number: Int,
        into deliveries: inout [WatchDelivery]
    ) -> Bool {
        guard let watch = watches.elements[number],
            let id = streams.elements[watch.stream]?.id,
            streams.elements[watch.stream]?.isWritable == true
        else { return false }
        watches.elements[number]?.hadEvents = true
        let response = WatchResponse(
            header: ResponseHeader(revision: revision.number),
            watchID: watch.watchID,
            events: events
        )
        deliveries.append(WatchDelivery(stream: id, response: response))
        return true
    }

    private mutating func stopLive(_ number: Int, needing next: Revision) {
        guard case .live(let audience, let place) = watches.elements[number]?.state else { return }
        leave(audience, place)
        lag(number, from: next)
    }

    private mutating func lagAllLive(from next: Revision) {
        for number in watches.elements.indices { stopLive(number, needing: next) }
    }

    private func hasFuture(by revision: Revision) -> Bool {
        futures.last.map { $0.start <= revision } ?? false
    }

    /// Activates future watches whose start revision is next or has passed.
    private mutating func reachFutures() {
        while let first = futures.last, first.start <= position.next {
            futures.removeLast()
            place(first.watch, from: first.start)
        }
    }
}
