import MartletKafkaWire
import MartletModel
import MartletNodeRuntime
import MartletStreams

/// The commands and peer messages of share groups; the chunk targets reach their snapshots.
extension FuzzTarget {
    static let shareTargets: [FuzzTarget] = [
        FuzzTarget("share-command", bytesPerByte: 128, samples: shareSamples, shareCommand),
        FuzzTarget("share-group-command", bytesPerByte: 128, samples: groupSamples, groupCommand),
        FuzzTarget("share-note", bytesPerByte: 32, samples: shareNoteSamples) {
            roundTrip(PeerCall<SharePeerBatch>.self, $0, $1)
        },
    ]

    private static let acquisition = ShareCommand.Action.acquire(
        member: "m",
        [ShareSpan(.zero..<Offset(2), isDeliverable: true)],
        ShareRules()
    )

    private static func shareSamples() -> [ByteSlice] {
        let rejection = ShareAcknowledgement(.zero..<Offset(1), .reject)
        let actions: [ShareCommand.Action] = [
            acquisition, .acknowledge(member: "m", [rejection], lockMilliseconds: 1),
            .reset(Offset(1), stamp: 2),
        ]
        return actions.map { ShareCommand(group: "g", epoch: LeaderEpoch(1), $0).encoded }
    }

    /// Whatever decodes can be applied to a group with locks, and leaves a snapshot that loads.
    private static func shareCommand(_ input: ByteSlice, _ run: FuzzRun) {
        guard let command = run.decoding({ try? ShareCommand(decoding: input) }) else { return }
        run.expect(
            (try? ShareCommand(decoding: command.encoded)) == command,
            "a share command came back changed"
        )
        var (partition, builder) = (Partition(), BatchBuilder())
        for _ in 0..<4 { builder.add(key: nil, value: "v", timestamp: 1) }
        _ = partition.append(builder.batch, epoch: LeaderEpoch(1), at: .zero)
        for action in [.initialize(.zero, stamp: 1), acquisition, command.action] {
            let next = ShareCommand(group: command.group, epoch: command.epoch, action)
            _ = partition.apply(sharing: next, epoch: command.epoch, at: .zero)
        }
        var (chunks, assembler) = (PartitionChunks(partition), PartitionAssembler())
        while let chunk = chunks.next() { try? assembler.receive(chunk) }
        run.expect(
            (try? assembler.finished())?.share(of: command.group)
                == partition.share(of: command.group),
            "a share group's progress came back changed"
        )
    }

    private static func groupSamples() -> [ByteSlice] {
        var (coordinator, join) = (
            ShareCoordinator(), ShareHeartbeat(group: "g", member: "m", epoch: 0)
        )
        join.subscription = ["t"]
        let command = try? coordinator.receive(
            join,
            state: CoordinatorState(),
            catalog: TopicCatalog(
                version: 1,
                [CatalogTopic(name: "t", id: "i", partitionCount: 2)]
            ),
            timing: ShareGroupTiming(),
            now: .zero
        )
        return command.map { [$0.bytes] } ?? []
    }

    private static func groupCommand(_ input: ByteSlice, _ run: FuzzRun) {
        guard let command = run.decoding({ try? ShareGroupCommand(decoding: input) }) else {
            return
        }
        var state = CoordinatorState()
        state.apply(sharing: command, at: .zero)
        var (chunks, assembler) = (CoordinatorChunks(state), CoordinatorAssembler())
        while let chunk = chunks.next() { try? assembler.receive(chunk) }
        run.expect(assembler.state == state, "a share group came back changed")
    }

    private static func shareNoteSamples() -> [ByteSlice] {
        let requests = [
            SharePeerRequest(GroupID(7), .reset(Offset(1), stamp: 2)),
            SharePeerRequest(GroupID(7), .append("b")),
        ]
        let notes: [PeerCall<SharePeerBatch>] = [
            .request(id: 1, SharePeerBatch(requests, of: "g")),
            .response(id: 1, [SharePeerResult(.none)]),
        ]
        return notes.map(\.encoded)
    }
}
