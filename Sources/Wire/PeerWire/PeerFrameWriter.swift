public import MartletModel
internal import MartletRaftCore

/// Gathers what one node has to say to another into a frame.
///
/// Long payloads are not copied: the frame comes out as slices, of which they are some.
public struct PeerFrameWriter: Sendable {
    private var writer: ByteWriter

    /// What comes between the bytes that were written, and before which of them.
    private var inserts: [(position: Int, slice: ByteSlice, checksum: UInt32?)] = []
    private var insertedBytes = 0
    private var context = PeerFrameContext()
    private let source: NodeID

    /// Knows the CRC-32C of some long commands without a look at their bytes.
    ///
    /// It is never asked about snapshot chunks or notes, whose bytes may look like any command.
    private let knownChecksum: @Sendable (ByteSlice) -> UInt32?

    /// How large the last frame was; the next one's memory is taken at once.
    private var expectedBytes = 256

    public private(set) var itemCount = 0

    public init(
        source: NodeID,
        knownChecksum: @escaping @Sendable (ByteSlice) -> UInt32? = { _ in nil }
    ) {
        self.source = source
        self.knownChecksum = knownChecksum
        writer = ByteWriter(capacity: expectedBytes)
        begin()
    }

    public var isEmpty: Bool { itemCount == 0 }

    /// Bytes so far; the checksum is not among them.
    public var count: Int { writer.count + insertedBytes }

    /// The frame is large enough to be sent: finish it before the next item.
    public var isFull: Bool { count >= Limits.frameBytesGoal }

    /// The frame, whose bytes are handed over, not copied; the writer begins the next.
    public mutating func finish() -> ByteSlices {
        let frame = seal()
        expectedBytes = min(max(writer.count + 64, 256), Limits.frameBytesGoal)
        writer = ByteWriter(capacity: expectedBytes)
        inserts.removeAll(keepingCapacity: true)
        insertedBytes = 0
        context = PeerFrameContext()
        itemCount = 0
        begin()
        return frame
    }

    /// All that was written, and its checksum.
    private mutating func seal() -> ByteSlices {
        var checksum = CRC32C()
        guard !inserts.isEmpty else {
            checksum.add(writer.bytes)
            writer.integer(checksum.value)
            return ByteSlices(writer.slice)
        }
        let own = writer.slice
        var frame = ByteSlices()
        var start = 0
        for (position, slice, known) in inserts {
            frame.append(own[start..<position])
            checksum.add(own[start..<position])
            frame.append(slice)
            checksum.add(slice, checksum: known)
            start = position
        }
        frame.append(own[start..<own.count])
        checksum.add(own[start..<own.count])
        var end = ByteWriter(capacity: 4)
        end.integer(checksum.value)
        frame.append(end.slice)
        return frame
    }

    private func copiedBytes(of payload: ByteSlice) -> Int {
        payload.count <= Limits.copiedPayloadBytesMax ? payload.count : 0
    }

    private mutating func payload(_ payload: ByteSlice, isCommand: Bool) {
        guard payload.count > Limits.copiedPayloadBytesMax else { return writer.slice(payload) }
        inserts.append((writer.count, payload, isCommand ? knownChecksum(payload) : nil))
        insertedBytes += payload.count
    }

    private mutating func lengthPrefixed(_ payload: ByteSlice, isCommand: Bool = false) {
        writer.varint(UInt64(payload.count))
        self.payload(payload, isCommand: isCommand)
    }

    private mutating func append(_ heartbeat: NodeHeartbeat) {
        let flags = heartbeat.heard == nil ? 0 : PeerFrameFormat.first
        head(.nodeHeartbeat, GroupID(context.group), flags: flags)
        writer.varint(heartbeat.boots)
        writer.integer(heartbeat.start)
        append(heartbeat.watermark)
        guard let heard = heartbeat.heard else { return }
        writer.integer(heard.start)
        append(heard.watermark)
    }

