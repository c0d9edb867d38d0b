internal import Bytes
internal import Checkers
internal import Controller
internal import Coordinators
internal import Environment
internal import Groups
internal import Model
internal import Streams

// What Kafka's front does between clients and a shard, without a wire: a node serves what it leads.
extension StreamWorkload {
    func serve(_ request: StreamsRequest, _ number: UInt64, at place: Int) {
        guard let running = nodes[place].process?.home else { return }
        running.shard.advance(to: nodes[place].clock.reading(at: now))
        switch request {
        case .append(let partition, let batch, let durability):
            propose(.append, batch, to: partition, once: durability, number, place)
        case .change(let partition, let command):
            propose(.changePartition, command.encoded, to: partition, number, place)
        case .fetch(let fetch): find(fetch, number, running.shard, place)
        case .coordinate(let name, let request):
            let group = coordinatorGroup(of: name)
            guard case .fetchOffsets = request else {
                return coordinate(told(request, by: running.shard), number, group, place)
            }
            let interest = StreamsBroker.Interest.question(request, number, of: group)
            running.shard.read(group, for: streams.brokers[place].waiter(for: interest))
            nodes[place].process?.home.requestTurn()
        case .transact(let name, let request):
            let isHere = consult(coordinatorGroup(of: name), at: place) { office, state, now in
                office.transactions.receive(
                    request,
                    from: CoordinatorWaiter(number),
                    state: state,
                    now: now,
                    wallTime: 0
                ).map(CoordinationEffect.init)
            }
            if !isHere { answer(number, with: .refused) }
        }
    }

    /// Whoever serves a member of the consumer protocol says which topics there are.
    private func told(_ request: GroupRequest, by shard: Shard) -> GroupRequest {
        guard case .consumerHeartbeat(var beat) = request,
            let topic = shard.metadata?.topic(named: SimulatedTopic.name)
        else { return request }
        let count = topic.partitions.count
        beat.catalog = TopicCatalog(
            version: UInt64(count),
            [
                CatalogTopic(
                    name: ByteSlice(SimulatedTopic.name),
                    id: SimulatedTopic.id,
                    partitionCount: Int32(count)
                )
            ]
        )
        return .consumerHeartbeat(beat)
    }

    private func coordinate(
        _ request: GroupRequest,
        _ number: UInt64,
        _ group: GroupID,
        _ place: Int
    ) {
        let isHere = consult(group, at: place) { office, state, now in
            office.groups.receive(
                request,
                from: CoordinatorWaiter(number),
                state: state,
                now: now
            ).map(CoordinationEffect.init)
        }
        if !isHere { answer(number, with: .refused) }
    }

    private func propose(
        _ kind: CommandKind,
        _ body: ByteSlice,
        to partition: Int,
        once durability: Durability = .synced,
        _ number: UInt64,
        _ place: Int
    ) {
        let group = streams.world.partitions[partition].group
        guard let shard = nodes[place].process?.home.shard, shard.status(group)?.isLeader == true,
            kind != .append || !shard.isRecordMemoryFull
        else {
            return answer(number, with: .refused)
        }
        let waiter = streams.brokers[place].waiter(for: .request(number))
        shard.propose(kind, body: body, to: group, for: waiter, once: durability)
        nodes[place].process?.home.requestTurn()
    }

    /// What is in memory; the rest is read from disk, and looked at when it has come.
    ///
    /// Who may lag behind what others have told asks the leader first how far that has come.
    private func find(
        _ fetch: FetchCall,
        _ number: UInt64,
        _ shard: Shard,
        _ place: Int,
        hasAsked: Bool = false
    ) {
        let group = streams.world.partitions[fetch.partition].group
        guard var found = summary(of: fetch, shard), let partition = shard.partition(group) else {
            return answer(number, with: .refused)
        }
        if !hasAsked, case .mayLag? = shard.standing(of: group, mayFollow: fetch.isNear) {
            let waiter = streams.brokers[place].waiter(for: .end(fetch, number))
            shard.read(group, for: waiter)
            mark(.replicaAskedForTheEnd)
            nodes[place].process?.home.requestTurn()
            return
        }
        do throws(PartitionReadError) {
            let read = try partition.read(
                from: fetch.offset,
                bytesMax: fetch.bytesMax,
                isolation: fetch.isolation
            )
            found.batches = read.batches
            found.aborted = read.abortedTransactions
        } catch {
            if case .notInMemory = error {
                let end = partition.end(for: fetch.isolation)
                let query = RecordQuery.batches(
                    from: fetch.offset,
                    bytesMax: fetch.bytesMax,
                    before: end
                )
                let interest = StreamsBroker.Interest.records(fetch, number)
                let waiter = streams.brokers[place].waiter(for: interest)
                shard.read(query, of: group, for: waiter)
                nodes[place].process?.home.requestTurn()
                return
            }
        }
        answer(number, with: .fetched(found))
    }

