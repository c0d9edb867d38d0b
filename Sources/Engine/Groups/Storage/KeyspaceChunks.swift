internal import MartletEtcdWire
internal import MartletFormats
internal import MartletKeyspace
internal import MartletModel
internal import MartletStorage

/// A keyspace as the chunks of its snapshot, one after the other, made from a copy.
///
/// However large keyspace and values are, no chunk is much larger than `snapshotChunkBytesWanted`:
/// whoever reads it must hold it in memory.
struct KeyspaceChunks: Sendable {
    private let keyspace: Keyspace
    private let importState: KeyspaceImportState?
    private var formerImportID: UInt64?
    private let alarms: [AlarmMember]
    private var access: ArraySlice<AccessRecord>
    private var leases: ArraySlice<LeaseRecord>
    private var isMirrorFlagDue: Bool
    private var isTimelineDue: Bool
    private var revisionMirror: RevisionMirror?
    private var stage = Stage.header

    /// Nil if the chunks hold every version, all of whose values must then be in memory.
    private let files: ValueManifest?

    private enum Stage {
        case header
        case alarms
        case access
        case leases
        case records(SnapshotCursor)
        case importState
        case end
    }

    /// Alarms are left out where the members that raised them will not be, and with them the key that
    /// signs tokens.
    init(_ keyspace: Keyspace, forThisCluster: Bool, files: ValueManifest? = nil) {
        self.files = files
        self.keyspace = keyspace
        revisionMirror = forThisCluster ? keyspace.revisionMirror : nil
        importState = forThisCluster ? keyspace.importState : nil
        formerImportID = forThisCluster ? keyspace.formerImportID : nil
        isMirrorFlagDue = forThisCluster && keyspace.isMirror
        isTimelineDue = forThisCluster && keyspace.timeline.clock != nil
        alarms = forThisCluster ? keyspace.alarms.members : []
        access = keyspace.access.records(withTokenKey: forThisCluster)[...]
        leases = keyspace.leaseRecords[...]
    }

    /// The chunks of an export that precede its records.
    static func exportPreamble(of keyspace: Keyspace) -> [ByteSlice] {
        var chunks = KeyspaceChunks(keyspace, forThisCluster: false)
        var preamble = chunks.next().map { [$0] } ?? []
        while !chunks.access.isEmpty || !chunks.leases.isEmpty, let chunk = chunks.next() {
            preamble.append(chunk)
        }
        return preamble
    }

    /// Nil at the end.
    mutating func next() -> ByteSlice? {
        var chunk = ByteWriter()
        switch stage {
        case .header:
            chunk.byte(SnapshotChunkKind.keyspaceHeader.rawValue)
            KeyspaceCodec.encode(keyspace.snapshotHeader(), takeLeases(), into: &chunk)
            stage = .alarms
        case .alarms where isMirrorFlagDue:
            isMirrorFlagDue = false
            chunk.byte(SnapshotChunkKind.keyspaceMirror.rawValue)
        case .alarms where isTimelineDue:
            isTimelineDue = false
            chunk.byte(SnapshotChunkKind.keyspaceTimeline.rawValue)
            TimelineCodec.encode(keyspace.timeline, into: &chunk)
        case .alarms:
            if let mirror = revisionMirror.take() {
                chunk.byte(SnapshotChunkKind.keyspaceMirror.rawValue)
                chunk.byte(mirror.isPromoted ? 1 : 0)
                chunk.lengthPrefixed(mirror.checkpoint)
                break
            }
            stage = .access
            guard !alarms.isEmpty else { return next() }
            chunk.byte(SnapshotChunkKind.keyspaceAlarms.rawValue)
            KeyspaceCodec.encode(alarms, into: &chunk)
        case .access:
            guard !access.isEmpty else {
                stage = .leases
                return next()
            }
            chunk.byte(SnapshotChunkKind.keyspaceAccess.rawValue)
            while chunk.count < ShardLimits.snapshotChunkBytesWanted, let record = access.popFirst()
            {
                chunk.lengthPrefixed(record.encoded)
            }
        case .leases:
            guard !leases.isEmpty else { return takeLayout() ?? next() }
            chunk.byte(SnapshotChunkKind.keyspaceLeases.rawValue)
            KeyspaceCodec.encode(takeLeases(), into: &chunk)
        case .records(let cursor):
            let (records, next) = keyspace.indexRecords(
                from: cursor,
                limit: ShardLimits.snapshotRecordsPerChunk,
                bytes: ShardLimits.snapshotChunkBytesWanted
            )
            chunk.byte(SnapshotChunkKind.keyspaceRecords.rawValue)
            for indexed in records {
                precondition(indexed.digest == nil, "an evicted value is in no listed file")
                KeyspaceCodec.encode(indexed.record, into: &chunk)
            }
            stage = next.map { .records($0) } ?? .importState
        case .importState: return takeImportState()
        case .end: return nil
        }
        return chunk.slice
    }

