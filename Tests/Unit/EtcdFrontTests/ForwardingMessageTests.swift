import MartletModel
import MartletNodeRuntime
import Testing

@testable import MartletEtcdFront

@Suite struct ForwardingMessageTests {
    @Test func linkSignalsKeepTheirReleasedEncoding() throws {
        let segment = ReliableStream.Segment(acknowledged: 5, sequence: 6, payload: "a")
        let notes: [(LinkSignal, Bool, HolderState?, [UInt8])] = [
            (.open, true, nil, [1]),
            (.accept(token: 3), false, nil, [2, 3]),
            (.refuse, false, nil, [3]),
            (.segment(segment, token: 3), true, nil, [4, 3, 5, 6, 1, 97]),
            (.segment(segment, token: 3), false, .draining, [5, 3, 2, 5, 6, 1, 97]),
            (.close(token: 3), true, nil, [6, 3]),
            (.close(token: 3), false, nil, [7, 3]),
        ]
        for (signal, isFromOrigin, state, body) in notes {
            let bytes = ByteSlice([0xe7, 9, 7] + body)
            let note = ForwardingMessage(
                group: GroupID(9),
                id: 7,
                body: .link(signal, isFromOrigin: isFromOrigin),
                holderState: state
            )
            #expect(note.encoded == bytes)
            #expect(try ForwardingMessage(decoding: bytes) == note)
        }
    }
}
