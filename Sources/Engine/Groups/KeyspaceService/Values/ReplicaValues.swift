internal import MartletKeyspace
internal import MartletModel
internal import MartletStorage

/// Connects one replica of a keyspace to its value files, their readers and the node's cache.
final class ReplicaValues {
    /// Five seconds; until a snapshot covers a command, a start needs the values that it compared or kept.
    private static let replayedOperandTicks = 100

    /// Lengthens the delay of cleaning to a minute, for a keyspace that every write compacts.
    private static let rowCleaningDelays = 30

    var storage: KeyspaceStorage
    var cached = CachedValues()

    /// The bytes of the commands since the last `update`.
    private var appliedBytes = 0

    private var holdsRows = false

    /// Whether a snapshot has finished since the last `update`.
    private var hasFlushed = false

    /// Whether a command was ever allowed to proceed without a lost value.
    private var keepsLostValues = false

    /// The history and size of the tail that the snapshot in progress may leave out of the files.
    private var optionalTail: (history: HistoryID, byteCount: Int)?

    /// The number of times that the manifest has been replaced.
    private var filesVersion = 0

    /// The copy of the readers that follow the keyspace, while there are any.
    private weak var shared: LatestKeyspace.SharedCopy?

    private unowned let service: KeyspaceService

    /// Nil until the keyspace has a layout.
    private var address: (group: GroupID, slot: Int)?

    init(_ stored: KeyspaceReplica, service: KeyspaceService) {
        storage = KeyspaceStorage(stored)
        self.service = service
    }

    var usesFiles: Bool { address != nil }

    /// Whether writes must wait for this keyspace's flush.
    var awaitsFlush: Bool { isOverfull && !storage.hasSaveFailed }

    /// While flushes fail, writes are rejected instead, so that a deletion can still make room.
    var rejectsWrites: Bool { storage.hasSaveFailed && isOverfull }

    private var isOverfull: Bool { usesFiles && service.cache.isOverfull(cached.footprint) }
    private var now: Tick { service.engine.context.tick }

    /// Whether a write that adds this much to the cache must wait for a flush.
    func delaysWrite(adding byteCount: Int) -> Bool {
        let unflushedBytes = cached.footprint.unflushedBytes + byteCount
        return awaitsFlush || service.cache.awaitsOtherFlushes(unflushedBytes: unflushedBytes)
    }

    /// Takes up a state that was opened or installed, or has just been given a layout.
    func join(_ keyspace: Keyspace, in replica: Replica) {
        guard keyspace.valueLayout != nil else { return }
        if !usesFiles { service.cache.add(self, of: replica) }
        address = (replica.id, replica.slot)
        storage.unsavedBytes = max(storage.unsavedBytes, keyspace.cachedByteCount)
        storage.isShortOfSpace = service.isShortOfSpace
        publish(keyspace)
        service.repairs.didChangeFiles(of: replica.id)
    }

    func close() { if usesFiles { service.cache.remove(self) } }

    /// Returns a source that pins the current files; nil if no value can have been evicted.
    func makeSource(bytesMax: Int, admits: Bool, lost: Set<ValueHandle> = []) -> (any ValueSource)?
    {
        if !lost.isEmpty { keepsLostValues = true }
        return sources?.makeSource(bytesMax: bytesMax, admits: admits, lost: lost)
    }

    /// Returns the shared copy after bringing it up to date, or else a new one.
    func share(_ keyspace: Keyspace) -> LatestKeyspace.SharedCopy {
        if let shared, shared.advance(to: keyspace, sources) { return shared }
        let copy = LatestKeyspace.SharedCopy(keyspace, sources)
        shared = copy
        return copy
    }

    private var sources: ValueSourceFactory? {
        guard let (group, slot) = address, let host = service.host else { return nil }
        return ValueSourceFactory(
            group: group,
            files: storage.manifest,
            filesVersion: filesVersion,
            open: host.values.open,
            settings: service.settings.values,
            reads: service.cache.reads
        ) { [post = host.post, generation = storage.retired.generation] report in
            post { $0.deliver(to: slot) { $0.values.receive(report, generation, in: $1) } }
        }
    }

    func didApply(_ command: KeyspaceCommand, byteCount: Int) {
        appliedBytes += byteCount
        if case .writeRows(let writes) = command, !writes.changes.isEmpty { holdsRows = true }
        if command.hasOperands { storage.scheduleSave(by: now + Self.replayedOperandTicks) }
    }