    /// Nil if this node does not serve the partition to the client.
    private func summary(of fetch: FetchCall, _ shard: Shard) -> FetchAnswer? {
        let group = streams.world.partitions[fetch.partition].group
        guard let term = shard.standing(of: group, mayFollow: fetch.isNear)?.term,
            term >= fetch.epoch, let partition = shard.partition(group)
        else { return nil }
        return FetchAnswer(
            term: term,
            logStart: partition.logStartOffset,
            ends: PartitionEnds(
                highWatermark: partition.highWatermark,
                lastStableOffset: partition.lastStableOffset
            )
        )
    }

    private func take(_ records: RecordsFound, _ fetch: FetchCall, _ number: UInt64, _ place: Int) {
        let group = streams.world.partitions[fetch.partition].group
        guard let shard = nodes[place].process?.home.shard, var found = summary(of: fetch, shard),
            let partition = shard.partition(group), case .batches(let read, let offsets) = records,
            offsets.upperBound <= partition.end(for: fetch.isolation)
        else { return answer(number, with: .refused) }
        let bytes = read.bytes
        var batches: [StoredBatch] = []
        var position = 0
        while position < bytes.count {
            let rest = bytes[position..<bytes.count]
            guard let byteCount = RecordBatch.byteCount(atStartOf: rest), byteCount <= rest.count,
                let batch = try? StoredBatch(stamped: rest[0..<byteCount])
            else { break }
            batches.append(batch)
            position += byteCount
        }
        found.batches = batches
        if fetch.isolation == .readCommitted {
            found.aborted = partition.abortedTransactions(in: fetch.offset..<offsets.upperBound)
        }
        mark(.recordsReadFromDisk)
        answer(number, with: .fetched(found))
    }

    /// The outcome of a command that a broker has proposed.
    func takeOfStreams(_ completion: Completion, from place: Int) {
        guard let interest = streams.brokers[place].takeInterest(completion.waiter) else { return }
        switch interest {
        case .request(let number):
            switch completion.result {
            case .streams(.partition(let result)): answer(number, with: .partition(result))
            case .refused(.timedOut): answer(number, with: .unknown)
            default: answer(number, with: .refused)
            }
        case .records(let fetch, let number):
            guard case .streams(.records(let records)) = completion.result else {
                return answer(number, with: .refused)
            }
            take(records, fetch, number, place)
        case .end(let fetch, let number):
            guard case .readable = completion.result, let shard = nodes[place].process?.home.shard
            else {
                return answer(number, with: .refused)
            }
            find(fetch, number, shard, place, hasAsked: true)
        case .question(let request, let number, let group):
            guard case .readable = completion.result else {
                return answer(number, with: .refused)
            }
            coordinate(request, number, group, place)
        case .ticket(let ticket, let group):
            var isDone = false
            if case .streams(.coordinated) = completion.result { isDone = true }
            _ = consult(group, at: place) { office, state, now in
                office.settle(ticket, isDone: isDone, state, now)
            }
        }
    }
}

// Coordinators.
extension StreamWorkload {
    func coordinatorGroup(of name: ByteSlice) -> GroupID {
        SimulatedTopic.coordinator(of: name, in: host.monitors.catalog.coordinators)
    }

    /// Whether this node is the coordinator; then it does what it says.
    func consult(
        _ group: GroupID,
        at place: Int,
        _ body: (inout StreamsBroker.Office, CoordinatorState, GroupTime) -> [CoordinationEffect]
    ) -> Bool {
        guard takeOffice(group, at: place), let shard = nodes[place].process?.home.shard,
            let state = shard.coordinator(group),
            var office = streams.brokers[place].offices.removeValue(forKey: group)
        else { return false }
        let effects = body(&office, state, shard.groupTime(group))
        streams.brokers[place].offices[group] = office
        carryOut(effects, of: group, office.term, at: place)
        return true
    }

