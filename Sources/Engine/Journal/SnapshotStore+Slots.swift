internal import MartletBytes
internal import MartletEnvironment
internal import MartletModel

// Small snapshots share files. Thousands of partitions write theirs again and again, and a new file for
// each costs the file system more than the records that it stands for. So a file takes several of its
// group's, one behind the other, each in a slot that begins a block: whatever a crash does to the last of
// them, those before it are whole.
//
// The newest whole one counts. Something behind it is either what a crash has torn, and was never
// durable, or a snapshot that has rotted. The file cannot tell; the journal can, as its mark names the
// last snapshot that was durable.

/// A file that takes more snapshots of its group.
struct SlottedFile {
    let path: String
    let slotBytes: Int

    /// Where the next snapshot goes.
    let end: Int

    /// Nil if the snapshot's file takes no others.
    init?(behind snapshot: UnfinishedSnapshot) {
        guard let slotBytes = snapshot.slotBytes else { return nil }
        path = snapshot.target
        self.slotBytes = slotBytes
        end = snapshot.start + slotBytes
    }

    func hasSlot(for byteCount: Int) -> Bool {
        byteCount <= slotBytes && end < Limits.slottedFileBytes
    }

    /// The name, without its suffix, of a file whose first snapshot is this one.
    ///
    /// Names sort by age. Of files that begin with the same snapshot, that with the larger slots comes
    /// later, and one without slots last.
    static func name(beginningWith head: SnapshotHead, slotBytes: Int?) -> String {
        guard let slotBytes else { return head.name }
        let kibibytes = slotBytes >> 10
        return "\(head.name)-\(kibibytes < 10 ? "0" : "")\(kibibytes)"
    }

    /// Nil if the file of this name takes one snapshot only.
    static func slotBytes(of name: String) -> Int? {
        let parts = name.split(separator: "/").last?.prefix { $0 != "." }.split(separator: "-")
        guard let parts, parts.count == 3 else { return nil }
        return Int(parts[2]).map { $0 << 10 }
    }
}

extension SnapshotStore {
    /// Whether a snapshot of this length can be added to its group's last file.
    func hasSlot(for byteCount: Int, of group: GroupID) -> Bool {
        slottedFiles[group]?.hasSlot(for: byteCount) ?? false
    }

    /// Where a snapshot of this length goes: behind the group's last one, or to a new file.
    func slot(
        for byteCount: Int,
        of head: SnapshotHead
    ) throws(StorageError) -> UnfinishedSnapshot {
        guard let file = slottedFiles[head.group], file.hasSlot(for: byteCount) else {
            return try temporaryFile(
                of: head,
                kind: "saving",
                slotBytes: try slotBytes(for: byteCount, of: head)
            )
        }
        let id = try attempt { (disk) throws(DiskError) in try disk.open(file.path, .reopen) }
        return UnfinishedSnapshot(
            group: head.group,
            id: id,
            path: file.path,
            target: file.path,
            slotBytes: file.slotBytes,
            start: file.end,
            position: file.end
        )
    }

    /// Nil if the snapshot gets a file of its own.
    private func slotBytes(
        for byteCount: Int,
        of head: SnapshotHead
    ) throws(StorageError) -> Int? {
        guard byteCount <= settings.slotBytesMax else { return nil }
        var slotBytes = Limits.slotBytesMin
        while slotBytes < byteCount { slotBytes *= 2 }
        // A compaction saves the same state again: that file's name must not come before this one's.
        guard let last = try names(in: folder(of: head.group)).last, last.hasPrefix(head.name)
        else { return slotBytes }
        return SlottedFile.slotBytes(of: last).map { max($0, slotBytes) }
    }

