internal import MartletKeyspace
internal import MartletModel
internal import MartletStorage

/// One replica's value files, and the work that they need from its next snapshots.
struct KeyspaceStorage {
    /// The part of a keyspace's state that changes when versions in its files die.
    private struct Retention: Equatable {
        let layout: ValueLayout?
        let compactRevision: Revision
        let hasImport: Bool

        init(_ keyspace: Keyspace) {
            layout = keyspace.valueLayout
            compactRevision = keyspace.compactRevision
            hasImport = if case .running = keyspace.importState { true } else { false }
        }
    }

    private enum Erasure {
        /// The snapshot in progress may still write deleted data.
        case requested

        /// The bound is `.max` until a snapshot succeeds, because one that failed leaves unlisted files.
        case cleaning(below: UInt64)
        case cleaned(below: UInt64)
        case failed
    }

    /// The wait after a cleaning without progress, and after one whose replaced files may make room.
    private static let cleaningRetryTicks = 200
    private static let cleaningPauseTicks = 10

    /// On a disk that is short of space, all dead data is cleaned once it is this part of the live data.
    private static let deadShareUnderPressure = 8

    var isShortOfSpace = false { didSet { if reclaimsAll { saveAt = .zero } } }

    /// The files of the latest durable snapshot.
    private(set) var manifest: ValueManifest { didSet { tableBytes = manifest.tableBytes } }

    /// That of `manifest`, which takes time in proportion to its files.
    private(set) var tableBytes: Int
    var retired = RetiredFiles()

    /// About the bytes that are in no file, once the keyspace uses files.
    var unsavedBytes = 0

    /// Whether the next snapshot is needed to free memory.
    var flushesTail = false
    private(set) var hasSaveFailed = false

    /// The part of `unsavedBytes` that the snapshot in progress covers.
    private var savingBytes: Int?

    /// When a snapshot is due, however little has been written.
    private(set) var saveAt: Tick?
    private var retention: Retention
    private var erasure = Erasure.cleaned(below: 0)

    init(_ stored: KeyspaceReplica) {
        manifest = stored.files
        tableBytes = stored.files.tableBytes
        retention = Retention(stored.keyspace)
        if needsCleaning { saveAt = .zero }
    }

    func isIdle(at now: Tick) -> Bool {
        (saveAt.map { now < $0 } ?? true) && savingBytes == nil && retired.isEmpty
    }

    var erasureProgress: ErasureProgress {
        switch erasure {
        case .requested, .cleaning: .needsSnapshot
        case .cleaned(let number): retired.containsFile(below: number) ? .waiting : .done
        case .failed: .failed
        }
    }

    mutating func beginErasure() { erasure = .requested }

    mutating func scheduleSave(by tick: Tick) { saveAt = min(tick, saveAt ?? tick) }

    /// Schedules a snapshot if the keyspace has begun to use files, or some of their data has died.
    mutating func follow(_ keyspace: Keyspace, at now: Tick, delayTicks: Int) {
        let current = Retention(keyspace)
        guard current != retention else { return }
        if retention.layout == nil {
            saveAt = now
        } else if !manifest.isEmpty || savingBytes != nil {
            scheduleSave(by: now + delayTicks)
        }
        retention = current
    }

    /// Schedules a snapshot once enough values wait for one, since only flushed values can be evicted.
    mutating func scheduleFlush(of unflushedBytes: Int, at now: Tick, _ settings: ValueSettings) {
        guard unflushedBytes >= settings.flushBytes / 4, savingBytes == nil, !hasSaveFailed else {
            return
        }
        let delay = unflushedBytes >= settings.flushBytes ? 0 : settings.flushDelayTicks
        scheduleSave(by: now + delay)
    }

    /// Whether to request a snapshot; it also notices that the last one has failed.
    mutating func isSaveDue(at now: Tick, _ snapshots: SnapshotState) -> Bool {
        guard !snapshots.isSaving else { return false }
        if savingBytes.take() != nil { (hasSaveFailed, saveAt) = (true, snapshots.retryAt) }
        return saveAt.map { now >= $0 } ?? false
    }

    mutating func beginSave(of keyspace: Keyspace) -> KeyspaceReplica {
        var replica = KeyspaceReplica(keyspace, files: manifest)
        replica.flushesTail = exchange(&flushesTail, with: false)
        if case .requested = erasure { erasure = .cleaning(below: .max) }
        if case .cleaning(let number) = erasure { replica.cleansFilesBelow = number }
        if reclaimsAll { replica.cleansFilesBelow = .max }
        if savingBytes != nil { hasSaveFailed = true }
        (savingBytes, saveAt) = (unsavedBytes, nil)
        return replica
    }

    mutating func didSave(_ saved: ValueManifest, at now: Tick) {
        retired.retire(manifest, for: saved, at: now)
        let delay =
            saved.deadBytes == manifest.deadBytes
            ? Self.cleaningRetryTicks : Self.cleaningPauseTicks
        manifest = saved
        unsavedBytes -= savingBytes.take() ?? 0
        hasSaveFailed = false
        if saved.hasMoreToClean { saveAt = now }
        if needsCleaning { scheduleSave(by: now + delay) }
        guard case .cleaning(let bound) = erasure else { return }
        let number = min(bound, saved.nextNumber)
        if !saved.hasDeadData(inFilesBelow: number) {
            erasure = .cleaned(below: number)
        } else {
            erasure = saved.hasMoreToClean ? .cleaning(below: number) : .failed
        }
    }

    mutating func didRestore(_ stored: KeyspaceReplica, at now: Tick) {
        retired.retire(manifest, for: stored.files, at: now)
        manifest = stored.files
        retention = Retention(stored.keyspace)
        (unsavedBytes, savingBytes, hasSaveFailed) = (0, nil, false)
        if case .cleaning = erasure { erasure = .requested }
        saveAt = needsCleaning ? now : nil
    }

    private var reclaimsAll: Bool {
        isShortOfSpace && manifest.deadBytes > manifest.liveBytes / Self.deadShareUnderPressure
    }

    /// Whether the latest snapshot has left work, because of its limit, a failed read or a lack of space.
    private var needsCleaning: Bool {
        reclaimsAll
            || manifest.entries.contains {
                CleaningPolicy.isWorthRewriting(liveBytes: $0.liveBytes, of: $0.file.versionBytes)
            }
    }
}
