import MartletEnvironment
import MartletModel
import MartletPeerWire
import Testing

@testable import MartletSystemEnvironment

@Suite(.timeLimit(.minutes(1))) struct PeerLaneTests {
    @Test(arguments: [(4, 4), (4, 2), (2, 4), (4, 1)], [false, true])
    func eachShardsFramesArriveInOrderOnItsLane(counts: (Int, Int), isEncrypted: Bool) async throws
    {
        let tls: Certificates? = isEncrypted ? .ours : nil
        let receiver = try await Station(second, peer: first, tls: tls, lanes: counts.1)
        let sender = try await Station(
            first,
            peer: second,
            at: receiver.port,
            tls: tls,
            lanes: counts.0
        )
        #expect(await sender.inbox.fact(.connected(to: second)))
        let frames = (0..<20).map { frame(of: first, number: $0, payloadBytes: 30_000) }
        for shard in 0..<counts.0 {
            let lane = shard % min(counts.0, counts.1)
            for frame in frames {
                sender.transport.network(of: ShardID(shard)).send(ByteSlices(frame), to: second)
            }
            for frame in frames {
                let expected: Inbox.Letter =
                    lane == 0 ? .frame(first, frame) : .laneFrame(lane, frame)
                #expect(await receiver.inbox.frame() == expected)
            }
        }
        try await sender.stop()
        try await receiver.stop()
    }

    @Test func aLaneWaitsUntilLaneZeroHasPassedTheScreen() async throws {
        let receiver = try await Station(second, peer: first, lanes: 2)
        let sender = try await Station(first, peer: second, at: receiver.port, lanes: 2)
        #expect(await sender.inbox.fact(.connected(to: second)))
        let bytes = frame(of: first, number: 1, payloadBytes: 1)
        sender.transport.network(of: ShardID(1)).send(ByteSlices(bytes), to: second)
        // By the first ping, an unscreened lane would have delivered its frame.
        _ = await sender.inbox.first { if case .fact(.roundTrip) = $0 { true } else { false } }
        sender.transport.send(ByteSlices(bytes), to: second)
        let arrived = await [receiver.inbox.frame(), receiver.inbox.frame()]
        #expect(arrived == [.frame(first, bytes), .laneFrame(1, bytes)])
        try await sender.stop()
        try await receiver.stop()
    }
}