    /// The records that follow are those that no file has.
    private mutating func takeLayout() -> ByteSlice? {
        stage = .records(SnapshotCursor())
        guard let files, let layout = keyspace.valueLayout else { return nil }
        stage = .records(files.flushedEnd(of: layout.history))
        var chunk = ByteWriter()
        chunk.byte(SnapshotChunkKind.keyspaceLayout.rawValue)
        chunk.integer(layout.history.seed)
        chunk.varints(layout.history.generation, layout.lastGeneration)
        chunk.varint(UInt64(layout.inlineBytesMax))
        return chunk.slice
    }

    /// The chunks of a running import's content follow this one.
    private mutating func takeImportState() -> ByteSlice? {
        var chunk = ByteWriter()
        chunk.byte(SnapshotChunkKind.keyspaceImport.rawValue)
        if let id = formerImportID.take() {
            chunk.integer(id)
            return chunk.slice
        }
        stage = .end
        switch importState {
        case nil: return nil
        case .finished(let id): chunk.integer(id)
        case .running(let pending):
            chunk.integer(pending.id)
            chunk.integer(pending.chunkCount)
            self = KeyspaceChunks(pending.content, forThisCluster: false, files: files)
        }
        return chunk.slice
    }

    private mutating func takeLeases() -> ArraySlice<LeaseRecord> {
        let taken = leases.prefix(ShardLimits.snapshotLeasesPerChunk)
        leases.removeFirst(taken.count)
        return taken
    }
}

/// The first byte of a snapshot's chunk; the numbers are on disk.
enum SnapshotChunkKind: UInt8 {
    case controlImage = 1
    case keyspaceHeader = 2
    case keyspaceRecords = 3

    /// Leases that found no room in the header's chunk.
    case keyspaceLeases = 4

    /// Only where there are alarms.
    case keyspaceAlarms = 5

    /// A partition's own chunk behind it.
    case partition = 6

    /// A coordinator's own chunk behind it.
    case coordinator = 7

    /// The first of a partition's that has records in segments: which those are.
    case partitionSegments = 8

    /// Users and roles of a keyspace; only where there are any.
    case keyspaceAccess = 9

    /// The ID of a keyspace's last import; if it is running, also its number of chunks, and then all
    /// further chunks are its content.
    case keyspaceImport = 0x20

    /// An empty one marks a mirror's read-only target; any other holds a `RevisionMirror`.
    case keyspaceMirror = 0x21

    /// A `RevisionTimeline`; only after a leader has recorded its clock.
    case keyspaceTimeline = 0x22

    /// A `ValueListing`; the first chunk of a keyspace that uses value files.
    case keyspaceFiles = 0x23

    /// A `ValueLayout`, in place of the records that the files of its history have.
    case keyspaceLayout = 0x24

    /// The chunks of an `EncodedSnapshot`, after an empty one that marks the type.
    case encoded = 0x40

    /// A leading part of the next chunk's content, which is too large for one chunk of the file.
    case fragment = 0x41
}

/// A keyspace that is put together again from its chunks.
struct KeyspaceAssembler {
    /// The keyspace that the chunks are added to.
    private var current: Keyspace?

    /// Set once `current` is the content of an import into `target`.
    private var runningImport: (target: Keyspace, id: UInt64, chunkCount: UInt64)?

    var keyspace: Keyspace? {
        guard let runningImport, let current else { return current }
        var target = runningImport.target
        let (_, id, chunkCount) = runningImport
        target.restore(.running(PendingImport(id: id, chunkCount: chunkCount, content: current)))
        return target
    }

