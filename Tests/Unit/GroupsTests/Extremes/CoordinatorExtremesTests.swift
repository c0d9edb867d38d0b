import MartletGroups
import MartletModel
import MartletStreams
import Testing

/// Clients' requests reach the group, transaction and share coordinators, whose commands must all decode.
@Suite struct CoordinatorExtremesTests {
    private let waiter = CoordinatorWaiter(1)
    private let catalog = TopicCatalog(
        version: 1,
        [CatalogTopic(name: "t", id: "id", partitionCount: 2)]
    )
    private var state = CoordinatorState()
    private var now = GroupTime.zero
    private var groups = GroupCoordinator(term: Term(1), state: CoordinatorState(), now: .zero)
    private var transactions = TransactionCoordinator(
        term: Term(1),
        state: CoordinatorState(),
        now: .zero
    )
    private var shares = ShareCoordinator()

    @Test(arguments: TestSize.seeds(40))
    mutating func acceptedStateSurvivesRestarts(seed: UInt64) throws {
        let (values, folder) = (ExtremeValues(seed: seed), try SnapshotFolder())
        var stored: Set<String> = []
        for step in 1...200 {
            now = GroupTime(step < 170 ? Int64(step) * 1_000 : ReplicationLimits.groupTimeMax)
            try send(groupRequest(values))
            try commit(
                transactions.receive(
                    transactionRequest(values),
                    from: waiter,
                    state: state,
                    now: now,
                    wallTime: values.number()
                )
            )
            try sendShareHeartbeat(values)
            try commit(groups.passTime(state: state, now: now))
            try commit(transactions.passTime(state: state, now: now, wallTime: .max))
            guard step % 40 == 0 else { continue }
            try restart(in: folder)
            if state.groupIDs.contains(where: { state.group($0)?.record != nil }) {
                stored.insert("classic")
            }
            if state.groupIDs.contains(where: { state.group($0)?.consumers != nil }) {
                stored.insert("consumer")
            }
            if state.transactionCount > 0 { stored.insert("transaction") }
            if !state.shareGroupIDs.isEmpty { stored.insert("share") }
        }
        #expect(stored == ["classic", "consumer", "transaction", "share"])
    }

    /// Classic members of a consumer group keep the names of their protocols, a megabyte each.
    @Test mutating func aGroupMayExceedASnapshotChunk() throws {
        try send(
            .consumerHeartbeat(
                ConsumerHeartbeatRequest(
                    group: "g",
                    member: "m",
                    epoch: 0,
                    rebalanceTimeout: 1,
                    subscription: ["t"],
                    catalog: catalog
                )
            )
        )
        let name = ByteSlice([UInt8](repeating: 1, count: 32_767))
        let offer = JoinProtocol(name: name, metadata: ByteSlice([0, 0, 0, 0, 0, 0]))
        for number in 0..<66 {
            try send(
                .join(join("g", as: ByteSlice("m\(number)"), Array(repeating: offer, count: 32)))
            )
        }
        try restart(in: try SnapshotFolder())
        #expect(state.group("g")?.consumers?.memberIDs.count == 67)
    }

    private mutating func restart(in folder: SnapshotFolder) throws {
        let isSame = try folder.reloaded(state) == state
        try #require(isSame)
        groups = GroupCoordinator(term: Term(2), state: state, now: now)
        transactions = TransactionCoordinator(term: Term(2), state: state, now: now)
        try send(.list)
        for id in state.groupIDs {
            try send(.fetchOffsets(FetchOffsetsRequest(group: id, places: nil)))
        }
        _ = transactions.receive(
            .list(TransactionFilter(durationMin: .max)),
            from: waiter,
            state: state,
            now: now,
            wallTime: 0
        )
    }

    private mutating func send(_ request: GroupRequest) throws {
        try commit(groups.receive(request, from: waiter, state: state, now: now))
    }

    private mutating func commit(_ effects: [CoordinatorEffect]) throws {
        for case .propose(let command, let ticket) in effects {
            state.apply(try CoordinatorCommand(decoding: command.bytes), at: now)
            try commit(groups.committed(ticket, now: now))
        }
        for case .answer(_, .join(let answer)) in effects where answer.error == nil {
            let identity = MemberIdentity(
                group: "classic",
                member: answer.member,
                generation: answer.generation
            )
            let assignment = ByteSlice([UInt8](repeating: 0xff, count: 1 << 20))
            try send(
                .sync(
                    SyncRequest(
                        identity: identity,
                        assignments: [
                            MemberAssignment(member: answer.member, assignment: assignment)
                        ]
                    )
                )
            )
        }
    }

