internal import MartletGroups
internal import MartletModel
internal import MartletRaftCore
internal import MartletStorage

// One-line descriptions of storage jobs for verbose runs.
extension SnapshotJob {
    var summary: String {
        switch self {
        case .scrub(let byteCount, nil): "scrubs \(byteCount) bytes"
        case .scrub(let byteCount, let files?):
            "scrubs \(byteCount) bytes of \(files.count) files and its snapshots"
        case .save(let group, let mark, _): "saves snapshot \(mark.index) of group \(group)"
        case .flush(let group, let mark, _): "flushes group \(group) up to \(mark.index)"
        case .read(let group, let mark, let offset, let target):
            "reads snapshot \(mark.index) of group \(group) at \(offset) for node \(target)"
        case .receive(let group, let mark, let offset, let total, let bytes):
            "writes snapshot \(mark.index) of group \(group) at \(offset) \(bytes.count) of \(total)"
        case .sweep(let group, _): "sweeps old segments of group \(group)"
        case .deleteValueFiles(let group, let numbers): "deletes files \(numbers) of group \(group)"
        case .erase(let job): "erases \(job)"
        case .saveSleep: "saves the time of sleeping groups"
        case .reclaim: "frees unreferenced space"
        case .drop(let group): "drops group \(group)"
        case .examine(let read): "examines the segments of group \(read.group)"
        }
    }
}

extension StorageCompletion {
    var summary: String {
        switch self {
        case .snapshotNotSaved(_, _, let reason), .snapshotUnreadable(_, _, _, let reason, _),
            .snapshotChunkRefused(_, _, let reason), .failed(let reason):
            reason
        case .full, .groupsNotDropped, .valueFilesNotDeleted: "no space"
        case .snapshotReceived: "whole"
        case .snapshotSaved(_, _, _, _, let files) where !files.isEmpty:
            "files \(files.files.map(\.number))"
        case .sleepSaved(let failure): failure ?? "ok"
        case .erased(let report): "\(report)"
        case .appended, .pinned, .snapshotSaved, .snapshotRead, .snapshotChunkReceived,
            .snapshotsDropped, .examined, .groupsDropped, .segmentsSwept,
            .recordsFlushed, .reclaimed, .valueFilesDeleted:
            "ok"
        case .corruptionFound(let finding): "\(finding.damage)"
        case .coldFiles(let files): "\(files.count) files"
        case .scrubbed(let report):
            report.finding.map { "\($0.damage)" } ?? "\(report.byteCount) bytes are sound"
        }
    }
}

extension JournalBatch {
    var summary: String {
        let states = states.map {
            "[\($0.group) term \($0.state.term) vote \($0.state.votedFor)]"
        }
        let marks = markers.map { "[\($0.group) snapshot \($0.index)]" }
        let entries = runs.map { run in
            "[\(run.group) \(run.first)…\(run.first + (run.entries.count - 1))]"
        }
        return (states + marks + entries).joined(separator: " ")
    }
}
