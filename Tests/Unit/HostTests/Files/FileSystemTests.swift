import Glibc
import MartletHost
import Testing

@Suite final class FileSystemTests: Sendable {
    private let root: String

    init() throws {
        root = try FileSystem.resolve(
            FileSystem.createPrivateDirectory(prefix: "/tmp/martlet-files-")
        )
    }

    deinit { FileSystem.discardTree(root) }

    private func code(of call: () throws -> Void) -> Int32? {
        #expect(throws: FileError.self, performing: call)?.code
    }

    @Test func onlyAMissingEntryIsAbsent() throws {
        try FileSystem.create("\(root)/file", contents: [1], permissions: 0o600)
        #expect(try FileSystem.status(of: "\(root)/missing") == nil)
        #expect(try FileSystem.textIfPresent("\(root)/missing", bytesMax: 1) == nil)
        #expect(try !FileSystem.removeFile("\(root)/missing"))
        let below = "\(root)/file/below"
        #expect(code { _ = try FileSystem.status(of: below) } == ENOTDIR)
        #expect(code { _ = try FileSystem.textIfPresent(below, bytesMax: 1) } == ENOTDIR)
        #expect(code { try FileSystem.removeFile(below) } == ENOTDIR)
        #expect(try FileSystem.statusIfReachable(of: below) == nil)
    }

    @Test func theNearestExistingPathIsAnAncestor() throws {
        #expect(try FileSystem.nearestExisting(root) == root)
        #expect(try FileSystem.nearestExisting("\(root)//a/b/") == root)
        #expect(try FileSystem.nearestExisting("/martlet-missing/a") == "/")
        #expect(try FileSystem.nearestExisting("martlet-missing/a") == ".")
    }

    @Test func aListingIsSortedAndNeedsItsDirectory() throws {
        for name in ["b", "a/deep", ".c"] {
            try FileSystem.createDirectories("\(root)/\(name)", permissions: 0o700)
        }
        errno = EIO
        #expect(try FileSystem.list(root) == [".c", "a", "b"])
        #expect(code { _ = try FileSystem.list("\(root)/missing") } == ENOENT)
    }

    @Test func aFileIsReadWholeOrNotAtAll() throws {
        let (path, bytes) = ("\(root)/file", (0..<200_000).map { UInt8(truncatingIfNeeded: $0) })
        try FileSystem.create(path, contents: bytes, permissions: 0o600)
        #expect(try FileSystem.read(path, bytesMax: bytes.count) == bytes)
        #expect(code { _ = try FileSystem.read(path, bytesMax: bytes.count - 1) } == EFBIG)
        #expect(code { _ = try FileSystem.read(root, bytesMax: 1) } == EISDIR)
        #expect(try OpenFile(path, .read).read(at: 199_998, count: 9) == Array(bytes.suffix(2)))
    }

    @Test func creatingKeepsAnExistingFile() throws {
        let path = "\(root)/file"
        try FileSystem.create(path, contents: [1], permissions: 0o600)
        #expect(code { try FileSystem.create(path, contents: [2], permissions: 0o600) } == EEXIST)
        #expect(try FileSystem.read(path, bytesMax: 1) == [1])
    }

    @Test func anInterruptedCallIsRepeated() throws {
        var results: [Int32] = [7, -1, -1]
        let result = try FileError.check("read", "file") { () -> Int32 in
            defer { errno = EINTR }
            return results.removeLast()
        }
        #expect(result == 7)
    }

    @Test func aFailedSyncIsNeverFollowedByASuccessfulOne() throws {
        let healthy = try OpenFile("\(root)/file", .create(permissions: 0o600))
        let file = try OpenFile("/dev/null", .readWrite)
        #expect(code { try file.sync() } == EINVAL)
        try #require(dup2(healthy.descriptor, file.descriptor) == file.descriptor)
        #expect(code { try file.sync() } == EINVAL)
        try healthy.sync()
    }

    @Test func aLockLastsUntilItsFileIsClosed() throws {
        let (first, second) = (try OpenFile(root, .directory), try OpenFile(root, .directory))
        #expect(try first.lock(waits: false))
        #expect(try !second.lock(waits: false))
        first.close()
        #expect(try second.lock(waits: false))
    }

    @Test func linksAreResolvedAsFarAsThePathExists() throws {
        try FileSystem.createDirectory("\(root)/real", permissions: 0o700)
        try #require(symlink("real", "\(root)/link") == 0)
        #expect(try FileSystem.resolve("\(root)/link/new/./a/../b") == "\(root)/real/new/b")
        #expect(try FileSystem.target(ofLink: "\(root)/link") == "real")
        #expect(try FileSystem.target(ofLink: "\(root)/real") == nil)
    }

    @Test func discardingATreeFollowsNoLink() throws {
        for name in ["kept/inner", "temporary"] {
            try FileSystem.createDirectories("\(root)/\(name)", permissions: 0o700)
        }
        try #require(symlink("../kept", "\(root)/temporary/link") == 0)
        FileSystem.discardTree("\(root)/temporary")
        #expect(try FileSystem.list(root) == ["kept"])
        #expect(try FileSystem.list("\(root)/kept") == ["inner"])
    }
}
