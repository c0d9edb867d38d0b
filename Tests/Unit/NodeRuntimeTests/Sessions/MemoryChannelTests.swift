import MartletModel
import MartletNodeRuntime
import Testing

struct MemoryChannelTests {
    /// Echoes its input, and reads only while it can write.
    private final class Echo: ProtocolSession {
        var channel: (any SessionChannel)?
        var allowsHalfClosure = false
        var received: [UInt8] = []
        var closeCount = 0

        var acceptsInput: Bool { channel?.isWritable == true }

        func channelOpened(_ channel: any SessionChannel) { self.channel = channel }

        func receive(_ bytes: UnsafeRawBufferPointer) {
            received += bytes
            channel?.write(bytes)
        }

        func readCompleted() { channel?.flush() }
        func channelBecameWritable() { channel?.resumeReading() }

        func inputClosed() {
            channel?.write(ByteSlice([0]))
            channel?.closeWhenFlushed()
        }

        func channelClosed() { closeCount += 1 }
    }

    private let session = Echo()

    @Test func aSlowReaderPausesInput() {
        let channel = MemoryChannel(session)
        channel.highWaterBytes = 2
        channel.send([1, 2])
        channel.send([3])
        #expect(channel.isReadPaused)
        #expect(session.received == [1, 2])
        #expect(channel.takeOutput() == [1, 2])
        #expect(channel.poll())
        #expect(channel.takeOutput() == [3])
    }

    @Test func aDisconnectDeliversBufferedInput() {
        let channel = MemoryChannel(session)
        channel.highWaterBytes = 1
        channel.send([1])
        channel.send([2])
        channel.disconnect()
        channel.close()
        #expect(session.received == [1, 2])
        #expect(session.closeCount == 1)
    }

    @Test(arguments: [false, true])
    func theEndOfInputClosesUnlessHalfClosureIsAllowed(_ isAllowed: Bool) {
        session.allowsHalfClosure = isAllowed
        let channel = MemoryChannel(session)
        channel.send([1])
        channel.shutDownInput()
        #expect(channel.takeOutput() == (isAllowed ? [1, 0] : [1]))
        #expect(!channel.isOpen)
    }
}
