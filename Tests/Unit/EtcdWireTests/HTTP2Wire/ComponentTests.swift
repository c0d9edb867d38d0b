import MartletModel
import Testing

@testable import MartletEtcdWire

private struct Callback: FrameHandler {
    let body: (Frame) -> Void

    func handle(_ frame: Frame) { body(frame) }
}

/// The frames after an opening SETTINGS, as a reader delivers them from reads of `size` bytes.
private func parsed(
    _ bytes: [UInt8],
    size: Int = 1 << 20
) throws -> [(stream: UInt32, payload: [UInt8])] {
    let (reader, input) = (FrameReader(expectsPreface: false), RawFrame.settings() + bytes)
    var frames: [(stream: UInt32, payload: [UInt8])] = []
    for start in stride(from: 0, to: input.count, by: size) {
        try input[start...].prefix(size).withUnsafeBytes { part in
            try reader.read(part, Callback { frames.append(($0.stream, Array($0.payload))) })
        }
    }
    return Array(frames.dropFirst())
}

struct FrameReaderTests {
    @Test(arguments: [1, 7, 100])
    func aHeaderBlockArrivesAsOneFrameWithoutPaddingOrPriority(size: Int) throws {
        let first = RawFrame.frame(1, 0x28, 3, [2, 0, 0, 0, 0, 9, 1, 2, 0, 0])
        let frames = try parsed(first + RawFrame.frame(9, 4, 3, [3]), size: size)
        #expect(frames.map(\.payload) == [[1, 2, 3]])
        #expect(throws: HTTP2Failure(.protocolError, "a header block was interrupted")) {
            try parsed(first + RawFrame.frame(9, 4, 5, [3]), size: size)
        }
    }

    @Test func closingFromAHandlerDiscardsTheRest() throws {
        let reader = FrameReader(expectsPreface: false)
        var count = 0
        let closing = Callback { _ in
            count += 1
            reader.close()
        }
        let input = RawFrame.settings() + RawFrame.settings() + [0]
        try input.withUnsafeBytes { try reader.read($0, closing) }
        #expect(count == 1 && reader.pending.isEmpty)
    }
}

struct FrameWriterTests {
    private let frames = FrameWriter(sendsPreface: false)

    @Test func aMessageAboveTheLimitLeavesNoOutput() {
        for limit in [5, 6] { _ = frames.writeMessage(stream: 1, limit: limit) { $0.byte(7) } }
        #expect(frames.take() == RawFrame.data(1, [0, 0, 0, 0, 1, 7]))
    }

    @Test func framesWrittenWhileDrainingAreKept() {
        frames.writeSettings([])
        frames.drain { _ in frames.writeSettings([], flags: .acknowledge) }
        #expect(frames.take() == RawFrame.settingsAcknowledgement)
    }
}

struct HeaderWriterTests {
    /// The longer token needs CONTINUATION frames.
    @Test(arguments: [10, 40_000])
    func aRepeatedRequestGoesEntirelyToItsOwnStream(tokenBytes: Int) throws {
        let frames = FrameWriter(sendsPreface: false)
        let headers = HeaderWriter(frames)
        var request = OutgoingRequest(path: "/a", authority: "b")
        request.secrets = [
            HeaderField("token", ByteSlice([UInt8](repeating: 120, count: tokenBytes)))
        ]
        var repeated = RepeatedRequest(request)
        for stream: UInt32 in [1, 3, 5] { headers.write(&repeated, stream: stream) }
        let blocks = try parsed(frames.take())
        #expect(blocks.map(\.stream) == [1, 3, 5])
        #expect(blocks[1].payload == blocks[2].payload)
    }
}

struct StreamMultiplexerTests {
    private let frames = FrameWriter(sendsPreface: false)
    private let streams: StreamMultiplexer

    /// Streams 1 and 3 each have 20,000 bytes behind a closed window.
    init() throws {
        streams = StreamMultiplexer(
            role: .client,
            settings: HTTP2Settings(),
            frames: frames,
            headers: HeaderWriter(frames),
            budgets: FloodBudgets(HTTP2Settings())
        )
        try streams.changeStreamWindows(to: 0)
        for id: UInt32 in [1, 3] {
            streams.open(id) { _ in }
            let body = ByteSlice([UInt8](repeating: 0, count: 20_000))
            _ = streams.sendBody(try #require(streams.slot(of: id)), body, endStream: true)
        }
    }

    @Test func streamsAlternateWithinTheirWindows() throws {
        try streams.changeStreamWindows(to: 19_000)
        streams.pump()
        #expect(try parsed(frames.take()).map(\.stream) == [1, 3, 1, 3])
        #expect(streams.queuedBytes == 2_000)
    }

    @Test func aRemovedStreamSendsNothingAndFreesItsQueue() throws {
        try streams.changeStreamWindows(to: 20_000)
        streams.remove(try #require(streams.slot(of: 1)))
        streams.pump()
        #expect(try parsed(frames.take()).map(\.stream) == [3, 3])
        #expect(streams.queuedBytes == 0)
    }
}
