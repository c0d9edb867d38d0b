public import MartletEnvironment
public import MartletModel

/// Writes a snapshot chunk by chunk.
///
/// A snapshot that fits a slot is buffered until `finish`. After an error, call `abandon`.
public final class SnapshotWriter<Storage: Disk> {
    private let store: SnapshotStore<Storage>
    private let head: SnapshotHead
    private let isRedundant: Bool
    private var chunkCount: UInt64 = 0
    private var checksums = CRC32C()

    /// The encoded bytes that have not been written yet.
    private var gathered: [ByteSlice] = []
    private var gatheredBytes = 0

    /// The output file, or nil while everything is still buffered and after publication.
    private var file: UnfinishedSnapshot?

    init(_ store: SnapshotStore<Storage>, _ head: SnapshotHead, isRedundant: Bool) {
        self.store = store
        self.head = head
        self.isRedundant = isRedundant
        gather([head.encoded])
    }

    public func append(_ chunk: ByteSlice) throws(StorageError) {
        precondition(chunk.count <= JournalLimits.chunkBytesMax, "a chunk of \(chunk.count) bytes")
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

    /// Writes the footer and publishes the snapshot, which is durable on return.
    @discardableResult
    public func finish() throws(StorageError) -> SnapshotDescriptor { try Self.finish([self])[0] }

    /// Finishes several snapshots with shared syncs; all writers must belong to one store.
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
        let copies = small.filter { $0.isRedundant }.map { (writer: $0, slices: $0.gathered) }
        for writer in writers { try writer.writeGathered() }
        // Avoid key paths: those into a generic class are instantiated at run time for each
        // element.
        let descriptors = writers.compactMap { $0.descriptor }
        // Only a file's last slot may be torn, or the scrubber would report a crash as corruption.
        let appended = copies.compactMap { $0.writer.file }.filter { !$0.isFirst }.map { $0.id }
        if !appended.isEmpty {
            try store.attempt { (disk) throws(DiskError) in try disk.sync(appended, []) }
        }
        for (writer, slices) in copies { try writer.writeCopy(slices) }
        try store.publish(writers.compactMap { $0.file })
        for writer in writers { writer.file = nil }
        return descriptors
    }

    /// Repeats the snapshot in the next slot, if its file has slots.
    private func writeCopy(_ slices: [ByteSlice]) throws(StorageError) {
        guard var file, let slotBytes = file.slotBytes else { return }
        file.position = file.start + slotBytes
        try store.write(slices, to: &file)
        self.file = file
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

    /// Discards the snapshot, unless it has been published.
    public func abandon() {
        if let file { store.discard(file) }
        file = nil
    }
}

/// Receives an encoded snapshot from a peer; the caller ends it with `publish` or `abandon`.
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

    public func append(_ bytes: ByteSlice) throws(StorageError) {
        try store.write([bytes], to: &file)
    }

    /// Verifies the received header, footer and identity; reading the contents verifies the chunks.
    public func verified() throws(StorageError) -> SnapshotDescriptor {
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

    /// Makes the snapshot durable under its final name; the caller must have verified its contents.
    @discardableResult
    public func publish() throws(StorageError) -> SnapshotDescriptor {
        // A read that failed afterwards would report a durable snapshot as discarded.
        var descriptor = try store.describe(file.path)
        try store.publish([file])
        descriptor.path = file.target
        return descriptor
    }

    public func abandon() { store.discard(file) }
}
