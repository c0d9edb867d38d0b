internal import Glibc
internal import MartletEnvironment
internal import MartletHost
internal import MartletModel
internal import MartletSystemEnvironment

/// The files of a machine outside its shards' volumes, and the faults of the calls that reach them.
final class MachineFiles {
    /// The top of the data directory, with `node.json`.
    let directory: SimulatedDisk
    /// Another file system, with the marker file.
    let system: SimulatedDisk
    /// What a process finds instead of `directory` and the volumes, while they are not mounted.
    var emptyMountPoint: SimulatedDisk?
    /// The number of calls that succeed before one fails.
    var callsUntilFailure: Int?
    private var hasFailedCall = false

    init(random: SeededGenerator, powerLoss: PowerLoss) {
        directory = SimulatedDisk(random: random, powerLoss: powerLoss)
        system = SimulatedDisk(random: random, powerLoss: powerLoss)
    }

    var disks: [SimulatedDisk] { [directory, system] }

    /// Whether the process has died within a call.
    var isOff: Bool { disks.contains(where: \.isOff) }

    var wasFaulted: Bool { hasFailedCall || isOff }

    func endFaults() {
        (callsUntilFailure, hasFailedCall, emptyMountPoint) = (nil, false, nil)
        for disk in disks { disk.changesUntilPowerFails = nil }
    }

    fileprivate func call<Value>(
        _ path: String,
        _ body: () throws -> Value
    ) throws(FileError) -> Value {
        defer { callsUntilFailure? -= 1 }
        if callsUntilFailure == 0 { hasFailedCall = true }
        guard callsUntilFailure != 0, !isOff, case .success(let value) = Result(catching: body)
        else {
            throw FileError("use", path, code: EIO)
        }
        return value
    }
}

/// The file systems of all machines: `HOST/data` is a data directory, and `HOST/system` is beside it.
struct SimulatedFiles: DirectoryFiles {
    private struct Location {
        let files: MachineFiles
        let disk: SimulatedDisk
        /// The path on `disk`, which is empty for its root.
        let name: String
        /// The volumes that are mounted in this directory.
        var volumes: [SimulatedVolume] = []
    }

    private let cluster: ThreadConfined<Cluster>

    init(_ cluster: Cluster) { self.cluster = ThreadConfined(cluster) }

    func status(of path: String) throws(FileError) -> (kind: FileStatus.Kind, byteCount: Int)? {
        try call(path) { at in
            if let file = at.disk.file(at: at.name) { return (.regular, file.size) }
            return try at.name.isEmpty || !at.disk.list(at.name).isEmpty ? (.directory, 0) : nil
        }
    }

    func list(_ path: String) throws(FileError) -> [String] {
        try call(path) { at in
            let used = at.volumes.indices.filter { !at.volumes[$0].disk.files.isEmpty }
            return try (at.disk.list(at.name) + used.map { "shard-\($0)" }).sorted()
        }
    }

    func textIfPresent(_ path: String) throws(FileError) -> String? {
        try call(path) { $0.disk.file(at: $0.name) }.map {
            String(decoding: $0.content, as: UTF8.self)
        }
    }

    func target(ofLink path: String) throws(FileError) -> String? { try call(path) { _ in nil } }

    func checkWritable(_ path: String) throws(FileError) { try call(path) { _ in } }

    func totalBytes(at path: String) throws(FileError) -> Int { try call(path) { _ in 1 << 40 } }

    func fileSystemType(at path: String) throws(FileError) -> Int { try call(path) { _ in 0xEF53 } }

    func protect(_ directory: String, ownedLike witness: String?) {}

    func createDirectories(_ path: String) throws(FileError) {
        try call(path) { try $0.disk.makeDirectory($0.name) }
    }

    func openOrCreate(_ path: String) throws(FileError) -> any DirectoryFile {
        try call(path) { at in
            let id = try at.disk.open(at.name, at.disk.file(at: at.name) == nil ? .create : .reopen)
            return Handle(location: ThreadConfined(at), id: id)
        }
    }

    func move(_ source: String, to target: String) throws(FileError) {
        try call(source) { try $0.disk.rename($0.name, to: locate(target).name) }
    }

    func syncDirectory(_ path: String) throws(FileError) {
        try call(path) { try $0.disk.syncDirectory($0.name) }
    }

    func discard(_ path: String) { try? call(path) { try $0.disk.delete($0.name) } }

    private func call<Value>(
        _ path: String,
        _ body: (Location) throws -> Value
    ) throws(FileError) -> Value {
        let location = locate(path)
        return try location.files.call(path) { try body(location) }
    }

    private func locate(_ path: String) -> Location {
        let parts = path.split(separator: "/")
        guard let node = cluster.value.node(named: parts[0]) else {
            preconditionFailure("\(path) is on no simulated machine")
        }
        func location(on disk: SimulatedDisk, depth: Int = 2) -> Location {
            Location(
                files: node.files,
                disk: disk,
                name: parts.dropFirst(depth).joined(separator: "/")
            )
        }
        guard parts.count > 1, parts[1] == "data" else { return location(on: node.files.system) }
        if let empty = node.files.emptyMountPoint { return location(on: empty) }
        if parts.count > 2,
            let shard = node.volumes.indices.first(where: { parts[2] == "shard-\($0)" })
        {
            return location(on: node.volumes[shard].disk, depth: 3)
        }
        var top = location(on: node.files.directory)
        if top.name.isEmpty { top.volumes = node.volumes }
        return top
    }

    private struct Handle: DirectoryFile {
        let location: ThreadConfined<Location>
        let id: FileID

        func read(at offset: Int, count: Int) throws(FileError) -> [UInt8] {
            try call { try $0.read(id, at: offset, count: count) }
        }

        func write(bytes: [UInt8], at offset: Int) throws(FileError) {
            try call { try $0.write(id, at: offset, [ByteSlice(bytes)]) }
        }

        func truncate(to byteCount: Int) throws(FileError) {
            try call { try $0.truncate(id, to: byteCount) }
        }

        func allocate(_ range: Range<Int>) throws(FileError) -> Bool {
            try call { try $0.reserve(id, to: range.upperBound) }
            return true
        }

        func sync(isDataOnly: Bool) throws(FileError) { try call { try $0.sync(id) } }

        /// A machine runs one process at a time.
        func lock(waits: Bool) throws(FileError) -> Bool { try call { _ in true } }

        func close() { location.value.disk.close(id) }

        private func call<Value>(_ body: (SimulatedDisk) throws -> Value) throws(FileError) -> Value
        {
            try location.value.files.call(location.value.name) { try body(location.value.disk) }
        }
    }
}
