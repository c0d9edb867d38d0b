internal import MartletBytes
internal import MartletController
internal import MartletCoordinators
internal import MartletEnvironment
internal import MartletJournal
internal import MartletKeyspace
internal import MartletModel
internal import MartletRaftCore
internal import MartletSegments
internal import MartletStreams

/// The bytes of a state machine in a snapshot file: a metadata blob, then chunks.
enum SnapshotCodec {
    /// Writes the state chunk by chunk, so that memory stays small whatever the state's size.
    static func save<Storage: Disk>(
        _ source: SnapshotSource,
        to writer: SnapshotWriter<Storage>
    ) throws(StorageError) {
        switch source {
        case .control(let image): try append(image.encoded, as: .controlImage, to: writer)
        case .keyspace(let keyspace): try save(keyspace, to: writer)
        case .partition(let replica): try save(replica, to: writer)
        case .coordinator(let state):
            var chunks = CoordinatorChunks(state)
            while let chunk = chunks.next() { try append(chunk, as: .coordinator, to: writer) }
        case .encoded(let snapshot):
            for chunk in [.empty] + snapshot.chunks { try append(chunk, as: .encoded, to: writer) }
        }
    }

    /// What is in segments stays there.
    private static func save<Storage: Disk>(
        _ replica: PartitionReplica,
        to writer: SnapshotWriter<Storage>
    ) throws(StorageError) {
        if !replica.segments.isEmpty {
            try append(replica.segments.encoded, as: .partitionSegments, to: writer)
        }
        var chunks = PartitionChunks(
            replica.partition,
            batchesFrom: replica.segments.endOffset ?? .zero
        )
        while let chunk = chunks.next() { try append(chunk, as: .partition, to: writer) }
    }

    /// Writes fragments only if the chunk does not fit otherwise, because older versions reject them.
    private static func append<Storage: Disk>(
        _ chunk: ByteSlice,
        as kind: SnapshotChunkKind,
        to writer: SnapshotWriter<Storage>
    ) throws(StorageError) {
        var start = 0
        repeat {
            let end = min(chunk.count, start + MartletJournal.Limits.chunkBytesMax - 1)
            var part = ByteWriter(capacity: end - start + 1)
            part.byte((end < chunk.count ? SnapshotChunkKind.fragment : kind).rawValue)
            part.slice(chunk[start..<end])
            try writer.append(part.slice)
            start = end
        } while start < chunk.count
    }

    private static func save<Storage: Disk>(
        _ keyspace: Keyspace,
        to writer: SnapshotWriter<Storage>
    ) throws(StorageError) {
        var chunks = KeyspaceChunks(keyspace, forThisCluster: true)
        while let chunk = chunks.next() { try writer.append(chunk) }
    }

    /// A snapshot of a group, decoded.
    static func load<Storage: Disk>(
        _ descriptor: SnapshotDescriptor,
        of group: GroupID,
        from snapshots: SnapshotStore<Storage>
    ) throws(RecoveryError) -> LoadedSnapshot {
        let configuration: GroupConfiguration
        do throws(DecodeError) {
            configuration = try GroupConfiguration(decoding: descriptor.metadata)
        } catch {
            throw .snapshotMalformed(group, "\(error)")
        }
        return LoadedSnapshot(
            group: group,
            metadata: SnapshotMetadata(
                index: descriptor.index,
                term: descriptor.term,
                configuration: configuration
            ),
            source: try source(of: descriptor, of: group, from: snapshots),
            byteCount: descriptor.byteCount
        )
    }

    /// The state in a snapshot; an error of the disk's is no damage, what does not decode is none
    /// either.
    static func source<Storage: Disk>(
        of descriptor: SnapshotDescriptor,
        of group: GroupID,
        from snapshots: SnapshotStore<Storage>
    ) throws(RecoveryError) -> SnapshotSource {
        var assembler = SourceAssembler()
        var failure: DecodeError?
        do throws(StorageError) {
            try snapshots.contents(of: descriptor) { chunk in
                guard failure == nil else { return }
                do throws(DecodeError) {
                    try assembler.receive(chunk)
                } catch {
                    failure = error
                }
            }
        } catch {
            throw .storage(error)
        }
        if let failure { throw .snapshotMalformed(group, "\(failure)") }
        do throws(DecodeError) {
            return try assembler.source
        } catch {
            throw .snapshotMalformed(group, "\(error)")
        }
    }
}

/// The state of any kind of group, put together again from a snapshot's chunks.
private struct SourceAssembler {
    private var image: MetadataImage?
    private var keyspace = KeyspaceAssembler()
    private var partition: PartitionAssembler?
    private var segments = SegmentManifest()
    private var coordinator: CoordinatorAssembler?
    private var encodedChunks: [ByteSlice] = []
    private var fragments = ByteWriter()

    mutating func receive(_ chunk: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(chunk)
        let number = try reader.byte()
        guard let kind = SnapshotChunkKind(rawValue: number) else {
            throw .malformed("unknown chunk kind \(number)")
        }
        var rest = chunk[1..<chunk.count]
        if kind != .fragment, fragments.count > 0 {
            fragments.slice(rest)
            (rest, fragments) = (fragments.slice, ByteWriter())
            reader = ByteReader(rest)
        }
        switch kind {
        case .fragment: fragments.slice(rest)
        case .controlImage: image = try MetadataImage(decoding: rest)
        case .keyspaceHeader, .keyspaceRecords, .keyspaceLeases, .keyspaceAlarms,
            .keyspaceAccess, .keyspaceImport, .keyspaceMirror, .keyspaceTimeline:
            try keyspace.receive(kind, &reader)
        case .partition:
            var assembler = partition.take() ?? PartitionAssembler()
            try assembler.receive(rest)
            partition = assembler
        case .partitionSegments: segments = try SegmentManifest(decoding: rest)
        case .coordinator:
            var assembler = coordinator.take() ?? CoordinatorAssembler()
            try assembler.receive(rest)
            coordinator = assembler
        case .encoded: encodedChunks.append(rest)
        }
    }

    /// The first that there is: a snapshot has but one.
    var source: SnapshotSource {
        get throws(DecodeError) {
            guard fragments.count == 0 else { throw .truncated }
            if let image { return .control(image) }
            if let keyspace = keyspace.keyspace { return .keyspace(keyspace) }
            if let partition = try partition?.finished() {
                return .partition(try PartitionReplica(whole: partition, segments))
            }
            if let state = coordinator?.state { return .coordinator(state) }
            guard !encodedChunks.isEmpty else { throw .malformed("snapshot has no state") }
            return .encoded(EncodedSnapshot(chunks: Array(encodedChunks.dropFirst())))
        }
    }
}

extension PartitionReplica {
    /// What is neither in memory nor in segments is nowhere.
    fileprivate init(whole partition: Partition, _ segments: SegmentManifest) throws(DecodeError) {
        let start = partition.memoryStartOffset
        guard start <= partition.localStartOffset || segments.endOffset ?? .zero >= start else {
            throw .malformed("partition is missing its records before \(start)")
        }
        self.init(partition, segments: segments)
    }
}
