import MartletModel
import MartletPeerWire
import Testing

@Suite struct FrameAssemblerTests {
    private func assembled(_ chunks: [[UInt8]]) throws -> [FrameAssembler.Item] {
        var assembler = FrameAssembler()
        var items: [FrameAssembler.Item] = []
        for chunk in chunks {
            var bytes = chunk[...]
            while let item = try assembler.next(from: &bytes) { items.append(item) }
            #expect(bytes.isEmpty)
        }
        return items
    }

    @Test func framesAreCutWhereverTheBytesWereSplit() throws {
        let stream: [UInt8] = [2, 0, 0, 0, 7, 8, 0, 0, 0, 0, 1, 0, 0, 0, 9]
        let expected: [FrameAssembler.Item] = [
            .frame(ByteSlice([7, 8])), .ping, .frame(ByteSlice([9])),
        ]
        #expect(try assembled([stream]) == expected)
        #expect(try assembled(stream.map { [$0] }) == expected)
    }

    @Test func longFramesComeInPartsThatHoldOthersToo() throws {
        let frames = [200_000, 3, 70_000, 1].map { count in
            ByteSlice((0..<count).map { UInt8(truncatingIfNeeded: $0 &* 31 &+ count) })
        }
        let bytes = frames.flatMap { frame in
            (0..<4).map { UInt8(truncatingIfNeeded: frame.count >> (8 * $0)) } + frame.array
        }
        for step in [1 << 20, 65_536, 4_099] {
            let chunks = stride(from: 0, to: bytes.count, by: step).map {
                Array(bytes[$0..<min($0 + step, bytes.count)])
            }
            #expect(try assembled(chunks) == frames.map { .frame($0) }, "in steps of \(step)")
        }
    }

    @Test func aHugeLengthIsRefusedBeforeItsBytesCome() {
        #expect(throws: FrameTooLarge.self) { try assembled([[0xff, 0xff, 0xff, 0xff]]) }
    }
}
