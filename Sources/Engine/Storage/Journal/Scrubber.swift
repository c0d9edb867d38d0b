public import MartletEnvironment
public import MartletModel

// A node otherwise reads its files only at startup, when a second replica may have lost the same
// data. The scrubber therefore verifies the checksums of cold journal files and snapshots
// continuously, in small steps.
//
// It runs concurrently with the journal, which supplies the valid ranges at the start of each pass.
// A file that is released or replaced during the pass is not reported. Reads may be served from the
// page cache.

/// Corruption found by scrubbing.
public enum ScrubFinding: Sendable, Equatable {
    case journal(StorageError)
    case snapshot(GroupID, StorageError)

    /// Damage to the segment of a partition that starts at the offset, reported by its owner.
    case segment(GroupID, Offset, StorageError)

    /// Damage to a value file of a keyspace.
    case valueFile(GroupID, number: UInt64, StorageError)

    public var damage: StorageError {
        switch self {
        case .journal(let damage), .snapshot(_, let damage), .segment(_, _, let damage),
            .valueFile(_, _, let damage):
            damage
        }
    }
}

/// What one step of a scrubber has read.
public struct ScrubReport: Sendable, Equatable {
    public var byteCount = 0

    /// The number of files finished in this step.
    public var fileCount = 0
    public var finding: ScrubFinding?

    /// Whether the pass is complete; nothing more is read until `Scrubber.begin`.
    public var isPassDone = false

    public init() {}

    /// Whether a step with a budget of `byteCount` bytes may continue with another file.
    public func hasRoom(within byteCount: Int) -> Bool {
        finding == nil && self.byteCount < byteCount
            && fileCount < JournalLimits.scrubFilesPerStepMax
    }
}

/// Verifies cold journal files and snapshots incrementally, on a single thread.
public final class Scrubber<Storage: Disk> {
    private let disk: Storage
    private let snapshots: SnapshotStore<Storage>

    /// The stack of files that remain in this pass.
    private var targets: [Target] = []

    private enum Target {
        case journal(JournalFileScan)
        case snapshot(GroupID, SnapshotScan)
    }

    /// Creates a scrubber, which must run on the thread that owns `snapshots`.
    public init(_ snapshots: SnapshotStore<Storage>) {
        disk = snapshots.disk
        self.snapshots = snapshots
    }

    /// Starts a pass over `files` and all snapshots.
    ///
    /// Returns false, and starts nothing, if the snapshots cannot be listed.
    @discardableResult
    public func begin(_ files: [ColdJournalFile]) -> Bool {
        guard let found = try? snapshots.paths() else { return false }
        targets = found.map { .snapshot($0.group, SnapshotScan(path: $0.path)) }
        targets += files.map { .journal(JournalFileScan($0)) }
        return true
    }

    /// Verifies about `byteCount` bytes, exceeding that by at most one batch or chunk.
    ///
    /// The step ends early at a finding or after `JournalLimits.scrubFilesPerStepMax` files.
    public func advance(byteCount: Int) -> ScrubReport {
        var report = ScrubReport()
        while report.hasRoom(within: byteCount), let target = targets.popLast() {
            let readBefore = report.byteCount
            switch target {
            case .journal(var scan):
                guard scrub(&scan, &report, upTo: byteCount) else { break }
                targets.append(.journal(scan))
                continue
            case .snapshot(let group, var scan):
                guard scrub(&scan, of: group, &report, upTo: byteCount) else { break }
                targets.append(.snapshot(group, scan))
                continue
            }
            // Deleted files do not count against the limit, because there may be thousands.
            if report.byteCount > readBefore { report.fileCount += 1 }
        }
        report.isPassDone = targets.isEmpty
        return report
    }

    /// Verifies part of a file and returns whether its scan should continue.
    private func scrub(
        _ scan: inout JournalFileScan,
        _ report: inout ScrubReport,
        upTo byteCount: Int
    ) -> Bool {
        do throws(DiskError) {
            while report.byteCount < byteCount {
                let limit = byteCount - report.byteCount
                switch try scan.advance(on: disk, upTo: limit) {
                case .read(let count): report.byteCount += count
                case .ended: return false
                case .damaged(let damage):
                    if try scan.isStillThere(on: disk) { report.finding = .journal(damage) }
                    return false
                }
            }
            return true
        } catch {
            report.finding = finding(error, at: scan.path).map { .journal($0) }
            return false
        }
    }

    private func scrub(
        _ scan: inout SnapshotScan,
        of group: GroupID,
        _ report: inout ScrubReport,
        upTo byteCount: Int
    ) -> Bool {
        do throws(StorageError) {
            while report.byteCount < byteCount {
                guard let count = try scan.advance(in: snapshots, of: group) else { return false }
                report.byteCount += count
            }
            return true
        } catch  where scan.isReplaced(in: snapshots, of: group) {
            // The next pass verifies the replacement.
            return false
        } catch .failed(let error) {
            report.finding = finding(error, at: scan.path).map { .snapshot(group, $0) }
        } catch {
            report.finding = .snapshot(group, error)
        }
        // Make the next snapshot start a new file, which replaces the damaged one.
        snapshots.slottedFiles[group] = nil
        return false
    }

    /// Converts a read error to damage; returns nil if the file was deleted.
    private func finding(_ error: DiskError, at path: String) -> StorageError? {
        if case .notFound = error { return nil }
        return .damaged(path: path, offset: 0, reason: "read failed: \(error)")
    }
}
