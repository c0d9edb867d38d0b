internal import MartletController
internal import MartletEnvironment
internal import MartletKeyspace
internal import MartletModel
internal import MartletRaftCore
internal import MartletStorage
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
        case .keyspace(let replica): try save(replica, to: writer)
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
            let end = min(chunk.count, start + JournalLimits.chunkBytesMax - 1)
            var part = ByteWriter(capacity: end - start + 1)
            part.byte((end < chunk.count ? SnapshotChunkKind.fragment : kind).rawValue)
            part.slice(chunk[start..<end])
            try writer.append(part.slice)
            start = end
        } while start < chunk.count
    }

    private static func save<Storage: Disk>(
        _ replica: KeyspaceReplica,
        to writer: SnapshotWriter<Storage>
    ) throws(StorageError) {
        if replica.keyspace.valueLayout != nil {
            try append(ValueListing(replica.files).encoded, as: .keyspaceFiles, to: writer)
        }
        var chunks = KeyspaceChunks(replica.keyspace, forThisCluster: true, files: replica.files)
        while let chunk = chunks.next() { try writer.append(chunk) }
    }

    /// The value files that a snapshot lists; nil unless it is of a keyspace that uses any.
    static func listing<Storage: Disk>(
        in descriptor: SnapshotDescriptor,
        from snapshots: SnapshotStore<Storage>
    ) throws(StorageError) -> ValueListing? {
        var content = ByteWriter()
        var kind: SnapshotChunkKind? = .fragment
        try snapshots.contents(of: descriptor) { chunk in
            guard kind == .fragment, !chunk.isEmpty else { return }
            kind = SnapshotChunkKind(rawValue: chunk[0])
            content.slice(chunk[1..<chunk.count])
        }
        guard kind == .keyspaceFiles else { return nil }
        do throws(DecodeError) {
            return try ValueListing(decoding: content.slice)
        } catch {
            throw .damaged(path: descriptor.path, offset: 0, reason: "\(error)")
        }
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
    ///
    /// A running node passes its `values`, so that they pin the files. `listing` replaces that of a
    /// peer's snapshot.
    static func source<Storage: Disk>(
        of descriptor: SnapshotDescriptor,
        of group: GroupID,
        from snapshots: SnapshotStore<Storage>,
        values: ValueStore<Storage>? = nil,
        listing: ValueListing? = nil
    ) throws(RecoveryError) -> SnapshotSource {
        let values = values ?? ValueStore(on: snapshots.disk, in: snapshots.directory)
        var assembler = SourceAssembler { ValueLoader(listing ?? $0, of: group, in: values) }
        var failure: DecodeError?
        do throws(StorageError) {
            try snapshots.contents(of: descriptor) { chunk in
                guard failure == nil, assembler.fileFailure == nil else { return }
                do throws(DecodeError) {
                    try assembler.receive(chunk)
                } catch {
                    failure = error
                }
            }
        } catch {
            throw .storage(error)
        }
        if let failure = assembler.fileFailure { throw .storage(failure) }
        if let failure { throw .snapshotMalformed(group, "\(failure)") }
        do throws(DecodeError) {
            return try assembler.source
        } catch {
            throw .snapshotMalformed(group, "\(error)")
        }
    }
}

/// The state of any kind of group, put together again from a snapshot's chunks.
private struct SourceAssembler<Storage: Disk> {
    private var image: MetadataImage?
    private var keyspace = KeyspaceAssembler()
    private var partition: PartitionAssembler?
    private var segments = SegmentManifest()
    private var coordinator: CoordinatorAssembler?
    private var encodedChunks: [ByteSlice] = []
    private var fragments = ByteWriter()
    private var loader: ValueLoader<Storage>?
    private let makeLoader: (ValueListing) -> ValueLoader<Storage>

    /// Why a value file could not be loaded; the state is then incomplete.
    private(set) var fileFailure: StorageError?

    init(makeLoader: @escaping (ValueListing) -> ValueLoader<Storage>) {
        self.makeLoader = makeLoader
    }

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
        case .keyspaceFiles:
            guard loader == nil else { throw .malformed("duplicate list of value files") }
            loader = makeLoader(try ValueListing(decoding: rest))
        case .keyspaceLayout: try loadFiles(&reader)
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

    private mutating func loadFiles(_ reader: inout ByteReader) throws(DecodeError) {
        guard loader != nil else { throw .malformed("a layout without a list of value files") }
        try keyspace.receiveLayout(&reader) { layout, keyspace in
            do throws(StorageError) {
                try loader?.load(layout, into: &keyspace)
            } catch {
                fileFailure = error
            }
        }
    }

    /// The first that there is: a snapshot has but one.
    var source: SnapshotSource {
        get throws(DecodeError) {
            guard fragments.count == 0 else { throw .truncated }
            if let image { return .control(image) }
            if let keyspace = keyspace.keyspace {
                guard let loader else { return .keyspace(KeyspaceReplica(keyspace)) }
                guard let files = loader.manifest else {
                    throw .malformed("value files of an unknown history")
                }
                return .keyspace(KeyspaceReplica(keyspace, files: files))
            }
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
