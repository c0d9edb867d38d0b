import MartletCLISupport
import MartletEnvironment
import MartletFormats
import MartletHost
import MartletModel
import MartletMonitoring
import MartletNode
import MartletNodeRuntime
import MartletSystemEnvironment

/// Measures this machine as a node with a given data directory would find it.
struct LocalHostProbe {
    private static let syncCount = 100
    private static let writeBytes = 4_096

    /// On a slow disk the probe stops early.
    private static let nanosecondsMax: UInt64 = 2_000_000_000

    /// The data directory, or its nearest ancestor if a node has yet to create it.
    private let directory: String

    init(_ path: String) throws(CLIError) {
        var existing = path
        var kind: FileStatus.Kind?
        do throws(FileError) {
            existing = try FileSystem.nearestExisting(path)
            kind = try FileSystem.status(of: existing)?.kind
        } catch {
            guard error.isUnreachable else { throw CLIError(reading: error) }
        }
        guard kind == .directory else {
            throw CLIError(
                failure: "cannot use '\(path)' as --data-dir",
                cause: "it is not a directory, or a directory above it is not accessible",
                fix: "give a node's data directory, and run this command as the node's user"
            )
        }
        if existing != path { Output.note("\(path) does not exist; checking \(existing) instead") }
        directory = existing
    }

    func checks(_ thresholds: Thresholds) -> [CheckResult] {
        // A node does the same.
        Descriptors.raiseLimit()
        var host = HostReport()
        host.disk = DiskReport(of: directory, reserveBytes: 0)
        host.openFiles = ProcessStatistics.openFileCount
        host.openFilesLimit = ProcessStatistics.openFilesMax
        let syncs = SyncLatencyTracker()
        let failure = probeSyncs(into: syncs)
        host.fsync = SyncLatencyTracker.report(of: [syncs], at: SystemClock().now)
        return Checks.run(onLocalHost: host, thresholds, syncProblem: failure ?? fileSystemProblem)
    }

    private var fileSystemProblem: Verdict? {
        let fix = "use a local ext4 or XFS file system; see docs/operations/capacity.md"
        let risk: RiskyFileSystem?
        do {
            risk = try RiskyFileSystem(of: directory)
        } catch {
            let finding = "cannot tell the file system of \(directory): \(error.complaint.cause)"
            return Verdict(.warning, finding, fix: error.complaint.fix)
        }
        return switch risk {
        case .memory(let name):
            Verdict(
                .warning,
                "\(directory) is on \(name), which does not survive a reboot",
                fix: fix
            )
        case .unreliableSync(let name):
            Verdict(.warning, "\(directory) is on \(name), which can lose synced writes", fix: fix)
        case nil: nil
        }
    }

    private func probeSyncs(into syncs: SyncLatencyTracker) -> Verdict? {
        let clock = SystemClock()
        let block = ByteSlice([UInt8](repeating: 0x5a, count: Self.writeBytes))
        do {
            let file = try ScratchFile(in: directory)
            let deadline = clock.now + Self.nanosecondsMax
            for _ in 0..<Self.syncCount where clock.now < deadline {
                try file.append(block)
                let start = clock.now
                try file.sync()
                let end = clock.now
                syncs.endWrite(syncNanoseconds: end.number - start.number, at: end)
            }
            return nil
        } catch {
            return Verdict(
                .critical,
                "cannot write to \(directory): \(error)",
                fix: "run this command as the node's user, and check the mount and its free space"
            )
        }
    }
}
