import Glibc
import MartletCPosix
import MartletEnvironment
import MartletHost
import MartletModel
import Testing

@testable import MartletSystemEnvironment

/// `SystemDisk.append`, against an array.
@Suite struct BlockWriterTests {
    private static let block = SystemLimits.directBlockBytes
    private static let long = SystemLimits.longPieceBytes
    private static let room = SystemLimits.directBytesPerWrite

    /// A file that is used again, and so is full of other bytes than zeros.
    private struct Log {
        let disk: SystemDisk
        let name: String
        var file: FileID
        var expected: [UInt8]
        var position = 0

        init(_ name: String, on disk: SystemDisk, size: Int) throws {
            self.disk = disk
            self.name = name
            file = try disk.open(name, .create)
            expected = [UInt8](repeating: 0xff, count: size)
            try disk.write(file, at: 0, [ByteSlice(expected)])
        }

        /// In three slices, of bytes that tell where they belong.
        mutating func append(_ count: Int) throws {
            let pattern = (0..<251).map { UInt8((position + $0) % 251 + 1) }
            var bytes: [UInt8] = []
            while bytes.count < count { bytes += pattern.prefix(count - bytes.count) }
            let all = ByteSlice(bytes)
            let third = count / 3
            try disk.append(file, at: position, [all[0..<third], .empty, all[third..<count]])
            expected.replaceSubrange(position..<position + count, with: bytes)
            position += count
        }

        /// By another descriptor, so that the writer does not notice.
        func isAsExpected() throws -> Bool {
            let other = try disk.open(name, .read)
            defer { disk.close(other) }
            let found = try disk.read(other, at: 0, count: expected.count + 1)
            let untouched = min(expected.count, (position + block - 1) / block * block)
            return found.count == expected.count
                && memcmp(found, expected, position) == 0
                && Array(found[untouched...]) == Array(expected[untouched...])
        }
    }

    @Test(arguments: [0, 1, block - 1])
    func piecesOfAnyLengthFollowOneAnother(from start: Int) throws {
        let (block, long, room) = (Self.block, Self.long, Self.room)
        let counts = [
            block, 1, 100, long - 1, long, 7, long + block, block - 107, room - 1, 1, room,
            2 * room + 5, 0, 3,
        ]
        try withDisk { disk in
            var log = try Log("f", on: disk, size: 4 * room + 40 * block)
            log.position = start
            for count in counts { try log.append(count) }
            #expect(try log.isAsExpected())
        }
    }

    @Test func whatWasInTheRoomDoesNotStandBehindAPiece() throws {
        try withDisk { disk in
            var log = try Log("f", on: disk, size: 2 * Self.long)
            for count in [Self.long, 10] { try log.append(count) }
            let behind = try disk.read(log.file, at: log.position, count: Self.block - 10)
            #expect(behind.allSatisfy { $0 == 0 })
        }
    }

    @Test(arguments: [100, long])
    func theLastBlockIsNotTakenFromAnotherFile(count: Int) throws {
        try withDisk { disk in
            var one = try Log("one", on: disk, size: 4 * Self.long)
            var other = try Log("other", on: disk, size: 4 * Self.long)
            other.position = 50
            for _ in 0..<3 {
                try one.append(count + 1)
                try other.append(count + 1)
            }
            #expect(try one.isAsExpected() && other.isAsExpected())
        }
    }

    @Test func whatIsDoneToTheFileInBetweenCounts() throws {
        try withDisk { disk in
            var log = try Log("f", on: disk, size: 4 * Self.long)
            try log.append(Self.long + 100)
            #expect(try disk.read(log.file, at: 1, count: 3) == [2, 3, 4])
            try log.append(Self.long)
            try disk.write(log.file, at: log.position - 1, [ByteSlice([0] as [UInt8])])
            log.expected[log.position - 1] = 0
            try log.append(Self.long)
            #expect(try log.isAsExpected())
        }
    }

    /// The system gives the same number to the next file.
    @Test func aFileThatIsClosedIsForgotten() throws {
        try withDisk { disk in
            var first = try Log("first", on: disk, size: Self.block)
            var second = try Log("second", on: disk, size: Self.block)
            disk.close(second.file)
            try first.append(100)
            disk.close(first.file)
            second.file = try disk.open("second", .reopen)
            second.position = 100
            try second.append(100)
            #expect(try second.isAsExpected())
        }
    }

    @Test func aFileGrowsNoLongerForZeros() throws {
        try withDisk { disk in
            var log = try Log("f", on: disk, size: 2 * Self.long + 200)
            for count in [Self.long + 50, Self.long, 50] { try log.append(count) }
            #expect(try log.isAsExpected())
        }
    }

    /// As far as the file system of the tests allows it.
    @Test func allPiecesGoPastTheCache() throws {
        try withDirectory { root in
            let file = try OpenFile("\(root)/f", .create(permissions: 0o600))
            let descriptor = file.descriptor
            defer { file.close() }
            try file.truncate(to: 4 * Self.long)
            martlet_set_direct(descriptor, true)
            let direct = fcntl(descriptor, F_GETFL)
            martlet_set_direct(descriptor, false)
            let cached = fcntl(descriptor, F_GETFL)
            let writer = BlockWriter()
            var position = 0
            for count in [1, Self.long, Self.long - 1] {
                let piece = ByteSlice([UInt8](repeating: 1, count: count))
                try writer.write([piece], to: file, at: position)
                #expect(fcntl(descriptor, F_GETFL) == direct)
                position += count
            }
            writer.leave(file)
            #expect(fcntl(descriptor, F_GETFL) == cached)
        }
    }

    @Test(arguments: [100, long])
    func aWriteThatFailsIsTold(count: Int) throws {
        try withDisk { disk in
            var log = try Log("f", on: disk, size: 2 * Self.long)
            log.file = try disk.open("f", .read)
            #expect(throws: DiskError.self) { try log.append(count) }
        }
    }
}
