internal import MartletEnvironment
internal import MartletModel
internal import Synchronization

/// The changes that a dry run has made to a directory, shared by the disks of its threads.
final class DiskOverlay: Sendable {
    fileprivate struct File {
        /// The real file, whose first `sourceBytes` lie beneath the writes; nil for a created one.
        let source: String?
        var sourceBytes: Int
        var size: Int
        var writes: [(offset: Int, bytes: [UInt8])] = []

        mutating func resize(to byteCount: Int) {
            (size, sourceBytes) = (byteCount, min(sourceBytes, byteCount))
            writes = writes.filter { $0.offset < byteCount }.map {
                ($0.offset, Array($0.bytes.prefix(byteCount - $0.offset)))
            }
        }
    }

    fileprivate enum Entry: Equatable {
        /// The index in `State.files`.
        case file(Int)
        case deleted
    }

    fileprivate struct State {
        /// By path; other paths are as on the real disk.
        var entries: [String: Entry] = [:]
        var files: [File] = []

        mutating func add(_ file: File, at path: String) -> Int {
            files.append(file)
            entries[path] = .file(files.count - 1)
            return files.count - 1
        }
    }

    fileprivate let state: Mutex<State> = Mutex(State())
}

/// A disk that reads the real files, and keeps all changes in memory.
///
/// Recovery repairs what a crash has left and then reads the result, so its writes cannot just be dropped.
/// The superclass has no open file here, so a call that is not overridden cannot reach one.
final class DryRunDisk: SystemDisk {
    private let real: SystemDisk
    private let overlay: DiskOverlay
    private var handles: [FileID: (index: Int, source: FileID?)] = [:]
    private var handleCount: Int = 0

    init(root: String, overlay: DiskOverlay) {
        real = SystemDisk(root: root)
        self.overlay = overlay
        super.init(root: root)
    }

    override func list(_ directory: String) throws(DiskError) -> [String] {
        var names: Set<String> = Set(try real.list(directory))
        let prefix: String = directory.isEmpty ? "" : directory + "/"
        let entries: [String: DiskOverlay.Entry] = overlay.state.withLock { $0.entries }
        for (path, entry) in entries where path.hasPrefix(prefix) {
            let rest: Substring = path.dropFirst(prefix.count)
            if entry == .deleted {
                names.remove(String(rest))
            } else {
                names.insert(String(rest.prefix { $0 != "/" }))
            }
        }
        return names.sorted()
    }

    override func open(_ path: String, _ mode: OpenMode) throws(DiskError) -> FileID {
        let found: Int? = try find(path)
        if mode == .create, found != nil { throw .alreadyExists(path: path) }
        if mode != .create, found == nil { throw .notFound(path: path) }
        let created: DiskOverlay.File = .init(source: nil, sourceBytes: 0, size: 0)
        let index: Int = found ?? overlay.state.withLock { $0.add(created, at: path) }
        var source: FileID?
        if let name: String = overlay.state.withLock({ $0.files[index].source }) {
            source = try real.open(name, .read)
        }
        handleCount += 1
        handles[FileID(handleCount)] = (index, source)
        return FileID(handleCount)
    }

    override func close(_ file: FileID) {
        if let source: FileID = handles.removeValue(forKey: file)?.source { real.close(source) }
    }

    override func size(of file: FileID) throws(DiskError) -> Int { try update(file) { _ in }.size }

    override func read(_ file: FileID, at offset: Int, count: Int) throws(DiskError) -> [UInt8] {
        let content: DiskOverlay.File = try update(file) { _ in }
        let end: Int = offset + min(count, content.size - offset)
        guard offset < end else { return [] }
        var bytes: [UInt8] = []
        if let source: FileID = handles[file]?.source, offset < content.sourceBytes {
            bytes = try real.read(source, at: offset, count: min(end, content.sourceBytes) - offset)
        }
        bytes += repeatElement(0, count: end - offset - bytes.count)
        for (start, written) in content.writes {
            let (from, to): (Int, Int) = (max(offset, start), min(end, start + written.count))
            guard from < to else { continue }
            bytes.replaceSubrange(
                from - offset..<to - offset,
                with: written[from - start..<to - start]
            )
        }
        return bytes
    }

    override func write(_ file: FileID, at offset: Int, _ slices: [ByteSlice]) throws(DiskError) {
        let bytes: [UInt8] = slices.flatMap { $0.array }
        try update(file) {
            $0.writes.append((offset, bytes))
            $0.size = max($0.size, offset + bytes.count)
        }
    }

    override func append(_ file: FileID, at offset: Int, _ slices: [ByteSlice]) throws(DiskError) {
        try write(file, at: offset, slices)
    }

    override func zeroFill(_ file: FileID, to size: Int) throws(DiskError) {
        try reserve(file, to: size)
    }

    override func reserve(_ file: FileID, to size: Int) throws(DiskError) {
        try update(file) { $0.size = max($0.size, size) }
    }

    override func truncate(_ file: FileID, to size: Int) throws(DiskError) {
        try update(file) { $0.resize(to: size) }
    }

    override func rename(_ source: String, to target: String) throws(DiskError) {
        guard let index: Int = try find(source) else { throw .notFound(path: source) }
        overlay.state.withLock {
            $0.entries[source] = .deleted
            $0.entries[target] = .file(index)
        }
    }

    override func delete(_ path: String) throws(DiskError) {
        guard try find(path) != nil else { throw .notFound(path: path) }
        overlay.state.withLock { $0.entries[path] = .deleted }
    }

    override func punchHole(_ file: FileID, in range: Range<Int>) throws(DiskError) -> Bool {
        false
    }
    override func makeDirectories(_ paths: [String]) throws(DiskError) {}
    override func deleteDirectoryIfEmpty(_ path: String) throws(DiskError) {}
    override func sync(_ file: FileID) throws(DiskError) {}
    override func syncDirectory(_ path: String) throws(DiskError) {}
    override func sync(_ files: [FileID], _ directories: [String]) throws(DiskError) {}

    /// The file's index in the overlay, which a real file gets at its first use; nil if there is no such file.
    private func find(_ path: String) throws(DiskError) -> Int? {
        if overlay.state.withLock({ $0.entries[path] == nil }) {
            let source: FileID
            do throws(DiskError) {
                source = try real.open(path, .read)
            } catch {
                guard case .notFound = error else { throw error }
                return nil
            }
            defer { real.close(source) }
            let size: Int = try real.size(of: source)
            let file: DiskOverlay.File = .init(source: path, sourceBytes: size, size: size)
            overlay.state.withLock { if $0.entries[path] == nil { _ = $0.add(file, at: path) } }
        }
        let entry: DiskOverlay.Entry? = overlay.state.withLock { $0.entries[path] }
        guard case .file(let index) = entry else { return nil }
        return index
    }

    @discardableResult
    private func update(
        _ file: FileID,
        _ change: (inout DiskOverlay.File) -> Void
    ) throws(DiskError) -> DiskOverlay.File {
        guard let index: Int = handles[file]?.index else {
            throw .failed(path: "a closed file", reason: "it is not open")
        }
        return overlay.state.withLock { state in
            change(&state.files[index])
            return state.files[index]
        }
    }
}

extension DataDirectory {
    /// A disk for the shards' files; see `SystemDisk.init`.
    public func disk(
        floor: SystemDisk.SpaceFloor? = nil,
        as ioClass: SystemDisk.IOClass
    ) -> SystemDisk {
        guard let overlay else { return SystemDisk(root: path, floor: floor, as: ioClass) }
        return DryRunDisk(root: path, overlay: overlay)
    }
}
