import MartletModel
import MartletNodeRuntime
import Testing

@Suite struct ReliableStreamTests {
    private typealias Segment = ReliableStream.Segment

    @Test(arguments: UInt64(1)...10)
    func messagesArriveOnceAndInOrderDespiteFaults(seed: UInt64) throws {
        var network = FaultyNetwork<(target: Int, segment: Segment)>(seed: seed)
        (network.lossPercent, network.duplicatePercent, network.delayMax) = (25, 25, 8)
        var ends = [ReliableStream(at: .zero), ReliableStream(at: .zero)]
        var sent: [[ByteSlice]] = [[], []]
        var received: [[ByteSlice]] = [[], []]
        for step in 0..<1_000 {
            let now = Instant(UInt64(step) * 50_000_000)
            for side in 0...1 {
                for _ in 0..<(step < 50 ? network.draw(4) : 0) {
                    let size = network.draw(10) == 0 ? network.draw(300_000) : network.draw(20)
                    let fill = UInt8(truncatingIfNeeded: sent[side].count)
                    let message = ByteSlice([UInt8](repeating: fill, count: size))
                    sent[side].append(message)
                    ends[side].send(message)
                }
                for segment in ends[side].takeSegments(at: now) {
                    network.send((1 - side, segment))
                }
            }
            network.advance()
            for (target, segment) in network.takeDue() {
                received[target] += try ends[target].receive(segment, at: now)
            }
        }
        let isComplete = received[0] == sent[1] && received[1] == sent[0]
        #expect(isComplete)
        #expect(ends.map(\.bufferedBytes) == [0, 0])
    }

    @Test func theWindowLimitsWhatIsInFlight() throws {
        var (sender, receiver) = (ReliableStream(at: .zero), ReliableStream(at: .zero))
        sender.send(ByteSlice([UInt8](repeating: 1, count: 3 * ReliableStream.windowBytes)))
        let first = sender.takeSegments(at: .zero)
        #expect(first.map(\.payload.count).reduce(0, +) == ReliableStream.windowBytes)
        #expect(sender.takeSegments(at: .zero).isEmpty)
        for segment in first { #expect(try receiver.receive(segment, at: .zero).isEmpty) }
        for segment in receiver.takeSegments(at: .zero) {
            _ = try sender.receive(segment, at: .zero)
        }
        #expect(sender.takeSegments(at: .zero).first?.sequence == UInt64(first.count))
    }

    @Test func heartbeatsDoNotHideAPeerThatAcknowledgesNothing() throws {
        var stream = ReliableStream(at: .zero)
        let heartbeat = Segment(acknowledged: 0, sequence: 0, payload: .empty)
        stream.send("a")
        _ = stream.takeSegments(at: Instant(1))
        _ = try stream.receive(heartbeat, at: Instant(9))
        #expect(stream.stalledSince == Instant(1))
    }

    @Test func protocolViolationsAreErrors() {
        let huge = ByteSlice([0xff, 0xff, 0xff, 0xff] as [UInt8])
        for segment in [
            Segment(acknowledged: 1, sequence: 0, payload: .empty),
            Segment(acknowledged: 0, sequence: 0, payload: huge),
        ] {
            var stream = ReliableStream(at: .zero)
            #expect(throws: DecodeError.self) { try stream.receive(segment, at: .zero) }
        }
    }
}