    /// The newest whole snapshot of a file, and whether nothing stands behind it.
    func newest(in path: String) throws(StorageError) -> (SnapshotDescriptor, isLast: Bool) {
        guard let slotBytes = SlottedFile.slotBytes(of: path) else {
            return (try describe(path), true)
        }
        let file = try attempt { (disk) throws(DiskError) in try disk.open(path, .read) }
        defer { disk.close(file) }
        let size = try attempt { (disk) throws(DiskError) in try disk.size(of: file) }
        let last = max(0, size - 1) / slotBytes * slotBytes
        for start in stride(from: last, through: 0, by: -slotBytes) {
            guard let (found, isAlone) = try snapshot(in: slotBytes, at: start, of: file, path)
            else { continue }
            return (found, start == last && isAlone)
        }
        throw .damaged(path: path, offset: 0, reason: "the file has no complete snapshot")
    }

    /// Reads all of a file's snapshots; how many bytes it has.
    ///
    /// Also those that nobody needs any more: a file that loses something is not to be added to.
    func verifySlots(of path: String, _ group: GroupID) throws(StorageError) -> Int {
        let (newest, isLast) = try newest(in: path)
        // One that the power has brought back may be torn as well.
        let isOld = try names(in: folder(of: group)).last.map { !path.hasSuffix($0) } ?? true
        guard isLast || isOld || torn.contains(group) else {
            throw .damaged(path: path, offset: newest.end, reason: "the newest snapshot is invalid")
        }
        let slotBytes = SlottedFile.slotBytes(of: path) ?? newest.byteCount
        let file = try attempt { (disk) throws(DiskError) in try disk.open(path, .read) }
        defer { disk.close(file) }
        for start in stride(from: 0, to: newest.start, by: slotBytes) {
            guard try snapshot(in: slotBytes, at: start, of: file, path) != nil else {
                throw .damaged(path: path, offset: start, reason: "invalid snapshot slot")
            }
        }
        return newest.end
    }

    /// The snapshot in a slot, if all of it is as it was written, and whether the rest is empty.
    private func snapshot(
        in slotBytes: Int,
        at start: Int,
        of file: FileID,
        _ path: String
    ) throws(StorageError) -> (SnapshotDescriptor, isAlone: Bool)? {
        let bytes = ByteSlice(
            try attempt { (disk) throws(DiskError) in
                try disk.read(file, at: start, count: slotBytes)
            }
        )
        let head: SnapshotHead
        switch SnapshotHead.read(bytes) {
        case .head(let found): head = found
        case .newer(let format):
            throw .newerFormat(path: path, found: format, supported: SnapshotHead.format)
        case .none: return nil
        }
        guard let end = head.end(in: bytes) else { return nil }
        let found = SnapshotDescriptor(
            group: head.group,
            index: head.index,
            term: head.term,
            metadata: head.metadata,
            path: path,
            start: start,
            byteCount: end,
            headByteCount: head.byteCount
        )
        return (found, bytes[end..<bytes.count].array.allSatisfy { $0 == 0 })
    }
}

extension SnapshotHead {
    /// As files are called that begin with it.
    var name: String {
        "\(FileNumber.text(index.number))-\(FileNumber.text(term.number))"
    }

    /// Where the snapshot ends whose head begins these bytes; nil if it is not whole.
    fileprivate func end(in bytes: ByteSlice) -> Int? {
        var reader = ByteReader(bytes)
        var chunkCount: UInt64 = 0
        var checksums = CRC32C()
        do throws(DecodeError) {
            try reader.skip(byteCount)
            while true {
                let start = reader.position
                let length = try reader.integer(UInt32.self)
                guard length != SnapshotFoot.sign else {
                    let foot = SnapshotFoot(chunkCount: chunkCount, checksum: checksums.value)
                    try reader.skip(SnapshotFoot.byteCount - 4)
                    return bytes[start..<reader.position] == foot.encoded ? reader.position : nil
                }
                let checksum = try reader.integer(UInt32.self)
                guard CRC32C.of(try reader.slice(Int(length))) == checksum else { return nil }
                chunkCount += 1
                checksums.add(SnapshotFoot.bytes(of: checksum))
            }
        } catch {
            return nil
        }
    }
}