    /// Takes the next chunk, whose kind has been read.
    mutating func receive(
        _ kind: SnapshotChunkKind,
        _ reader: inout ByteReader
    ) throws(DecodeError) {
        switch kind {
        case .controlImage, .partition, .coordinator, .partitionSegments, .encoded, .fragment,
            .keyspaceFiles, .keyspaceLayout:
            throw .malformed("unexpected chunk kind in a keyspace snapshot")
        case .keyspaceHeader:
            guard current == nil else { throw .malformed("duplicate header") }
            current = try Self.keyspace(from: &reader)
            guard reader.isAtEnd else { throw .malformed("trailing bytes after the header") }
        case .keyspaceRecords:
            var records: [SnapshotRecord] = []
            while !reader.isAtEnd { records.append(try KeyspaceCodec.record(from: &reader)) }
            try change { (keyspace) throws(KeyspaceError) in
                for record in records { try keyspace.restore(record) }
            }
        case .keyspaceAlarms:
            let alarms = try KeyspaceCodec.alarms(from: &reader)
            try change { (keyspace) throws(KeyspaceError) in try keyspace.restore(alarms) }
        case .keyspaceAccess:
            var records: [AccessRecord] = []
            while !reader.isAtEnd {
                records.append(try AccessRecord(decoding: try reader.lengthPrefixed()))
            }
            try change { (keyspace) throws(KeyspaceError) in
                for record in records { try keyspace.restore(record) }
            }
        case .keyspaceMirror where !reader.isAtEnd:
            let isPromoted = try reader.byte() != 0
            let mirror = RevisionMirror(
                checkpoint: try reader.lengthPrefixed(),
                isPromoted: isPromoted
            )
            guard reader.isAtEnd else { throw .malformed("trailing bytes after the checkpoint") }
            try change { (keyspace) throws(KeyspaceError) in keyspace.restore(mirror) }
        case .keyspaceMirror:
            try change { (keyspace) throws(KeyspaceError) in keyspace.restoreAsMirror() }
        case .keyspaceTimeline:
            let timeline = try TimelineCodec.timeline(from: &reader)
            try change { (keyspace) throws(KeyspaceError) in try keyspace.restore(timeline) }
        case .keyspaceLeases:
            let leases = try KeyspaceCodec.leases(from: &reader)
            try change { (keyspace) throws(KeyspaceError) in try keyspace.restore(leases) }
        case .keyspaceImport:
            guard runningImport == nil, let target = current else {
                throw .malformed("misplaced import state")
            }
            let id = try reader.integer(UInt64.self)
            if reader.isAtEnd {
                current?.restore(.finished(id: id))
            } else {
                runningImport = (target, id, try reader.integer())
                current = nil
            }
        }
    }

    /// Changes what has been assembled so far, if the header has arrived.
    mutating func modify(_ body: (inout Keyspace) throws -> Void) rethrows {
        guard var taken = current.take() else { return }
        defer { current = taken }
        try body(&taken)
    }

    /// Takes a `keyspaceLayout` chunk, which only a replica's snapshot may have.
    ///
    /// `load` restores the layout, and the versions in its files.
    mutating func receiveLayout(
        _ reader: inout ByteReader,
        load: (ValueLayout, inout Keyspace) -> Void
    ) throws(DecodeError) {
        let history = HistoryID(seed: try reader.integer(), generation: try reader.varint())
        let lastGeneration = try reader.varint()
        guard let inlineBytes = Int(exactly: try reader.varint()), reader.isAtEnd,
            current?.valueLayout == nil, runningImport?.target.valueLayout?.history != history
        else { throw .malformed("invalid value layout") }
        let layout = ValueLayout(
            history: history,
            inlineBytesMax: inlineBytes,
            lastGeneration: lastGeneration
        )
        try change { (keyspace) throws(KeyspaceError) in load(layout, &keyspace) }
    }

    private static func keyspace(from reader: inout ByteReader) throws(DecodeError) -> Keyspace {
        let header = try KeyspaceCodec.header(from: &reader)
        guard (0...ReplicationLimits.groupTimeMax).contains(header.time.number) else {
            throw .malformed("keyspace time \(header.time) is out of range")
        }
        let leases = try KeyspaceCodec.leases(from: &reader)
        do throws(KeyspaceError) {
            return try Keyspace(header: header, leases: leases)
        } catch {
            throw .malformed("invalid keyspace header: \(error)")
        }
    }

    private mutating func change(
        _ body: (inout Keyspace) throws(KeyspaceError) -> Void
    ) throws(DecodeError) {
        guard var taken = current.take() else { throw .malformed("chunk before the header") }
        do throws(KeyspaceError) {
            try body(&taken)
        } catch {
            throw .malformed("\(error)")
        }
        current = taken
    }
}