    private mutating func append(_ watermark: DiskWatermark) {
        writer.integer(watermark.incarnation.number)
        writer.varint(watermark.batch)
    }

    public mutating func append(_ item: PeerItem) {
        itemCount += 1
        switch item {
        case .nodeHeartbeat(let heartbeat): append(heartbeat)
        case .watermark(let watermark):
            head(.watermark, GroupID(context.group))
            append(watermark)
        case .leads(let group, let term):
            head(.leads, group)
            writer.varint(term.number)
        case .raft(let group, let message):
            append(message, of: group)
        case .proposal(let group, let proposal):
            writer.reserve(PeerFrameFormat.itemBytesMax + copiedBytes(of: proposal.payload))
            head(.proposal, group)
            writer.varint(proposal.term.number)
            writer.varint(proposal.sequence)
            lengthPrefixed(proposal.payload, isCommand: true)
        case .proposalRefused(let group, let sequence, let reason):
            head(.proposalRefused, group)
            writer.varint(sequence)
            writer.byte(reason.rawValue)
        case .proposalReturned(let group, let sequence, let payload):
            head(.proposalReturned, group)
            writer.varint(sequence)
            lengthPrefixed(payload)
        case .read(let group, let sequence, let isWitness):
            head(.read, group, flags: isWitness ? PeerFrameFormat.first : 0)
            writer.varint(sequence)
        case .readReply(let group, let sequence, let index):
            head(.readReply, group, flags: index == nil ? 0 : PeerFrameFormat.first)
            writer.varint(sequence)
            if let index { writer.varint(index.number) }
        case .witnessedReadReply(let group, let sequence, let index, let term):
            head(.witnessedReadReply, group)
            writer.varint(sequence)
            writer.varints(index.number, term.number)
        case .snapshotChunk(let group, let chunk):
            head(.snapshotChunk, group)
            append(chunk)
        case .snapshotProgress(let group, let progress):
            head(.snapshotProgress, group)
            writer.varint(progress.index.number)
            writer.varint(progress.received)
            writer.byte(progress.verdict.rawValue)
        case .note(let note):
            writer.reserve(PeerFrameFormat.itemBytesMax + copiedBytes(of: note))
            head(.note, GroupID(context.group))
            lengthPrefixed(note)
        }
    }

    private mutating func begin() {
        writer.byte(PeerFrameFormat.version)
        writer.integer(source.number)
    }

    private mutating func head(
        _ kind: PeerFrameFormat.Kind,
        _ group: GroupID,
        flags: UInt8 = 0
    ) {
        writer.byte(kind.rawValue | flags)
        writer.varint(PeerFrameFormat.zigzag(group.number &- context.group))
        context.group = group.number
    }

    /// What all messages between replicas begin with.
    private mutating func head(
        _ kind: PeerFrameFormat.Kind,
        _ group: GroupID,
        _ message: Message,
        flags: UInt8 = 0
    ) {
        let isSame = context.source == message.source && context.target == message.target
        head(kind, group, flags: flags | (isSame ? PeerFrameFormat.sameReplicas : 0))
        if !isSame {
            writer.varint(message.source.number)
            writer.varint(message.target.number)
            context.source = message.source
            context.target = message.target
        }
        writer.varint(message.term.number)
    }

