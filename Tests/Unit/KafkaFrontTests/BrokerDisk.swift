import Foundation
import MartletEnvironment
import MartletGroups
import MartletNodeRuntime
import MartletStorage
import MartletSystemEnvironment

/// A folder for a broker's snapshots and segments.
final class BrokerDisk {
    private let root = FileManager.default.temporaryDirectory.appending(
        path: "broker-\(UUID().uuidString)"
    )
    private let snapshots: SnapshotThread<SystemDisk>
    private let records: LocalRecordReader<SystemDisk>
    private(set) var readCount = 0

    init() throws {
        try FileManager.default.createDirectory(at: root, withIntermediateDirectories: true)
        let disk = SystemDisk(root: root.path)
        let store = try SnapshotStore(on: disk, in: "groups", settings: JournalSettings())
        snapshots = SnapshotThread(store)
        records = LocalRecordReader(on: disk, in: "groups")
    }

    deinit { try? FileManager.default.removeItem(at: root) }

    func attach(to storage: InMemoryStorage) {
        storage.runSnapshotJob = { [self] in snapshots.run($0) }
        storage.runRecordRead = { [self] in
            readCount += 1
            return records.run($0)
        }
    }

    /// Of the files here, those that this process has open.
    var openFileCount: Int {
        let descriptors =
            (try? FileManager.default.contentsOfDirectory(atPath: "/proc/self/fd")) ?? []
        return descriptors.count { descriptor in
            let path = try? FileManager.default.destinationOfSymbolicLink(
                atPath: "/proc/self/fd/\(descriptor)"
            )
            return path?.hasPrefix(root.path) ?? false
        }
    }

    /// Changes every file of the segments.
    func damageSegments(_ damage: (inout Data) -> Void) throws {
        let files = FileManager.default.enumerator(at: root, includingPropertiesForKeys: nil)
        for case let file as URL in files ?? .init() where file.pathExtension == "log" {
            var bytes = try Data(contentsOf: file)
            damage(&bytes)
            try bytes.write(to: file)
        }
    }
}
