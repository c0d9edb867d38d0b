import Glibc
import MartletHost
import Testing

@Suite(.enabled(if: geteuid() == 0)) final class ServiceFilesTests: Sendable {
    private static let user: UInt32 = 65_534
    private let root: String
    private let data: String

    init() throws {
        root = try FileSystem.createPrivateDirectory(prefix: "/tmp/martlet-service-")
        data = "\(root)/data"
        try FileSystem.createDirectory(data, permissions: 0o700)
        try FileSystem.create("\(root)/file", contents: [1], permissions: 0o600)
        try #require(chown(data, Self.user, Self.user) == 0)
        ServiceFiles.protect(data)
    }

    deinit { FileSystem.discardTree(root) }

    @Test func aLinkIsFollowedToTheUsersOwnDirectory() throws {
        try FileSystem.createDirectory("\(data)/volume", permissions: 0o700)
        try #require(symlink("\(data)/volume", "\(data)/link") == 0)
        try FileSystem.create("\(data)/link/new", contents: [], permissions: 0o600)
        #expect(try FileSystem.status(of: "\(data)/volume/new")?.owner == Self.user)
    }

    @Test func noChangeLeavesThroughALink() throws {
        let data = data
        try #require(symlink("..", "\(data)/up") == 0)
        try #require(symlink("../file", "\(data)/soft") == 0)
        try #require(link("\(root)/file", "\(data)/hard") == 0)
        let changes: [() throws -> Void] = [
            { _ = try OpenFile("\(data)/soft", .openOrCreate(permissions: 0o600)) },
            { _ = try OpenFile("\(data)/hard", .readWrite) },
            { _ = try OpenFile("\(data)/up", .directory) },
            { try FileSystem.create("\(data)/up/new", contents: [], permissions: 0o600) },
            { try FileSystem.createDirectory("\(data)/up/new", permissions: 0o700) },
            { try FileSystem.move("\(data)/soft", to: "\(data)/up/new") },
            { try FileSystem.move("\(data)/up/file", to: "\(data)/new") },
            { try FileSystem.removeFile("\(data)/up/file") },
            { try FileSystem.removeDirectoryIfEmpty("\(data)/up/data") },
        ]
        for change in changes { #expect(throws: FileError.self, performing: change) }
        #expect(try FileSystem.list(root) == ["data", "file"])
        #expect(try FileSystem.status(of: "\(root)/file")?.owner == 0)
    }
}
