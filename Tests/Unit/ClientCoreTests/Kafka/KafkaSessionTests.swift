import MartletModel
import NIOCore
import NIOEmbedded
import Synchronization
import Testing

@testable import MartletClientCore

struct KafkaSessionTests {
    /// A session whose channel is the test's.
    private final class Pair {
        let channel = EmbeddedChannel()
        let session = KafkaSession()
        let answers = Answers()

        init() throws {
            try channel.pipeline.syncOperations.addHandler(session)
            try channel.connect(to: SocketAddress(ipAddress: "127.0.0.1", port: 1)).wait()
        }

        /// Sends a request of 12 bytes; what comes back is kept.
        func send() {
            let frame = ByteSlice([UInt8](repeating: 0, count: 12))
            session.send([frame], timeout: .seconds(5)) { [answers] in answers.add($0) }
        }

        func receive(_ bytes: [UInt8]) throws {
            try channel.writeInbound(ByteBuffer(bytes: bytes))
        }
    }

    private final class Answers: Sendable {
        private let list = Mutex<[KafkaSession.Answer]>([])

        func add(_ answer: KafkaSession.Answer) { list.withLock { $0.append(answer) } }

        var texts: [String] {
            list.withLock { list in
                list.map { answer in
                    switch answer {
                    case .success(let frame): "\(frame.array.dropFirst(4))"
                    case .failure(let error): "\(error)"
                    }
                }
            }
        }
    }

    @Test func answersInPiecesComeToTheirRequests() throws {
        let pair = try Pair()
        pair.send()
        pair.send()
        let both: [UInt8] = [0, 0, 0, 5, 0, 0, 0, 1, 7, 0, 0, 0, 6, 0, 0, 0, 2, 8, 9]
        for byte in both { try pair.receive([byte]) }
        #expect(pair.answers.texts == ["[7]", "[8, 9]"])
    }

    @Test func requestsCarryTheirNumbers() throws {
        let pair = try Pair()
        pair.send()
        pair.send()
        let numbers = try (0..<2).map { _ in
            try pair.channel.readOutbound(as: ByteBuffer.self)?.getInteger(at: 8, as: Int32.self)
        }
        #expect(numbers == [1, 2])
    }

    @Test func anAnswerThatNobodyAskedForEndsAll() throws {
        let pair = try Pair()
        pair.send()
        try pair.receive([0, 0, 0, 4, 0, 0, 0, 9])
        #expect(pair.answers.texts.count == 1)
        #expect(!pair.channel.isActive)
    }

    @Test func anotherProtocolIsNotTakenForALength() throws {
        let pair = try Pair()
        pair.send()
        try pair.receive([UInt8]("HTTP/1.1".utf8))
        #expect(pair.answers.texts == ["invalidResponse(\"invalid frame size 1213486160\")"])
    }

    @Test func throttlingHoldsNewRequestsAndExtendsTimeouts() throws {
        let pair = try Pair()
        pair.send()
        _ = try pair.channel.readOutbound(as: ByteBuffer.self)
        pair.session.throttle(for: .seconds(10))
        pair.send()
        pair.channel.embeddedEventLoop.advanceTime(by: .seconds(9))
        #expect(try pair.channel.readOutbound(as: ByteBuffer.self) == nil)
        pair.channel.embeddedEventLoop.advanceTime(by: .seconds(2))
        #expect(try pair.channel.readOutbound(as: ByteBuffer.self) != nil)
        #expect(pair.answers.texts.isEmpty)
        pair.channel.embeddedEventLoop.advanceTime(by: .seconds(5))
        #expect(pair.answers.texts == ["timedOut", "timedOut"])
    }

    @Test func aRequestHeldDuringALoginIsKnownNotToHaveBeenSent() throws {
        let pair = try Pair()
        pair.session.setLoggingIn(true)
        pair.send()
        #expect(try pair.channel.readOutbound(as: ByteBuffer.self) == nil)
        pair.session.end(.connectionLost)
        #expect(pair.answers.texts == ["unreachable(\"the connection is closed\")"])
    }

    @Test func whoWaitsTooLongHearsThatNothingIsKnown() throws {
        let pair = try Pair()
        pair.send()
        pair.channel.embeddedEventLoop.advanceTime(by: .seconds(6))
        #expect(pair.answers.texts == ["timedOut"])
    }
}
