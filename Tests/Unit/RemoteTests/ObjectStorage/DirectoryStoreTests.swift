import Foundation
import MartletCryptography
import MartletModel
import MartletRemote
import Testing

@Suite(.timeLimit(.minutes(2))) final class DirectoryStoreTests: Sendable {
    private struct Interrupted: Error {}

    private let folder = FileManager.default.temporaryDirectory.appending(path: "objects-\(UUID())")
        .path
    private var root: String { folder + "/store/root" }
    private var store: DirectoryStore { DirectoryStore(root: root) }

    deinit { try? FileManager.default.removeItem(atPath: folder) }

    private func files() throws -> [String] {
        try FileManager.default.subpathsOfDirectory(atPath: root).sorted()
    }

    private func failure(_ body: () async throws -> Void) async -> ObjectStoreError.Kind? {
        do {
            try await body()
            return nil
        } catch {
            return (error as? ObjectStoreError)?.kind
        }
    }

    @Test func anUnusedStoreIsEmptyAndCreatesNothing() async throws {
        #expect(try await store.head("a") == nil)
        #expect(try await store.list(prefix: "", after: nil, limit: 5).objects == [])
        #expect(await failure { _ = try await store.get("a/b") } == .notFound)
        try await store.delete("a")
        #expect(!FileManager.default.fileExists(atPath: folder))
    }

    @Test func rangesAreExact() async throws {
        try await store.put("a/b", "0123456789")
        #expect(try await store.get("a/b") == "0123456789")
        #expect(try await store.get("a/b", range: 7..<10) == "789")
        #expect(try await store.get("a/b", range: 10..<10) == "")
        #expect(try await store.head("a/b")?.size == 10)
        for range in [7..<11, 11..<11, -1..<2] {
            #expect(await failure { _ = try await store.get("a/b", range: range) } == .invalidRange)
        }
        #expect(await failure { _ = try await store.get("a/b", range: 0..<1 << 40) } == .tooLarge)
        #expect(await failure { _ = try await store.get("a") } == .notFound)
        try await store.put("a/b", "")
        #expect(try await store.get("a/b") == "")
    }

    @Test func writesSurviveTheRemovalOfEmptyFolders() async throws {
        try await withThrowingTaskGroup { [store] group in
            for number in 0..<4 {
                group.addTask {
                    for _ in 0..<20 {
                        try await store.put("a/b/\(number)", "x")
                        _ = try await store.list(prefix: "", after: nil, limit: 10)
                        try await store.delete("a/b/\(number)")
                    }
                }
            }
            try await group.waitForAll()
        }
        #expect(try await store.list(prefix: "", after: nil, limit: 10).objects == [])
    }

    @Test(arguments: [1, 2, 1_000]) func pagesAreInByteOrder(limit: Int) async throws {
        let keys = [
            "a-b", "a.b/c", "a/b/c", "a/b0", "a/c", "a0", "b", "e\u{301}/\u{301}", "\u{e9}",
        ]
        for key in keys.reversed() { try await store.put(key, "x") }
        for prefix in ["", "a", "a/", "a/b", "a/b/c", "b/", "e", "z/y"] {
            var page = try await store.list(prefix: prefix, after: nil, limit: limit)
            var listed = page.objects
            while let next = page.next {
                page = try await store.list(prefix: prefix, after: next, limit: limit)
                #expect((1...limit).contains(page.objects.count))
                listed += page.objects
            }
            #expect(listed.map(\.key) == keys.filter { $0.utf8.starts(with: prefix.utf8) })
        }
    }

    @Test(arguments: [
        "", "/a", "a/", "a//b", "..", "../a", "a/../../b", "./a", "a\0b", "a\n", "a~", "../\u{301}",
        String(repeating: "k", count: 241),
    ])
    func invalidKeysAreRejected(key: String) async throws {
        #expect(await failure { try await store.put(key, "x") } == .invalidKey)
        #expect(await failure { _ = try await store.get(key) } == .invalidKey)
        #expect(await failure { try await store.delete(key) } == .invalidKey)
        let listed = await failure {
            _ = try await store.list(prefix: key + "/", after: nil, limit: 1)
        }
        #expect(listed == .invalidKey)
    }

    @Test func escapedNamesAreValidAndDistinct() async throws {
        let names = [
            "..", ".", "%2E", "a/b", "a%2Fb", "x~", "\n", "ü", String(repeating: "k", count: 240),
        ]
        for name in names { try await store.put(ObjectKey.escape(name), "x") }
        #expect(try files().count == names.count)
    }

    @Test func symbolicLinksAreNotFollowed() async throws {
        let outside = DirectoryStore(root: folder + "/outside")
        try await outside.put("file", "kept")
        try await store.put("own", "x")
        for (name, target) in [("folder", "/outside"), ("file", "/outside/file")] {
            try FileManager.default.createSymbolicLink(
                atPath: "\(root)/\(name)",
                withDestinationPath: folder + target
            )
        }
        #expect(
            try await store.list(prefix: "", after: nil, limit: 9).objects.map(\.key) == ["own"]
        )
        for key in ["folder/file", "file"] {
            #expect(await failure { _ = try await store.get(key) } == .notFound)
        }
        #expect(await failure { try await store.put("folder/file", "x") } == .misconfigured)
        try await store.delete("folder/file")
        try await store.put("file", "x")
        #expect(try await outside.get("file") == "kept")
    }

    @Test func aLargeObjectIsStreamedInParts() async throws {
        let pieces = (0..<31).map { ByteSlice([UInt8](repeating: $0, count: 1_000_003)) }
        let whole = ByteSlices(pieces).joined
        let result = try await store.upload("big", partBytes: ObjectLimits.minPartBytes) { writer in
            for piece in pieces { try await writer.write(piece) }
            #expect(try await store.head("big") == nil)
        }
        #expect(result.size == whole.count && result.sha256 == SHA256.of(whole))
        var chunks: [ByteSlice] = []
        try await store.download("big", partBytes: 3 << 20) { chunks.append($0) }
        let isSame = ByteSlices(chunks).joined == whole
        #expect(chunks.count == 10 && isSame)
    }

    @Test func aFailedUploadLeavesTheOldObject() async throws {
        try await store.put("big", "old")
        await #expect(throws: Interrupted.self) {
            try await store.upload("big") { writer in
                try await writer.write(ByteSlice([UInt8](repeating: 1, count: 9 << 20)))
                throw Interrupted()
            }
        }
        #expect(try await store.get("big") == "old")
        #expect(try files() == ["big"])
    }

    @Test func onlyStaleUploadsBelowThePrefixAreAborted() async throws {
        let doomed = try await store.beginUpload("a/1")
        let kept = try await store.beginUpload("b/1")
        try await store.put("a/2", "x")
        #expect(
            try await store.list(prefix: "", after: nil, limit: 9).objects.map(\.key) == ["a/2"]
        )
        #expect(try await store.abortUploads(prefix: "", olderThan: .seconds(3_600)) == 0)
        #expect(try await store.abortUploads(prefix: "a/", olderThan: .zero) == 1)
        #expect(await failure { try await doomed.complete() } == .unavailable)
        try await kept.complete()
        #expect(try files() == ["a", "a/2", "b", "b/1"])
    }
}
