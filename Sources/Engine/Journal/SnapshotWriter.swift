public import MartletBytes
public import MartletEnvironment
internal import MartletModel

/// Writes a snapshot chunk by chunk.
///
/// One that is small is not written before it is finished.
public final class SnapshotWriter<Storage: Disk> {
    private let store: SnapshotStore<Storage>
    private let head: SnapshotHead
    private var chunkCount: UInt64 = 0
    private var checksums = CRC32C()

    /// What is to be written next.
    private var gathered: [ByteSlice] = []
    private var gatheredBytes = 0

    /// What has been written; nil if nothing was.
    private var file: UnfinishedSnapshot?

    init(_ store: SnapshotStore<Storage>, _ head: SnapshotHead) {
        self.store = store
        self.head = head
        gather([head.encoded])
    }

    public func append(_ chunk: ByteSlice) throws(StorageError) {
        precondition(chunk.count <= Limits.chunkBytesMax, "a chunk of \(chunk.count) bytes")
        let checksum = CRC32C.of(chunk)
        var head = ByteWriter(capacity: 8)
        head.integer(UInt32(chunk.count))
        head.integer(checksum)
        gather([head.slice, chunk])
        chunkCount += 1
        checksums.add(SnapshotFoot.bytes(of: checksum))
        guard gatheredBytes + SnapshotFoot.byteCount > store.settings.slotBytesMax else { return }
        if file == nil {
            try store.makeFolders(of: [self.head.group])
            file = try store.temporaryFile(of: self.head, kind: "saving")
        }
        try writeGathered()
    }

    private func gather(_ slices: [ByteSlice]) {
        gathered += slices
        gatheredBytes += slices.reduce(0) { $0 + $1.count }
    }

    private func writeGathered() throws(StorageError) {
        guard var file else { return }
        try store.write(gathered, to: &file)
        self.file = file
        gathered = []
        gatheredBytes = 0
    }

    /// Whole and durable when it returns.
    @discardableResult
    public func finish() throws(StorageError) -> SnapshotDescriptor { try Self.finish([self])[0] }

    /// The same for many, of one store, whose syncs they share.
    public static func finish(
        _ writers: [SnapshotWriter]
    ) throws(StorageError) -> [SnapshotDescriptor] {
        guard let store = writers.first?.store else { return [] }
        for writer in writers {
            let foot = SnapshotFoot(
                chunkCount: writer.chunkCount,
                checksum: writer.checksums.value
            )
            writer.gather([foot.encoded])
        }
        let small = writers.filter { $0.file == nil }
        try store.makeFolders(
            of: small.filter { !store.hasSlot(for: $0.gatheredBytes, of: $0.head.group) }
                .map { $0.head.group }
        )
        for writer in small {
            writer.file = try store.slot(for: writer.gatheredBytes, of: writer.head)
        }
        for writer in writers { try writer.writeGathered() }
        // No key paths: those into a generic class are made anew at run time, for each element.
        try store.publish(writers.compactMap { $0.file })
        return writers.compactMap { $0.descriptor }
    }

    private var descriptor: SnapshotDescriptor? {
        file.map { file in
            SnapshotDescriptor(
                group: head.group,
                index: head.index,
                term: head.term,
                metadata: head.metadata,
                path: file.target,
                start: file.start,
                byteCount: file.position - file.start,
                headByteCount: head.byteCount
            )
        }
    }

    public func abandon() {
        if let file { store.discard(file) }
        file = nil
    }
}

/// Takes a snapshot's file from a peer.
public final class SnapshotReceiver<Storage: Disk> {
    private let store: SnapshotStore<Storage>
    private var file: UnfinishedSnapshot
    private let expected: SnapshotHead

    init(
        _ store: SnapshotStore<Storage>,
        _ file: UnfinishedSnapshot,
        _ expected: SnapshotHead
    ) {
        self.store = store
        self.file = file
        self.expected = expected
    }

    /// The file's next bytes.
    public func append(_ bytes: ByteSlice) throws(StorageError) {
        try store.write([bytes], to: &file)
    }

    /// The file as it has come, all of it; who reads its contents checks every byte.
    public func whole() throws(StorageError) -> SnapshotDescriptor {
        let received = try store.describe(file.path)
        guard received.group == expected.group, received.index == expected.index,
            received.term == expected.term
        else {
            throw .damaged(
                path: file.path,
                offset: 0,
                reason: "the file holds a different snapshot"
            )
        }
        return received
    }

    /// Makes the snapshot durable under its name, once its contents were found good.
    @discardableResult
    public func publish() throws(StorageError) -> SnapshotDescriptor {
        try store.publish([file])
        return try store.describe(file.target)
    }

    public func abandon() { store.discard(file) }
}
