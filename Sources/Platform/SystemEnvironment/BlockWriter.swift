internal import Glibc
internal import MartletCPosix
internal import MartletHost
internal import MartletModel

/// Writes a log's file in whole blocks, past the system's cache (docs/design/streams.md).
///
/// A piece begins and ends within a block. The writer keeps the block in which the last one ended, and
/// fills that in which this one ends with zeros: so neither it nor the system has to read one.
///
///     file     |  earlier  piece ·····|················|······ 0 0 0 |
///     room     ^ kept                                   ^ kept for the next
final class BlockWriter {
    private static let blockBytes = SystemLimits.directBlockBytes

    /// Where pieces are put together, as the disk takes them only from aligned memory.
    private var room = BlockWriter.makeRoom(
        SystemLimits.longPieceBytes + 2 * SystemLimits.directBlockBytes
    )

    /// The file that was written to last.
    private var file: File?

    private struct File {
        let handle: OpenFile
        let size: Int

        /// Where the block begins that `room` begins with; nil if it has none of this file.
        var keptBlock: Int?

        var isDirect = false

        /// False once the file system has refused.
        var mayBeDirect = true
    }

    deinit { room.deallocate() }

    /// The file is about to be closed, or used in another way.
    func leave(_ handle: OpenFile) {
        guard let file, file.handle === handle else { return }
        if file.isDirect { handle.setDirect(false) }
        self.file = nil
    }

    func write(_ slices: [ByteSlice], to handle: OpenFile, at offset: Int) throws(FileError) {
        let size = try turn(to: handle)
        let count = slices.reduce(0) { $0 + $1.count }
        guard Self.roundedUp(offset + count) <= size else {
            // Zeros would make the file longer.
            leave(handle)
            return try handle.write(slices: slices, at: offset)
        }
        if count >= SystemLimits.longPieceBytes { enlargeRoom() }
        try fetchBlock(of: offset)
        try copyAndWrite(slices, at: offset)
    }

    /// Returns the file's size.
    private func turn(to handle: OpenFile) throws(FileError) -> Int {
        if let file {
            if file.handle === handle { return file.size }
            leave(file.handle)
        }
        let size = try handle.status().byteCount
        file = File(handle: handle, size: size)
        return size
    }

    /// Not from the start: a node that has only short pieces is spared the memory.
    private func enlargeRoom() {
        guard room.count < SystemLimits.directBytesPerWrite else { return }
        let larger = Self.makeRoom(
            SystemLimits.directBytesPerWrite,
            alignment: SystemLimits.directBytesPerWrite
        )
        martlet_prefer_huge_pages(larger.baseAddress, larger.count)
        larger.copyMemory(from: UnsafeRawBufferPointer(rebasing: room[..<Self.blockBytes]))
        room.deallocate()
        room = larger
    }

    /// Has `room` begin with what stands before `offset` in its block.
    private func fetchBlock(of offset: Int) throws(FileError) {
        let start = Self.roundedDown(offset)
        guard offset > start, file?.keptBlock != start else { return }
        file?.keptBlock = nil
        try transfer { (handle) throws(FileError) in
            let count = try handle.read(into: .init(rebasing: room[..<Self.blockBytes]), at: start)
            // Otherwise something else has truncated the file.
            guard count == Self.blockBytes else { throw FileError("read", handle.path, code: EIO) }
        }
    }

    private func copyAndWrite(_ slices: [ByteSlice], at offset: Int) throws(FileError) {
        var start = Self.roundedDown(offset)
        var filled = offset - start
        // After a failure the block is read anew.
        file?.keptBlock = nil
        for slice in slices {
            var copied = 0
            while copied < slice.count {
                if filled == room.count {
                    try writeRoom(filled, at: start)
                    start += filled
                    filled = 0
                }
                let count = min(slice.count - copied, room.count - filled)
                slice.withUnsafeBytes { copy($0[copied..<copied + count], to: filled) }
                copied += count
                filled += count
            }
        }
        let (last, end) = (Self.roundedDown(filled), Self.roundedUp(filled))
        room[filled..<end].initializeMemory(as: UInt8.self, repeating: 0)
        try writeRoom(end, at: start)
        guard last < end else { return }
        if last > 0 { copy(UnsafeRawBufferPointer(room)[last..<end], to: 0) }
        file?.keptBlock = start + last
    }

    private func copy(_ bytes: Slice<UnsafeRawBufferPointer>, to position: Int) {
        UnsafeMutableRawBufferPointer(rebasing: room[position...])
            .copyMemory(from: UnsafeRawBufferPointer(rebasing: bytes))
    }

    private func writeRoom(_ count: Int, at offset: Int) throws(FileError) {
        try transfer { (handle) throws(FileError) in
            try handle.write(.init(rebasing: room[..<count]), at: offset)
        }
    }

    /// Runs `call` with direct I/O, and again through the cache if the file system refuses that.
    private func transfer(_ call: (OpenFile) throws(FileError) -> Void) throws(FileError) {
        guard let current = file else { preconditionFailure("no file is being written") }
        if current.mayBeDirect, !current.isDirect {
            let isDirect = current.handle.setDirect(true)
            file?.isDirect = isDirect
            file?.mayBeDirect = isDirect
        }
        do throws(FileError) {
            try call(current.handle)
        } catch {
            // Its blocks are larger than ours. Or there is no space, and only the cache tells whose
            // that is: a full file system refuses the write, which may be tried again, and a device
            // that holds less than it says fails the sync.
            guard error.code == EINVAL || error.code == ENOSPC, file?.isDirect == true,
                current.handle.setDirect(false)
            else { throw error }
            file?.isDirect = false
            file?.mayBeDirect = false
            try call(current.handle)
        }
    }

    private static func makeRoom(
        _ byteCount: Int,
        alignment: Int = blockBytes
    ) -> UnsafeMutableRawBufferPointer {
        .allocate(byteCount: byteCount, alignment: alignment)
    }

    private static func roundedDown(_ offset: Int) -> Int { offset - offset % blockBytes }

    private static func roundedUp(_ offset: Int) -> Int { roundedDown(offset + blockBytes - 1) }
}