    func beginSave(of keyspace: Keyspace) -> KeyspaceReplica {
        guard let address else { return KeyspaceReplica(keyspace) }
        var replica = storage.beginSave(of: keyspace)
        let tailBytes = min(storage.unsavedBytes, service.settings.values.unflushedBytesMin)
        optionalTail =
            replica.flushesTail ? nil : keyspace.valueLayout.map { ($0.history, tailBytes) }
        replica.keepsLostValues = keepsLostValues
        replica.repairs = service.repairs.requests(for: address.group)
        return replica
    }

    func didSave(_ files: ValueManifest) {
        guard let address else { return }
        // A tail that was too small for a file stays in memory, so a full cache must still know of it.
        if let (history, byteCount) = optionalTail.take(),
            files.flushedEnd(of: history) == storage.manifest.flushedEnd(of: history)
        {
            storage.unsavedBytes += byteCount
        }
        storage.didSave(files, at: now)
        filesVersion += 1
        cached.didFlush()
        hasFlushed = true
        publish(cached.footprint)
        service.repairs.didChangeFiles(of: address.group)
    }

    func didRestore(_ stored: KeyspaceReplica, in replica: Replica) {
        storage.didRestore(stored, at: now)
        filesVersion += 1
        cached.didRestore()
        join(stored.keyspace, in: replica)
    }

    /// Admits and evicts values for one turn, and accounts for what the keyspace has applied.
    func update(_ keyspace: inout Keyspace, in replica: Replica) {
        // A put with `ignoreValue` adds more than its command's size.
        let growth = keyspace.cachedByteCount - cached.footprint.cachedBytes
        storage.unsavedBytes += max(growth, exchange(&appliedBytes, with: 0))
        if cached.hasWork {
            let evicted = cached.update(&keyspace, files: storage.manifest)
            service.cache.counters.evictedBytes += UInt64(evicted)
            if evicted > 0, shared?.advance(to: keyspace, sources) == false { shared = nil }
            if cached.hasWork { service.engine.replicas.touch(replica) }
        }
        publish(keyspace)
        if exchange(&hasFlushed, with: false), let history = keyspace.valueLayout?.history {
            let end = storage.manifest.flushedEnd(of: history)
            service.cache.scheduleSweep(of: self, in: replica, before: end, at: now)
        }
        // A snapshot also writes what is in no file, such as leases, and must free more than that.
        if cached.footprint.unflushedBytes >= replica.snapshots.lastBytes {
            storage.scheduleFlush(
                of: cached.footprint.unflushedBytes,
                at: now,
                service.settings.values
            )
        }
        let delays = holdsRows && !service.isShortOfSpace ? Self.rowCleaningDelays : 1
        let delayTicks = delays * service.settings.values.cleaningDelayTicks
        storage.follow(keyspace, at: now, delayTicks: delayTicks)
    }

    func tick(_ replica: Replica) {
        guard !storage.isIdle(at: now) else { return }
        if storage.isSaveDue(at: now, replica.snapshots) {
            service.engine.snapshots.request(replica)
        }
        // A transfer has a stall timeout of its own.
        if replica.snapshots.isStreaming { storage.retired.noteProgress(ofGeneration: 0, at: now) }
        // An incoming snapshot may list a retired file again.
        guard !replica.snapshots.isReceiving else { return }
        let numbers = storage.retired.beginDeleting(
            at: now,
            pinTicksMax: service.settings.values.pinTicksMax
        )
        if !numbers.isEmpty { service.output.deleteValueFiles(numbers, of: replica.id) }
    }

    private func receive(_ report: ReadReport, _ generation: Int, in replica: Replica) {
        switch report {
        case .loaded(let handle, let value):
            if service.cache.admitsReads { cached.didLoad(value, as: handle) }
        case .failed(let handle):
            service.cache.counters.failedReads += 1
            service.repairs.suspect(handle, of: replica.id)
        case .progressed: storage.retired.noteProgress(ofGeneration: generation, at: now)
        }
    }

    private func publish(_ keyspace: Keyspace) {
        publish(
            ValueFootprint(
                cachedBytes: keyspace.cachedByteCount,
                writtenBytes: keyspace.writtenByteCount
            )
        )
    }

    private func publish(_ measured: ValueFootprint) {
        var footprint = measured
        footprint.unflushedBytes = min(measured.cachedBytes, storage.unsavedBytes)
        service.cache.footprint.replace(cached.footprint, with: footprint)
        cached.footprint = footprint
    }
}
