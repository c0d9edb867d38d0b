internal import Glibc
internal import MartletBytes
internal import MartletCPosix

/// Writes a log's file in whole blocks, past the system's cache (ADR 21).
///
/// A piece begins and ends within a block. The writer keeps the block in which the last one ended, and
/// fills that in which this one ends with zeros: so neither it nor the system has to read one.
///
///     file     |  earlier  piece ·····|················|······ 0 0 0 |
///     room     ^ kept                                   ^ kept for the next
final class BlockWriter {
    private static let blockBytes = Limits.directBlockBytes

    /// Where pieces are put together, as the disk takes them only from aligned memory.
    private var room = BlockWriter.makeRoom(Limits.longPieceBytes + 2 * Limits.directBlockBytes)

    /// The file that was written to last.
    private var file: File?

    private struct File {
        let descriptor: Int32
        let size: Int

        /// Where the block begins that `room` begins with; nil if it has none of this file.
        var keptBlock: Int?

        var isDirect = false

        /// False once the file system has refused.
        var mayBeDirect = true
    }

    deinit { room.deallocate() }

    /// The descriptor is about to be closed, or used in another way.
    func leave(_ descriptor: Int32) {
        guard let file, file.descriptor == descriptor else { return }
        if file.isDirect { martlet_set_direct(descriptor, false) }
        self.file = nil
    }

    /// False if a call failed; errno then says why.
    func write(_ slices: [ByteSlice], to descriptor: Int32, at offset: Int) -> Bool {
        guard let size = turn(to: descriptor) else { return false }
        let count = slices.reduce(0) { $0 + $1.count }
        guard Self.roundedUp(offset + count) <= size else {
            // Zeros would make the file longer.
            leave(descriptor)
            var writer = VectorWriter(descriptor: descriptor, offset: offset)
            return writer.write(slices)
        }
        if count >= Limits.longPieceBytes { enlargeRoom() }
        return fetchBlock(of: offset) && copyAndWrite(slices, at: offset)
    }

    /// The file's size; nil if that cannot be had.
    private func turn(to descriptor: Int32) -> Int? {
        if let file {
            if file.descriptor == descriptor { return file.size }
            leave(file.descriptor)
        }
        var status = stat()
        guard fstat(descriptor, &status) == 0 else { return nil }
        file = File(descriptor: descriptor, size: Int(status.st_size))
        return file?.size
    }

    /// Not from the start: a node that has only short pieces is spared the memory.
    private func enlargeRoom() {
        guard room.count < Limits.directBytesPerWrite else { return }
        let larger = Self.makeRoom(
            Limits.directBytesPerWrite,
            alignment: Limits.directBytesPerWrite
        )
        martlet_prefer_huge_pages(larger.baseAddress, larger.count)
        larger.copyMemory(from: UnsafeRawBufferPointer(rebasing: room[..<Self.blockBytes]))
        room.deallocate()
        room = larger
    }

    /// Has `room` begin with what stands before `offset` in its block.
    private func fetchBlock(of offset: Int) -> Bool {
        let start = Self.roundedDown(offset)
        guard let file, offset > start, file.keptBlock != start else { return true }
        self.file?.keptBlock = nil
        return transfer(Self.blockBytes) { done in
            pread(file.descriptor, room[done...].start, Self.blockBytes - done, start + done)
        }
    }

    private func copyAndWrite(_ slices: [ByteSlice], at offset: Int) -> Bool {
        var start = Self.roundedDown(offset)
        var filled = offset - start
        // After a failure the block is read anew.
        file?.keptBlock = nil
        for slice in slices {
            var copied = 0
            while copied < slice.count {
                if filled == room.count {
                    guard writeRoom(filled, at: start) else { return false }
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
        guard writeRoom(end, at: start) else { return false }
        guard last < end else { return true }
        if last > 0 { copy(UnsafeRawBufferPointer(room)[last..<end], to: 0) }
        file?.keptBlock = start + last
        return true
    }

    private func copy(_ bytes: Slice<UnsafeRawBufferPointer>, to position: Int) {
        UnsafeMutableRawBufferPointer(rebasing: room[position...])
            .copyMemory(from: UnsafeRawBufferPointer(rebasing: bytes))
    }

    private func writeRoom(_ count: Int, at offset: Int) -> Bool {
        guard let descriptor = file?.descriptor else { return false }
        return transfer(count) { done in
            pwrite(descriptor, room[done...].start, count - done, offset + done)
        }
    }

    /// Calls until `count` bytes are done; through the cache if the file system will not have it otherwise.
    private func transfer(_ count: Int, _ call: (_ done: Int) -> Int) -> Bool {
        guard setDirect(true) else { return false }
        var done = 0
        while done < count {
            let length = call(done)
            if length > 0 {
                done += length
            } else if length == 0 {
                // Somebody has cut the file.
                errno = EIO
                return false
            } else if errno == EINVAL || errno == ENOSPC, file?.isDirect == true {
                // Its blocks are larger than ours. Or there is no space, and only the cache tells whose
                // that is: a full file system refuses the write, which may be tried again, and a device
                // that holds less than it says fails the sync.
                file?.mayBeDirect = false
                guard setDirect(false) else { return false }
            } else if errno != EINTR {
                return false
            }
        }
        return true
    }

    private func setDirect(_ isWanted: Bool) -> Bool {
        guard let file, file.isDirect != (isWanted && file.mayBeDirect) else { return true }
        guard martlet_set_direct(file.descriptor, !file.isDirect) == 0 else {
            self.file?.mayBeDirect = false
            return !file.isDirect
        }
        self.file?.isDirect.toggle()
        return true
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

extension Slice<UnsafeMutableRawBufferPointer> {
    fileprivate var start: UnsafeMutableRawPointer? { base.baseAddress.map { $0 + startIndex } }
}
