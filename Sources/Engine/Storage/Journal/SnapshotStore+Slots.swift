internal import MartletEnvironment
internal import MartletModel

// A group's small snapshots share a file, because creating one per snapshot is too expensive with
// thousands of partitions. Each snapshot has a block-aligned slot, so a torn write cannot damage
// earlier ones.
//
// The newest valid snapshot is current. Data after it is either a torn write or a corrupt snapshot.
// Only the journal's marker, which names the last durable snapshot, can distinguish them.
//
// A redundant snapshot fills two slots in a row, so the same rule finds it if either is corrupt.

/// A file that holds successive snapshots of one group in fixed-size slots.
struct SlottedFile {
    let path: String
    let slotBytes: Int

    /// The byte offset of the next free slot, a positive multiple of `slotBytes`.
    let end: Int

    /// Describes the file after `snapshot` was published; nil if the file has no slots.
    init?(behind snapshot: UnfinishedSnapshot) {
        guard let slotBytes = snapshot.slotBytes else { return nil }
        path = snapshot.target
        self.slotBytes = slotBytes
        end = (snapshot.position + slotBytes - 1) / slotBytes * slotBytes
    }

    func hasSlot(for byteCount: Int) -> Bool {
        byteCount <= slotBytes && end < JournalLimits.slottedFileBytes
    }

    /// Returns the name, without a suffix, of a file whose first snapshot is `head`.
    ///
    /// Names sort by index and term, then by slot size, with an unslotted file last.
    static func name(beginningWith head: SnapshotHead, slotBytes: Int?) -> String {
        guard let slotBytes else { return head.name }
        let kibibytes = slotBytes >> 10
        return "\(head.name)-\(kibibytes < 10 ? "0" : "")\(kibibytes)"
    }

    /// Returns the slot size encoded in a file name, or nil for an unslotted file.
    static func slotBytes(of name: String) -> Int? {
        let parts = name.split(separator: "/").last?.prefix { $0 != "." }.split(separator: "-")
        guard let parts, parts.count == 3 else { return nil }
        let bytes = Int(UInt32(parts[2]) ?? 0) << 10
        return bytes >= JournalLimits.slotBytesMin ? bytes : nil
    }
}

extension SnapshotStore {
    /// Whether a snapshot of this length can be added to its group's last file.
    func hasSlot(for byteCount: Int, of group: GroupID) -> Bool {
        slottedFiles[group]?.hasSlot(for: byteCount) ?? false
    }

    /// Opens the group's next free slot, or a new file if `byteCount` bytes do not fit there.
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
        precondition(
            file.end > 0 && file.end.isMultiple(of: file.slotBytes),
            "an appended snapshot must start at a slot boundary after the first"
        )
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

    /// Returns the slot size for a new file, or nil if the snapshot needs an unslotted file.
    private func slotBytes(
        for byteCount: Int,
        of head: SnapshotHead
    ) throws(StorageError) -> Int? {
        guard byteCount <= settings.slotBytesMax else { return nil }
        var slotBytes = JournalLimits.slotBytesMin
        while slotBytes < byteCount { slotBytes *= 2 }
        // Compaction saves the same index again, and the new name must not sort before the old one.
        guard let last = try names(in: folder(of: head.group)).last, last.hasPrefix(head.name)
        else { return slotBytes }
        return SlottedFile.slotBytes(of: last).map { max($0, slotBytes) }
    }

    /// Returns a file's newest valid snapshot, and whether no data follows it.
    ///
    /// Throws `StorageError.damaged` if the file has no valid snapshot.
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

    /// Verifies every slot of a file and returns the number of bytes covered.
    ///
    /// Obsolete slots are included, because a file with any corruption must not be appended to.
    func verifySlots(of path: String, _ group: GroupID) throws(StorageError) -> Int {
        let (newest, isLast) = try newest(in: path)
        // A deleted file that reappeared after a power failure may also have a torn tail.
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

    /// Returns a slot's snapshot and whether the rest of the slot is zero; nil if it is invalid.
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
    /// The name prefix of the files that start with this snapshot.
    var name: String {
        "\(FileNumber.text(index.number))-\(FileNumber.text(term.number))"
    }

    /// Returns the length of the snapshot at the start of `bytes`, or nil if it is invalid.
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