    private func takeOffice(_ group: GroupID, at place: Int) -> Bool {
        guard let shard = nodes[place].process?.home.shard else { return false }
        let term = shard.servingTerm(group)
        if let office = streams.brokers[place].offices[group], office.term != term {
            streams.brokers[place].offices[group] = nil
            carryOut(office.resigned, of: group, office.term, at: place)
        }
        guard let term, let state = shard.coordinator(group) else { return false }
        guard streams.brokers[place].offices[group] == nil else { return true }
        let share = host.monitors.catalog.coordinators.firstIndex(of: group) ?? 0
        streams.brokers[place].offices[group] = StreamsBroker.Office(
            term: term,
            state: state,
            now: shard.groupTime(group),
            share: share,
            options: options
        )
        return true
    }

    private func carryOut(
        _ effects: [CoordinationEffect],
        of group: GroupID,
        _ term: Term,
        at place: Int
    ) {
        for effect in effects {
            switch effect {
            case .answer(let waiter, let answer): self.answer(waiter.number, with: answer)
            case .propose(let command, let ticket):
                let waiter = streams.brokers[place].waiter(for: .ticket(ticket, of: group))
                nodes[place].process?.home.shard.propose(
                    .coordinate,
                    body: command.bytes,
                    to: group,
                    for: waiter
                )
                nodes[place].process?.home.requestTurn()
            case .writeMarkers(let markers): tell(markers, of: group, term, from: place)
            }
        }
    }

    func passTimeOfStreams(_ place: Int) {
        guard !host.monitors.catalog.coordinators.isEmpty,
            let shard = nodes[place].process?.home.shard
        else { return }
        for group in host.monitors.catalog.activeCoordinators {
            guard takeOffice(group, at: place),
                let office = streams.brokers[place].offices[group]
            else { continue }
            let now = shard.groupTime(group)
            guard min(office.groups.nextDeadline, office.transactions.nextDeadline) <= now else {
                continue
            }
            _ = consult(group, at: place) { office, state, now in
                office.groups.passTime(state: state, now: now).map(CoordinationEffect.init)
                    + office.transactions.passTime(state: state, now: now, wallTime: 0)
                    .map(CoordinationEffect.init)
            }
        }
    }
}

// Decisions on transactions are told to partitions and groups, wherever they are led.
extension StreamWorkload {
    private func tell(
        _ markers: TransactionMarkers,
        of group: GroupID,
        _ term: Term,
        from place: Int
    ) {
        let telling = MarkerTelling(
            node: place,
            boot: streams.brokers[place].boot,
            coordinator: group,
            term: term,
            markers: markers
        )
        for partition in markers.partitions {
            var telling = telling
            telling.partition = partition
            tellSoonOrLate(telling)
        }
        for group in markers.groups {
            var telling = telling
            telling.group = group
            tellSoonOrLate(telling)
        }
    }

    /// Now and then somebody hears much later than the others: by then the producer would go on, or
    /// another node coordinate.
    private func tellSoonOrLate(_ telling: MarkerTelling) {
        guard isFaulty, streams.world.random.happens(permille: 100) else {
            return tell(telling)
        }
        // No later than clients are given to finish once all is healed.
        let delay = min(streams.world.random.heavyTailed(400_000_000), 30_000_000_000)
        schedule(.tell(telling), at: now + delay)
    }