    private mutating func append(_ message: Message, of group: GroupID) {
        switch message.body {
        case .requestVote(let request):
            let flags =
                (request.isPreVote ? PeerFrameFormat.first : 0)
                | (request.isTransfer ? PeerFrameFormat.second : 0)
            head(.requestVote, group, message, flags: flags)
            writer.varint(request.lastIndex.number)
            writer.varint(request.lastTerm.number)
        case .voteReply(let reply):
            let flags =
                (reply.isPreVote ? PeerFrameFormat.first : 0)
                | (reply.isGranted ? PeerFrameFormat.second : 0)
            head(.voteReply, group, message, flags: flags)
        case .append(let append):
            let flags = append.wantsReceipt ? PeerFrameFormat.first : 0
            head(.append, group, message, flags: flags)
            self.append(append)
        case .appendReply(.accepted(let matchIndex)):
            head(.appendAccepted, group, message)
            writer.varint(matchIndex.number)
        case .appendReply(.received(let lastIndex)):
            head(.appendReceived, group, message)
            writer.varint(lastIndex.number)
        case .appendReply(.rejected(let previousIndex, let hintIndex, let hintTerm)):
            head(.appendRejected, group, message)
            writer.varint(previousIndex.number)
            writer.varint(hintIndex.number)
            writer.varint(hintTerm.number)
        case .heartbeat(let heartbeat):
            let isLast = heartbeat.isLast ? PeerFrameFormat.second : 0
            head(.heartbeat, group, message, flags: flag(heartbeat.round) | isLast)
            writer.varint(heartbeat.commitIndex.number)
            if let round = heartbeat.round { writer.varint(round.number) }
        case .heartbeatReply(let reply):
            head(.heartbeatReply, group, message, flags: flag(reply.round))
            if let round = reply.round { writer.varint(round.number) }
        case .installSnapshot(let metadata):
            head(.installSnapshot, group, message)
            append(metadata)
        case .timeoutNow:
            head(.timeoutNow, group, message)
        case .repairing(let progress):
            head(.repairing, group, message)
            writer.varint(progress.repair.number)
            writer.varint(progress.heldIndex.number)
        case .repairPoint(let point):
            head(.repairPoint, group, message)
            writer.varint(point.repair.number)
            writer.varint(point.index.number)
        }
    }

    private func flag(_ round: ReadRound?) -> UInt8 { round == nil ? 0 : PeerFrameFormat.first }

    /// Writes no indexes, as entries follow each other; a leader's terms rarely change, so they are
    /// written as differences.
    ///
    /// Entries beyond the limit stay behind: a shorter append is as true, and the follower's reply
    /// says where to go on.
    private mutating func append(_ append: AppendEntries) {
        let entries = append.entries.prefix(Limits.entriesPerAppendMax)
        var expected = PeerFrameFormat.itemBytesMax
        for entry in entries {
            expected += PeerFrameFormat.entryBytes + copiedBytes(of: entry.payload)
        }
        writer.reserve(expected)
        writer.varint(append.previousIndex.number)
        writer.varint(append.previousTerm.number)
        writer.varint(append.commitIndex.number)
        writer.varint(UInt64(entries.count))
        var index = append.previousIndex.number
        var term = append.previousTerm.number
        for entry in entries {
            index &+= 1
            precondition(entry.index.number == index, "entry \(entry.index) is sent as \(index)")
            writer.byte(entry.kind.rawValue)
            writer.varints(
                PeerFrameFormat.zigzag(entry.term.number &- term),
                UInt64(entry.payload.count)
            )
            payload(entry.payload, isCommand: entry.kind == .command)
            term = entry.term.number
        }
    }

    private mutating func append(_ chunk: SnapshotChunk) {
        append(chunk.metadata)
        writer.varint(chunk.term.number)
        writer.varint(chunk.leader.number)
        writer.varint(chunk.offset)
        writer.varint(chunk.totalBytes)
        lengthPrefixed(chunk.bytes)
    }

    private mutating func append(_ metadata: SnapshotMetadata) {
        writer.varint(metadata.index.number)
        writer.varint(metadata.term.number)
        append(metadata.configuration.voters)
        append(metadata.configuration.outgoingVoters)
        append(metadata.configuration.learners)
    }

    private mutating func append(_ replicas: [ReplicaID]) {
        precondition(replicas.count <= Limits.replicasPerListMax, "\(replicas.count) replicas")
        writer.varint(UInt64(replicas.count))
        for replica in replicas { writer.varint(replica.number) }
    }
}
