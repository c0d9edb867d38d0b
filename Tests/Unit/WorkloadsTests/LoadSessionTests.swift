import MartletClientCore
import MartletEtcdWire
import MartletModel
import NIOCore
import NIOEmbedded
import Testing

@testable import MartletWorkloads

/// A session against a server that answers when it is told to.
struct LoadSessionTests {
    @Test func aClosedLoopKeepsItsPlacesBusyUntilTheCountIsReached() throws {
        let pair = try Pair(outstanding: 4, count: 10)
        var rounds: [Int] = []
        while !pair.hasEnded {
            try pair.pass()
            rounds.append(pair.server.waiting.count)
            pair.server.answerAll(.ok)
            try pair.pass()
        }
        #expect(rounds == [4, 4, 2])
        #expect(pair.report?.completed == 10)
        #expect(pair.report?.latency.count == 10)
        #expect(pair.report?.errors == 0)
    }

    @Test func whatIsRefusedIsCountedByItsCode() throws {
        let pair = try Pair(outstanding: 3, count: 3)
        try pair.pass()
        pair.server.answerAll(.unavailable)
        try pair.pass()
        #expect(pair.hasEnded)
        #expect(pair.report?.refused == ["14": 3])
        #expect(pair.report?.completed == 0)
    }

    @Test func anAnswerWithoutWhatWasAskedForIsNone() throws {
        let pair = try Pair(.get, outstanding: 1, count: 1)
        try pair.pass()
        pair.server.answerAll(.ok)
        try pair.pass()
        #expect(pair.report?.refused == ["15": 1])
    }

    @Test func inAnOpenLoopLatenciesCountFromTheTimeThatWasMeant() throws {
        let pair = try Pair(outstanding: 1, count: 2, rate: 1_000, lateBy: 5_001_000_000)
        for _ in 0..<2 {
            #expect(!pair.hasEnded)
            try pair.pass()
            #expect(pair.server.waiting.count == 1)
            pair.server.answerAll(.ok)
            try pair.pass()
        }
        #expect(pair.hasEnded)
        #expect(pair.report?.completed == 2)
        #expect(pair.report?.latency.quantile(0.01) ?? 0 >= 5_000_000_000)
    }

    @Test func whatALostConnectionLeavesIsNotAnswered() throws {
        let pair = try Pair(outstanding: 2, count: 7)
        try pair.pass()
        _ = try pair.channel.finish(acceptAlreadyClosed: true)
        #expect(pair.hasEnded)
        #expect(pair.report?.unanswered == 7)
    }
}

/// A session in its channel, and the server that it talks to.
private final class Pair {
    let channel = EmbeddedChannel()
    let server = Server()
    private(set) var report: LoadReport?

    var hasEnded: Bool { report != nil }

    init(
        _ operation: Workload.Operation = .put,
        outstanding: Int,
        count: Int,
        rate: Double? = nil,
        lateBy delay: UInt64 = 0
    ) throws {
        var load = KVLoad([], keyspace: nil, ClientAccess())
        load.workload = Workload(
            count: count,
            rate: rate,
            isEvenlySpaced: true,
            weights: [operation: 1]
        )
        load.outstanding = outstanding
        let session = LoadSession(load, load.template, authority: "test", LoadSession.Progress())
        try channel.pipeline.syncOperations.addHandler(session)
        try channel.connect(to: SocketAddress(ipAddress: "127.0.0.1", port: 1)).wait()
        try pass()
        session.run(LoadLoop(load.workload, start: Uptime.now - delay), on: channel.eventLoop)
            .assumeIsolated().whenSuccess { self.report = $0 }
    }

    /// Carries bytes both ways until neither side has any.
    func pass() throws {
        var isMoving = true
        while isMoving {
            isMoving = false
            while let bytes = try channel.readOutbound(as: ByteBuffer.self) {
                isMoving = true
                bytes.withUnsafeReadableBytes { server.receive($0) }
            }
            let answer = server.http.takeOutput()
            if !answer.isEmpty {
                isMoving = true
                try channel.writeInbound(ByteBuffer(bytes: answer))
            }
        }
    }
}

private final class Server: HTTP2EventSink {
    let http = HTTP2Connection(role: .server, paths: PathTable(["/etcdserverpb.KV/Put"]))
    private(set) var waiting: [StreamID] = []

    func receive(_ bytes: UnsafeRawBufferPointer) {
        http.receive(bytes, atMilliseconds: 0, into: self)
    }

    func answerAll(_ status: GRPCStatusCode) {
        for stream in waiting {
            if status == .ok {
                http.respondUnary(stream, ByteSlice([10, 0]))
            } else {
                http.sendTrailers(stream, status, "no")
            }
        }
        waiting = []
    }

    func bodyReceived(_ stream: StreamID, _ bytes: UnsafeRawBufferPointer, endStream: Bool) {
        if endStream { waiting.append(stream) }
    }

    func streamReset(_ stream: StreamID, _ code: HTTP2ErrorCode) {}
    func connectionFailed(_ failure: HTTP2Failure) {}
}