    /// For as long as the coordinator is the one that has decided it.
    func tell(_ telling: MarkerTelling) {
        let broker = streams.brokers[telling.node]
        guard broker.boot == telling.boot, broker.offices[telling.coordinator]?.term == telling.term
        else { return }
        let identity = telling.markers.identity
        let request: StreamsRequest
        if let partition = telling.partition {
            let marker = TransactionMarker(
                producerID: identity.producer,
                producerEpoch: identity.epoch,
                verdict: telling.markers.isCommitted ? .commit : .abort,
                coordinatorEpoch: Int32(clamping: telling.term.number),
                timestamp: 1_000,
                isEpochOwn: telling.markers.raisesEpoch,
                stamp: telling.markers.stamp.number
            )
            request = .change(partition: Int(partition.partition), .writeMarker(marker))
        } else {
            let marker = OffsetsMarker(
                producer: identity.producer,
                epoch: identity.epoch,
                isCommitted: telling.markers.isCommitted,
                stamp: telling.markers.stamp
            )
            let group = telling.group ?? .empty
            request = .coordinate(group, .endOffsets(group: group, marker))
        }
        ask(request, streams.world.newNumber(), for: .coordinator(telling))
    }

    func hearOfMarker(_ answer: StreamsAnswer, _ telling: MarkerTelling) {
        let isTold =
            switch answer {
            // A refusal says that a later epoch has ended it.
            case .partition, .group(.endOffsets(nil)): true
            case .group, .fetched, .transaction, .refused, .unknown: false
            }
        guard isTold else {
            let pause = streams.world.random.heavyTailed(50_000_000)
            return schedule(.tell(telling), at: now + pause)
        }
        guard streams.brokers[telling.node].boot == telling.boot else { return }
        let request = TransactionRequest.markersWritten(
            telling.markers.identity,
            partitions: telling.partition.map { [$0] } ?? [],
            groups: telling.group.map { [$0] } ?? []
        )
        _ = consult(telling.coordinator, at: telling.node) { office, state, now in
            office.transactions.receive(
                request,
                from: CoordinatorWaiter(0),
                state: state,
                now: now,
                wallTime: 0
            ).map(CoordinationEffect.init)
        }
    }
}

/// What either of a node's coordinators wants done.
enum CoordinationEffect {
    case answer(CoordinatorWaiter, StreamsAnswer)
    case propose(CoordinatorCommand, CoordinatorTicket)
    case writeMarkers(TransactionMarkers)

    init(_ effect: CoordinatorEffect) {
        switch effect {
        case .answer(let waiter, let answer): self = .answer(waiter, .group(answer))
        case .propose(let command, let ticket): self = .propose(command, ticket)
        }
    }

    init(_ effect: TransactionEffect) {
        switch effect {
        case .answer(let waiter, let answer): self = .answer(waiter, .transaction(answer))
        case .propose(let command, let ticket): self = .propose(command, ticket)
        case .writeMarkers(let markers): self = .writeMarkers(markers)
        }
    }
}

extension StreamsBroker.Office {
    /// With times as short as the run.
    init(
        term: Term,
        state: CoordinatorState,
        now: GroupTime,
        share: Int,
        options: SimulationOptions
    ) {
        var groupSettings = GroupSettings()
        groupSettings.initialRebalanceDelay = 200
        groupSettings.sessionTimeoutMin = 500
        groupSettings.consumerSessionTimeout = StreamsBroker.consumerSession
        var settings = TransactionSettings()
        settings.timeoutCheckInterval = 300
        settings.producerIDBase = Int64(share) << 40
        #if MARTLET_MUTANTS
        groupSettings.mutant = options.mutant?.coordinator
        settings.mutant = options.mutant?.coordinator
        #endif
        self.term = term
        groups = GroupCoordinator(settings: groupSettings, term: term, state: state, now: now)
        transactions = TransactionCoordinator(
            settings: settings,
            term: term,
            state: state,
            now: now
        )
    }

    mutating func settle(
        _ ticket: CoordinatorTicket,
        isDone: Bool,
        _ state: CoordinatorState,
        _ now: GroupTime
    ) -> [CoordinationEffect] {
        switch ticket.part {
        case .groups:
            let effects =
                isDone ? groups.committed(ticket, now: now) : groups.refused(ticket, now: now)
            return effects.map(CoordinationEffect.init)
        case .transactions:
            let effects =
                isDone
                ? transactions.committed(ticket, state: state, now: now)
                : transactions.refused(ticket, now: now)
            return effects.map(CoordinationEffect.init)
        }
    }

    /// What all who wait are told, as this node leads no more.
    var resigned: [CoordinationEffect] {
        var office = self
        return office.groups.resign().map(CoordinationEffect.init)
            + office.transactions.resign().map(CoordinationEffect.init)
    }
}
