import MartletModel
import MartletNodeRuntime
import Testing

@testable import MartletCacheFront

@Suite struct CacheMessageTests {
    @Test func linkSignalsKeepTheirReleasedEncoding() throws {
        let segment = ReliableStream.Segment(acknowledged: 5, sequence: 6, payload: "a")
        let notes: [(LinkSignal, Bool, [UInt8])] = [
            (.open, true, [0xf1, 0x11, 7]),
            (.segment(segment), true, [0xf1, 0x12, 7, 5, 6, 1, 97]),
            (.segment(segment), false, [0xf1, 0x13, 7, 5, 6, 1, 97]),
            (.close(), false, [0xf1, 0x14, 7]),
        ]
        for (signal, isFromOrigin, bytes) in notes {
            let message = CacheMessage.link(7, signal, shard: 2, isFromOrigin: isFromOrigin)
            #expect(message.encoded == ByteSlice(bytes))
            #expect(try CacheMessage(decoding: ByteSlice(bytes)) == message)
        }
        let accept = CacheMessage.link(7, .accept(), shard: 2, isFromOrigin: false)
        #expect(accept.encoded == ByteSlice([0xf1, 0x13, 7, 0, 0, 0]))
    }
}