    private mutating func commit(_ effects: [TransactionEffect]) throws {
        for case .propose(let command, let ticket) in effects {
            state.apply(try CoordinatorCommand(decoding: command.bytes), at: now)
            try commit(transactions.committed(ticket, state: state, now: now))
        }
        for case .writeMarkers(let markers) in effects {
            let written = TransactionRequest.markersWritten(
                markers.identity,
                partitions: markers.partitions,
                groups: markers.groups
            )
            try commit(
                transactions.receive(written, from: waiter, state: state, now: now, wallTime: 0)
            )
        }
    }

    private func join(
        _ group: ByteSlice,
        as member: ByteSlice,
        _ protocols: [JoinProtocol]
    ) -> JoinRequest {
        JoinRequest(
            group: group,
            newMember: member,
            clientID: member,
            clientHost: "h",
            sessionTimeout: 6_000,
            rebalanceTimeout: .max,
            protocolType: "consumer",
            protocols: protocols,
            mustKnowItsID: false,
            catalog: catalog
        )
    }

    private func groupRequest(_ values: ExtremeValues) -> GroupRequest {
        let (group, member) = (values.bytes(), values.bytes())
        let identity = MemberIdentity(
            group: values.pick("offsets", group),
            member: .empty,
            generation: .none
        )
        let commit = OffsetCommit(
            place: TopicPartition(topic: values.bytes(), partition: values.number()),
            offset: Offset(values.number()),
            leaderEpoch: LeaderEpoch(values.number()),
            metadata: values.bytes(4_096)
        )
        let pending = OffsetsInTransaction(
            producer: ProducerID(values.number()),
            epoch: ProducerEpoch(values.number()),
            commits: [commit],
            stamp: TransactionStamp(values.number())
        )
        return values.pick(
            .join(
                join(
                    "classic",
                    as: member,
                    [JoinProtocol(name: values.bytes(), metadata: values.bytes(1 << 20))]
                )
            ),
            .consumerHeartbeat(
                ConsumerHeartbeatRequest(
                    group: group,
                    member: member,
                    epoch: values.pick(0, values.number()),
                    instance: values.pick(nil, member),
                    rack: values.bytes(),
                    rebalanceTimeout: values.number(),
                    subscription: ["t", values.bytes()],
                    catalog: catalog
                )
            ),
            .commitOffsets(CommitOffsetsRequest(identity: identity, commits: [commit])),
            .commitInTransaction(TransactionalCommitRequest(identity: identity, offsets: pending)),
            .endOffsets(
                group: "offsets",
                OffsetsMarker(
                    producer: pending.producer,
                    epoch: pending.epoch,
                    isCommitted: true,
                    stamp: pending.stamp
                )
            )
        )
    }

    private func transactionRequest(_ values: ExtremeValues) -> TransactionRequest {
        let id = values.bytes()
        let record = state.transaction(id)
        let identity = ProducerIdentity(
            transactionalID: id,
            producer: record?.producer ?? .none,
            epoch: values.pick(record?.epoch, nil) ?? ProducerEpoch(values.number())
        )
        let place = TopicPartition(topic: values.bytes(), partition: values.number())
        return values.pick(
            .initProducer(
                InitProducerRequest(
                    transactionalID: id,
                    timeout: values.pick(900_000, values.number()),
                    producer: identity.producer,
                    epoch: identity.epoch
                )
            ),
            .add(
                AddToTransactionRequest(
                    identity: identity,
                    partitions: [place],
                    groups: [values.bytes()],
                    raisesEpoch: values.flag()
                )
            ),
            .end(
                EndTransactionRequest(
                    identity: identity,
                    isCommitted: values.flag(),
                    raisesEpoch: values.flag()
                )
            )
        )
    }

    private mutating func sendShareHeartbeat(_ values: ExtremeValues) throws {
        var heartbeat = ShareHeartbeat(
            group: ByteSlice(values.text(32_767)),
            member: values.bytes(),
            epoch: values.pick(0, values.number())
        )
        heartbeat.subscription = ["t", values.bytes()]
        heartbeat.rack = values.bytes()
        guard
            let command = try? shares.receive(
                heartbeat,
                state: state,
                catalog: catalog,
                timing: ShareGroupTiming(),
                now: now
            )
        else { return }
        state.apply(sharing: try ShareGroupCommand(decoding: command.bytes), at: now)
    }
}
