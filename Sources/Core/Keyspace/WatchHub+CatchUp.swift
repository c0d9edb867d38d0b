internal import DequeModule
internal import MartletModel

/// Serves lagging watches round-robin.
///
/// A watch of few keys follows their versions. Otherwise the head of the queue selects a part of the log,
/// and following watches that need the same part share it. They all requeue, so they stay together and
/// delay others by at most one pass.
extension WatchHub {
    mutating func lag(_ number: Int, from next: Revision) {
        guard let stream = watches.elements[number]?.stream else { return }
        streams.elements[stream]?.laggingCount += 1
        enqueue(issueTicket(to: number, from: next), of: stream)
    }

    /// Makes the watch's earlier ticket stale.
    mutating func issueTicket(to number: Int, from next: Revision) -> WatchTicket {
        lastTicket &+= 1
        watches.elements[number]?.state = .lagging(next: next, ticket: lastTicket)
        return WatchTicket(watch: number, number: lastTicket)
    }

    /// Returns the next revision that the watch needs, or nil if the ticket is stale.
    func next(of ticket: WatchTicket) -> Revision? {
        guard case .lagging(let next, ticket.number) = watches.elements[ticket.watch]?.state else {
            return nil
        }
        return next
    }

    private mutating func enqueue(_ ticket: WatchTicket, of stream: Int) {
        if streams.elements[stream]?.isWritable == true {
            queue.append(ticket)
        } else {
            streams.elements[stream]?.parked.append(ticket)
            dropVoidTickets(of: stream)
        }
    }

    /// Keeps a client that begins and cancels watches on a slow stream from filling the memory.
    private mutating func dropVoidTickets(of number: Int) {
        guard let stream = streams.elements[number],
            stream.parked.count > 2 * stream.laggingCount + 64
        else { return }
        let valid = stream.parked.filter { next(of: $0) != nil }
        streams.elements[number]?.parked = valid
    }

    mutating func catchUp(from keyspace: Keyspace, into deliveries: inout [WatchDelivery]) {
        var budget = WatchBudget(
            comparisons: pace.comparisonsPerCollectMax,
            bytes: pace.bytesPerCollectMax
        )
        for _ in 0..<queue.count {
            guard !budget.isSpent, let ticket = queue.popFirst() else { return }
            guard let next = next(of: ticket), let stream = watches.elements[ticket.watch]?.stream
            else { continue }
            if isServable(stream) {
                serve(ticket, from: next, in: keyspace, &budget, into: &deliveries)
            }
            requeue(ticket)
        }
    }

    private mutating func requeue(_ ticket: WatchTicket) {
        guard next(of: ticket) != nil, let stream = watches.elements[ticket.watch]?.stream else {
            return
        }
        enqueue(ticket, of: stream)
    }

    /// Whether the stream is writable, and its share of this collect is not used up.
    private func isServable(_ stream: Int) -> Bool {
        guard let stream = streams.elements[stream], stream.isWritable else { return false }
        return stream.servedIn != collectNumber || stream.servedBytes < pace.bytesPerStreamMax
    }

    private mutating func serve(
        _ ticket: WatchTicket,
        from next: Revision,
        in keyspace: Keyspace,
        _ budget: inout WatchBudget,
        into deliveries: inout [WatchDelivery]
    ) {
        if watches.elements[ticket.watch]?.isResumed == true,
            let pass = retained.pass(from: next, bytesMax: pace.bytesPerDeliveryMax)
        {
            return advance(ticket, through: pass, in: keyspace, &budget, into: &deliveries)
        }
        if watches.elements[ticket.watch]?.isResumed == true,
            let (pass, copy) = pinned.pass(from: next, pace: pace)
        {
            return advance(ticket, through: pass, in: copy, &budget, into: &deliveries)
        }
        if let range = watches.elements[ticket.watch]?.audience.range,
            let pass = search(range, from: next, in: keyspace, &budget)
        {
            return advance(ticket, through: pass, in: keyspace, &budget, into: &deliveries)
        }
        let limit = pace.eventsPerPassMax
        guard let changes = try? keyspace.watchChanges(from: next, through: position, limit: limit)
        else { return cancel(ticket, compactedAt: keyspace.compactRevision, into: &deliveries) }
        let pass = WatchPass(
            changes: changes,
            end: changes.last?.revision ?? position,
            bytesMax: pace.bytesPerDeliveryMax
        )
        advance(ticket, through: pass, in: keyspace, &budget, into: &deliveries)
        share(pass, from: next, in: keyspace, &budget, into: &deliveries)
    }

    /// Returns a pass with only the range's changes, or nil if reading the log gets further for the same work.
    private func search(
        _ range: WatchRange,
        from next: Revision,
        in keyspace: Keyspace,
        _ budget: inout WatchBudget
    ) -> WatchPass? {
        let limit = pace.eventsPerPassMax
        func exceedsPass(_ span: Int64) -> Bool {
            if span > limit { return true }
            let revisions = next...Revision(next.number + span)
            let count = keyspace.changeCount(during: revisions, upTo: limit + 1)
            budget.comparisons -= count / WatchLimits.countedPerComparison
            return count > limit
        }
        var span = position.number - next.number
        while span > 0, next >= keyspace.compactRevision, exceedsPass(span) {
            var steps = limit
            let end = Revision(next.number + span)
            let found = keyspace.watchChanges(
                in: KeyRange(range),
                during: next...end,
                steps: &steps
            )
            budget.comparisons -= limit - steps
            if let found {
                return WatchPass(changes: found, end: end, bytesMax: pace.bytesPerDeliveryMax)
            }
            span /= WatchLimits.searchSpanDivisor
        }
        return nil
    }

