import MartletCheckers
import MartletModel
import MartletPeerWire
import MartletRaftCore
import Testing

@Suite struct PeerFrameTests {
    @Test func randomItemsSurviveTheWire() throws {
        var random = RandomItems(seed: 1)
        var writer = PeerFrameWriter(source: NodeID(.max))
        for length in 0..<200 {
            let written = (0..<length % 40).map { _ in random.item() }
            for item in written { writer.append(item) }
            #expect(writer.itemCount == written.count)
            let frame = writer.finish().joined
            #expect(try PeerFrameReader(frame).source == NodeID(.max))
            #expect(try items(of: frame) == written)
        }
    }

    @Test func aFurtherGroupsHeartbeatTakesAFewBytes() {
        let source = ReplicaID(0x8123_4567_89ab_cdef)
        let target = ReplicaID(0xfedc_ba98_7654_3210)
        func heartbeat(_ group: UInt64) -> PeerItem {
            let beat = Heartbeat(commitIndex: LogIndex(1_000_000), round: nil)
            return .raft(
                GroupID(group),
                Message(source: source, target: target, term: Term(9), body: .heartbeat(beat))
            )
        }
        let one = frame(of: [heartbeat(500)])
        let thousand = frame(of: (500..<1_500).map(heartbeat))
        #expect((thousand.count - one.count) / 999 <= 6)
    }

    @Test func aChangedByteIsNoticed() {
        var random = RandomItems(seed: 2)
        let original = frame(of: (0..<10).map { _ in random.item() }).array
        for position in original.indices {
            var changed = original
            changed[position] ^= 0x10
            #expect(throws: DecodeError.self) { try PeerFrameReader(ByteSlice(changed)) }
        }
    }

    @Test func everyCutIsAnError() {
        var random = RandomItems(seed: 3)
        let whole = frame(of: (0..<5).map { _ in random.item() })
        for end in 0..<whole.count {
            #expect(throws: DecodeError.self) { try PeerFrameReader(whole[0..<end]) }
        }
    }

    @Test func garbageBehindAGoodChecksumNeverTraps() {
        var random = RandomItems(seed: 4)
        var refused = 0
        for round in 0..<20_000 {
            var bytes = frame(of: (0..<3).map { _ in random.item() }).array
            for _ in 0...(round % 4) {
                let position = Int.random(in: 9..<bytes.count, using: &random.numbers)
                bytes[position] = UInt8.random(in: 0...255, using: &random.numbers)
            }
            if round % 5 == 0 {
                bytes = Array(bytes.prefix(Int.random(in: 0..<bytes.count, using: &random.numbers)))
            }
            do {
                _ = try items(of: resealed(bytes))
            } catch {
                refused += 1
            }
        }
        #expect(refused > 1_000)
    }

    @Test func numbersBeyondTheLimitAreRefused() {
        for number in [Limits.numberMax + 1, UInt64.max] {
            let progress = SnapshotProgress(
                index: LogIndex(number),
                received: 0,
                verdict: .more
            )
            #expect(throws: DecodeError.tooLarge("number \(number)")) {
                try items(of: frame(of: [.snapshotProgress(GroupID(1), progress)]))
            }
        }
    }

    @Test func aCountThatLiesTakesNoMemory() {
        var writer = ByteWriter(appendingTo: [1, 0, 0, 0, 0, 0, 0, 0, 0])
        writer.byte(3)
        for number: UInt64 in [2, 1, 2, 5, 0, 0, 0, 1 << 20] { writer.varint(number) }
        writer.integer(UInt32(0))
        #expect(throws: DecodeError.truncated) { try items(of: resealed(writer.bytes)) }
    }

    @Test func anotherFormatIsRefusedWithASentence() {
        var bytes = frame(of: []).array
        bytes[0] = 2
        let expected = DecodeError.malformed("unsupported frame format 2: expected 1")
        #expect(throws: expected) { try PeerFrameReader(resealed(bytes)) }
    }

    @Test func unknownKindsAreRefused() {
        for kind: UInt8 in [0, 12, 15, 29, 31] {
            var writer = ByteWriter(appendingTo: [1, 0, 0, 0, 0, 0, 0, 0, 0, kind, 0])
            writer.integer(UInt32(0))
            #expect(throws: DecodeError.malformed("unknown item kind \(kind)")) {
                try items(of: resealed(writer.bytes))
            }
        }
    }

    @Test func longPayloadsAreSlicesOfTheirFrameAndNotCopied() throws {
        let payloads = [Limits.copiedPayloadBytesMax + 1, 0, 3, 70_000].map { count in
            ByteSlice((0..<count).map { UInt8(truncatingIfNeeded: $0) })
        }
        let notes = payloads.map { PeerItem.note($0) }
        var writer = PeerFrameWriter(source: NodeID(7))
        for item in notes { writer.append(item) }
        let frame = writer.finish()
        var addresses: [UnsafeRawPointer?] = []
        frame.forEach { slice in addresses.append(slice.withUnsafeBytes { $0.baseAddress }) }
        for payload in payloads where payload.count > Limits.copiedPayloadBytesMax {
            #expect(addresses.contains(payload.withUnsafeBytes { $0.baseAddress }))
        }
        #expect(addresses.count == 5, "heads, two payloads, and the checksum")
        #expect(try items(of: frame.joined) == notes)
    }

    @Test func aFrameIsTheSameIfSomeOfItIsSummedAlready() {
        let payload = ByteSlice((0..<70_000).map { UInt8(truncatingIfNeeded: $0 &* 7) })
        let frames = [{ @Sendable _ in nil }, { @Sendable in CRC32C.of($0) }].map { known in
            var writer = PeerFrameWriter(source: NodeID(7), knownChecksum: known)
            let proposal = ForwardedProposal(term: Term(1), sequence: 1, payload: payload)
            for _ in 0..<2 { writer.append(.proposal(GroupID(1), proposal)) }
            return writer.finish().joined
        }
        #expect(frames[0] == frames[1])
    }

    @Test func snapshotChunksAndNotesAreNotMistakenForCommands() throws {
        let bytes = ByteSlice([UInt8](repeating: 64, count: 70_000))
        let mark = SnapshotMetadata(
            index: LogIndex(1),
            term: Term(1),
            configuration: GroupConfiguration(voters: [ReplicaID(1)])
        )
        let chunk = SnapshotChunk(
            metadata: mark,
            term: Term(1),
            leader: ReplicaID(1),
            offset: 0,
            totalBytes: 70_000,
            bytes: bytes
        )
        let sent: [PeerItem] = [.snapshotChunk(GroupID(1), chunk), .note(bytes)]
        var writer = PeerFrameWriter(source: NodeID(7)) { _ in 0 }
        for item in sent { writer.append(item) }
        #expect(try items(of: writer.finish().joined) == sent)
    }

    @Test func aWriterSaysWhenItsFrameIsLargeEnough() {
        var writer = PeerFrameWriter(source: NodeID(1))
        #expect(writer.isEmpty)
        let payload = ByteSlice([UInt8](repeating: 1, count: Limits.frameBytesGoal))
        writer.append(
            .proposal(
                GroupID(1),
                ForwardedProposal(term: Term(1), sequence: 1, payload: payload)
            )
        )
        #expect(writer.isFull)
        _ = writer.finish()
        #expect(writer.isEmpty)
        #expect(!writer.isFull)
    }
}
