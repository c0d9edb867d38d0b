public import MartletGroups

/// Storage that keeps nothing and completes appends at once, unless a test holds them back.
public final class InMemoryStorage: ShardStorage {
    /// The number of appends that still complete; later ones wait for ``completeHeldAppend()``.
    public var appendsLeft = Int.max

    /// Runs a snapshot job; by default snapshots never finish.
    public var runSnapshotJob: (SnapshotJob) -> StorageCompletion? = { _ in nil }

    /// Runs a read from segments; if it returns nil the read is rejected.
    public var runRecordRead: (RecordRead) -> RecordReadOutcome? = { _ in nil }

    /// While it is true, reads run but their outcomes wait.
    public var holdsReads = false { didSet { postReads() } }

    /// The result of disk measurements; nil makes them fail, which leaves the disk pressure as it is.
    public var availableBytes: UInt64?

    private let mailbox: ShardMailbox
    private var isAppendHeld = false
    private var finishedReads: [RecordReadOutcome] = []

    init(_ mailbox: ShardMailbox) { self.mailbox = mailbox }

    /// Completes the append that was held back, if there is one.
    public func completeHeldAppend() {
        if isAppendHeld { mailbox.post(.storage(.appended(upTo: 0))) }
        isAppendHeld = false
    }

    public func submit(_ jobs: [JournalJob]) {
        for case .append in jobs {
            isAppendHeld = true
            guard appendsLeft > 0 else { continue }
            appendsLeft -= 1
            completeHeldAppend()
        }
    }

    public func submit(_ jobs: [SnapshotJob]) {
        for completion in jobs.compactMap(runSnapshotJob) { mailbox.post(.storage(completion)) }
    }

    public func submit(_ read: RecordRead) -> Bool {
        guard let outcome = runRecordRead(read) else { return false }
        finishedReads.append(outcome)
        postReads()
        return true
    }

    private func postReads() {
        guard !holdsReads else { return }
        for outcome in finishedReads { mailbox.post(.records(outcome)) }
        finishedReads = []
    }

    public func sealJournal() {}

    public func measureDiskSpace() { mailbox.post(.diskSpace(availableBytes: availableBytes)) }
}