    /// Advances the watches at the front of the queue that need a part of the pass.
    private mutating func share(
        _ pass: WatchPass,
        from start: Revision,
        in keyspace: Keyspace,
        _ budget: inout WatchBudget,
        into deliveries: inout [WatchDelivery]
    ) {
        guard !budget.isSpent else { return }
        let candidates = queue.prefix(pace.ridersPerPassMax).map { ticket in
            (
                ticket: ticket,
                isRider: next(of: ticket).map { $0 >= start && $0 <= pass.end } == true
            )
        }
        queue.removeFirst(candidates.count)
        let index =
            candidates.count(where: \.isRider) < WatchPassIndex.watchesMin
            ? nil : WatchPassIndex(pass)
        var waiting: [WatchTicket] = []
        for (ticket, isRider) in candidates {
            guard isRider, !budget.isSpent, let watch = watches.elements[ticket.watch],
                isServable(watch.stream)
            else {
                waiting.append(ticket)
                continue
            }
            budget.comparisons -= index?.searchComparisons ?? 0
            let own = index?.pass(for: watch.audience.range) ?? pass
            advance(ticket, through: own, in: keyspace, &budget, into: &deliveries)
            requeue(ticket)
        }
        queue.prepend(contentsOf: waiting)
        // Charged last, so that a small budget is not spent on an index that no watch uses.
        budget.comparisons -= index?.sortComparisons ?? 0
    }

    /// Delivers a watch's events from a pass, now or when their values have been loaded.
    private mutating func advance(
        _ ticket: WatchTicket,
        through pass: WatchPass,
        in keyspace: Keyspace,
        _ budget: inout WatchBudget,
        into deliveries: inout [WatchDelivery]
    ) {
        guard let watch = watches.elements[ticket.watch], let next = next(of: ticket) else {
            return
        }
        var found = pass.events(for: watch.audience, from: next, in: keyspace)
        found.omitsValues =
            found.evictedBytes > min(pace.omittedBytesMin, pace.loadedBytesMax)
            && found.events.count > 1
            && streams.elements[watch.stream]?.allowsOmittedValues == true
        // A watch that must wait for its turn to load sends nothing.
        if found.needsLoad, !loads.catchUp.isIdle { found.bytes = 0 }
        spend(found, on: watch.stream, &budget)
        if let reason = obstacle(to: watch, receiving: found, in: keyspace) {
            cancel(ticket, because: reason, into: &deliveries)
        } else if found.needsLoad {
            awaitValues(of: found, ticket)
        } else {
            deliver(found, to: ticket, into: &deliveries)
        }
    }

    /// Delivers events that need no load, and makes the watch live if it has caught up.
    mutating func deliver(
        _ found: WatchPass.Found,
        to ticket: WatchTicket,
        into deliveries: inout [WatchDelivery]
    ) {
        guard let watch = watches.elements[ticket.watch],
            let id = streams.elements[watch.stream]?.id
        else { return }
        let isCaughtUp = found.end >= position
        if isCaughtUp || !found.events.isEmpty { watches.elements[ticket.watch]?.failedLoads = 0 }
        if !found.events.isEmpty {
            watches.elements[ticket.watch]?.hadEvents = true
            let response = WatchResponse(
                header: ResponseHeader(revision: found.end.number),
                watchID: watch.watchID,
                events: found.events.map { found.omitsValues ? $0.residentPart : $0.message }
            )
            var delivery = WatchDelivery(stream: id, response: response)
            if found.omitsValues {
                delivery.omitted = OmittedValues(of: found.events, in: found.source)
            } else {
                delivery.loadedBytes = found.evictedBytes
            }
            deliveries.append(delivery)
        }
        guard isCaughtUp else {
            watches.elements[ticket.watch]?.state = .lagging(
                next: found.end.next,
                ticket: ticket.number
            )
            return
        }
        streams.elements[watch.stream]?.laggingCount -= 1
        goLive(ticket.watch)
    }

    private mutating func spend(
        _ found: WatchPass.Found,
        on stream: Int,
        _ budget: inout WatchBudget
    ) {
        budget.comparisons -= found.comparisons + 1
        budget.bytes -= found.bytes
        if streams.elements[stream]?.servedIn != collectNumber {
            streams.elements[stream]?.servedIn = collectNumber
            streams.elements[stream]?.servedBytes = 0
        }
        streams.elements[stream]?.servedBytes += found.bytes
    }
}

/// The catch-up work that remains allowed in one `collect`.
struct WatchBudget: Sendable {
    var comparisons: Int
    var bytes: Int

    var isSpent: Bool { comparisons <= 0 || bytes <= 0 }
}
