import MartletModel
import MartletPeerWire
import MartletRaftCore
import NIOCore

@testable import MartletGroups
@testable import MartletSystemEnvironment

/// What another node of the cluster, or whoever reaches its port, may send.
extension FuzzTarget {
    static let peerTargets: [FuzzTarget] = [
        FuzzTarget("peer-hello", samples: { [hello] }, peerHello),
        FuzzTarget("member-roster", bytesPerByte: 16, samples: { [roster] }, memberRoster),
        // An entry is 64 bytes, for three on the wire; `entriesPerAppendMax` bounds them.
        FuzzTarget("peer-frame", bytesPerByte: 128, samples: peerFrameSamples, peerFrame),
        FuzzTarget("peer-stream", bytesPerByte: 16, samples: peerStreamSamples, peerStream),
        FuzzTarget("election-notes", samples: electionNoteSamples, electionNotes),
    ]

    private static func electionNoteSamples() -> [ByteSlice] {
        var slept = GroupMessage.sleptTime.writer(for: GroupID(1024))
        slept.slice(ByteSlice([3, 2, 50, 0] as [UInt8]))
        return [LeaderRequestNote(group: GroupID(1024), isOneOfMany: true).encoded, slept.slice]
    }

    private static func electionNotes(_ input: ByteSlice, _ run: FuzzRun) {
        if let note = run.decoding({ try? LeaderRequestNote(decoding: input) }) {
            let again = try? LeaderRequestNote(decoding: note.encoded)
            run.expect(again == note, "\(note) changed in a round trip")
        }
        if let note = run.decoding({ try? SleptTimeNote(decoding: input) }) {
            let again = try? SleptTimeNote(decoding: note.encoded)
            run.expect(again == note, "\(note) changed in a round trip")
        }
    }

    private static let hello = PeerHello(
        cluster: ClusterID(5),
        source: NodeID(1),
        target: NodeID(2)
    ).encoded

    private static func peerHello(_ input: ByteSlice, _ run: FuzzRun) {
        // As it came, and as if its checksum were right.
        let unsealed = input[0..<min(input.count, PeerHello.byteCount - 4)]
        for bytes in [input, unsealed.sealed] {
            guard let hello = try? PeerHello(decoding: bytes) else { continue }
            run.expect(PeerHello.canBegin(with: bytes), "a hello that cannot begin")
            let again = try? PeerHello(decoding: hello.encoded)
            run.expect(again == hello, "\(hello) came back changed")
        }
    }

    private static let roster = MemberRoster(
        appliedIndex: LogIndex(9),
        members: [
            MemberRoster.Member(id: NodeID(1), name: "n1", peerURL: "https://n1:2380"),
            MemberRoster.Member(id: NodeID(2), name: "", peerURL: "https://n2:2380"),
        ]
    ).encoded

    private static func memberRoster(_ input: ByteSlice, _ run: FuzzRun) {
        for bytes in [input, input[0..<max(0, input.count - 4)].sealed] {
            let decoded = run.decoding(of: bytes) { try? MemberRoster(decoding: bytes) }
            guard let decoded else { continue }
            let again = try? MemberRoster(decoding: decoded.encoded)
            run.expect(again == decoded, "\(decoded) changed in a round trip")
        }
    }

    private static func peerFrameSamples() -> [ByteSlice] {
        let group = GroupID(3)
        let mark = SnapshotMetadata(
            index: LogIndex(9),
            term: Term(2),
            configuration: GroupConfiguration(voters: [ReplicaID(1), ReplicaID(2)])
        )
        let entry = Entry(index: LogIndex(5), term: Term(2), kind: .command, payload: "payload")
        let bodies: [Message.Body] = [
            .append(
                AppendEntries(
                    previousIndex: LogIndex(4),
                    previousTerm: Term(2),
                    entries: [entry],
                    commitIndex: LogIndex(4)
                )
            ),
            .appendReply(.accepted(matchIndex: LogIndex(5))), .installSnapshot(mark), .timeoutNow,
        ]
        let messages = bodies.map { body in
            let message = Message(
                source: ReplicaID(1),
                target: ReplicaID(2),
                term: Term(2),
                body: body
            )
            return PeerItem.raft(group, message)
        }
        let chunk = SnapshotChunk(
            metadata: mark,
            term: Term(2),
            leader: ReplicaID(1),
            offset: 0,
            totalBytes: 5,
            bytes: "bytes"
        )
        let forwarded = ForwardedProposal(term: Term(2), sequence: 7, payload: "payload")
        return [
            frame(messages), frame([.proposal(group, forwarded), .read(group, sequence: 8)]),
            frame([.readReply(group, sequence: 8, index: LogIndex(5))]),
            frame([.proposalReturned(group, sequence: 7, payload: "payload")]),
            frame([.snapshotChunk(group, chunk), .note("note")]),
        ].map { $0[1..<$0.count - 4] }
    }

    private static func frame(_ items: [PeerItem]) -> ByteSlice {
        var writer = PeerFrameWriter(source: NodeID(1))
        for item in items { writer.append(item) }
        return writer.finish().joined
    }

    /// The input is a frame without its version and its checksum, which no fuzzer would guess.
    private static func peerFrame(_ input: ByteSlice, _ run: FuzzRun) {
        _ = try? PeerFrameReader(input)
        guard let (source, items) = run.decoding({ items(in: input.prefixed(1).sealed) }) else {
            return
        }
        var writer = PeerFrameWriter(source: source)
        for item in items { writer.append(item) }
        guard let again = self.items(in: writer.finish().joined) else {
            return run.expect(false, "what we encoded is refused")
        }
        run.expect(again.source == source && again.items == items, "items came back changed")
    }

    private static func items(in frame: ByteSlice) -> (source: NodeID, items: [PeerItem])? {
        do throws(DecodeError) {
            var reader = try PeerFrameReader(frame)
            var items: [PeerItem] = []
            while let item = try reader.next() { items.append(item) }
            return (reader.source, items)
        } catch {
            return nil
        }
    }
}

extension FuzzTarget {
    private static func peerStreamSamples() -> [ByteSlice] {
        var buffer = ByteBuffer.ping
        buffer.writeFrame(ByteSlices("a frame"))
        return [.joined([hello, ByteSlice(Array(buffer.readableBytesView))])]
    }

    /// Behind a whole hello, or an input's own.
    private static func peerStream(_ input: ByteSlice, _ run: FuzzRun) {
        for bytes in [input, ByteSlice.joined([hello, input])] {
            var whole = Stream()
            run.decoding(of: bytes) { whole.hear(bytes) }
            var pieces = Stream()
            for place in 0..<bytes.count { pieces.hear(bytes[place..<place + 1]) }
            run.expect(whole == pieces, "fragments changed what a peer said")
        }
    }

    private struct Stream: Equatable {
        private var assembler = FrameAssembler()
        private var hello: PeerHello?
        private var items: [FrameAssembler.Item] = []
        private var isRefused = false

        mutating func hear(_ bytes: ByteSlice) {
            guard !isRefused else { return }
            var arrived = ByteBuffer(bytes: bytes.array).readableBytesView
            do {
                if hello == nil { hello = try assembler.hello(from: &arrived) }
                guard hello != nil else { return }
                while let item = try assembler.next(from: &arrived) { items.append(item) }
            } catch {
                isRefused = true
            }
        }

        static func == (left: Stream, right: Stream) -> Bool {
            left.hello == right.hello && left.items == right.items
                && left.isRefused == right.isRefused
        }
    }
}
