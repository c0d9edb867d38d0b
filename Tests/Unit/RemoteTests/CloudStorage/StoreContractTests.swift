import Foundation
import MartletHost
import MartletModel
import Testing

@testable import MartletRemote

/// What `ObjectStore` promises, checked on a directory.
///
/// The conformance suite runs it on each kind of bucket, which `MARTLET_TEST_STORE` then names as
/// `SCHEME ENDPOINT CREDENTIALS-FILE`.
@Suite(.timeLimit(.minutes(3))) final class StoreContractTests: Sendable {
    private struct Interrupted: Error {}

    private let folder = FileManager.default.temporaryDirectory.path + "/contract-\(UUID())"
    private let store: any ObjectStore

    init() throws {
        guard
            let words = ProcessInfo.processInfo.environment["MARTLET_TEST_STORE"]?.split(
                separator: " ",
                maxSplits: 2
            )
        else {
            store = DirectoryStore(root: folder)
            return
        }
        var settings = try bucket("martlet", prefix: "contract/\(UUID())", at: String(words[1]))
        settings.provider = try #require(ObjectStoreSettings.Provider(rawValue: String(words[0])))
        settings.account = settings.provider == .azure ? "account" : nil
        settings.credentialsFile = String(words[2])
        store = try BucketStore(settings, environment: [:], authorities: nil)
    }

    deinit { try? FileManager.default.removeItem(atPath: folder) }

    private func keys(
        _ prefix: String,
        after start: String? = nil,
        limit: Int = 1_000
    ) async throws -> [String] {
        var (keys, page) = ([String](), ObjectPage(objects: [], next: start))
        repeat {
            page = try await store.list(
                prefix: prefix,
                after: page.next,
                marker: page.marker,
                limit: limit
            )
            #expect(page.objects.count <= limit)
            keys += page.objects.map(\.key)
        } while page.next != nil && keys.count < 100
        return keys
    }

    @Test func anObjectIsWrittenReplacedAndDeleted() async throws {
        #expect(try await store.head("k") == nil)
        #expect(await failure { _ = try await store.get("k") }?.kind == .notFound)
        #expect(await failure { _ = try await store.get("k", range: 0..<1) }?.kind == .notFound)
        for text in ["first", "", "<Error><Code>InternalError</Code></Error>"] {
            try await store.put("k", ByteSlice(text))
            #expect(try await store.get("k").text == text)
            let object = try #require(try await store.head("k"))
            let listed = try await store.list(prefix: "", after: nil, limit: 9).objects
            #expect(object.size == text.utf8.count && listed.map(\.size) == [object.size])
            for time in (listed + [object]).map(\.modifiedMilliseconds) {
                #expect(abs(time - Date.now.milliseconds) < 600_000)
            }
        }
        for _ in 0..<2 { try await store.delete("k") }
        #expect(try await store.head("k") == nil)
        #expect(try await keys("") == [])
        #expect(await failure { try await store.put("a/../k", "x") }?.kind == .invalidKey)
    }

    @Test func rangesAreExact() async throws {
        try await store.put("k", "0123456789")
        for range in [0..<10, 0..<1, 7..<10, 10..<10] {
            #expect(try await store.get("k", range: range) == ByteSlice("0123456789")[range])
        }
        for range in [7..<11, 10..<11, 11..<11, -1..<2] {
            #expect(
                await failure { _ = try await store.get("k", range: range) }?.kind == .invalidRange
            )
        }
        #expect(
            await failure { _ = try await store.get("k", range: 0..<1 << 40) }?.kind == .tooLarge
        )
    }

    @Test func pagesShowEachKeyOnceAndInOrder() async throws {
        let inside = ["a/A", "a/b c+d%41&=<'#?", "a/c/d", "a/c/e", "a/d", "a/\u{e9}"]
        for key in inside.reversed() + ["0", "b/a"] { try await store.put(key, ByteSlice(key)) }
        for key in inside { #expect(try await store.get(key).text == key) }
        for limit in [1, 2, 1_000] { #expect(try await keys("a/", limit: limit) == inside) }
        #expect(try await keys("a/", after: "a/cz", limit: 1) == Array(inside.suffix(2)))
        #expect(try await keys("z/") == [])
        var after: String?
        for key in inside {
            let page = try await store.list(prefix: "a/", after: after, limit: 1)
            #expect(page.objects.map(\.key) == [key])
            try await store.delete(key)
            after = page.next
        }
        #expect(try await keys("") == ["0", "b/a"])
        for key in inside { try await store.put(key, .empty) }
        try await store.delete(all: inside + ["0", "absent"])
        #expect(try await keys("") == ["b/a"])
    }

    @Test func aLargeObjectAppearsWholeOrNotAtAll() async throws {
        let pieces = (0..<11).map { ByteSlice([UInt8](repeating: $0, count: 1_000_003)) }
        let partBytes = ObjectLimits.minPartBytes
        try await store.put("k", "old")
        await #expect(throws: Interrupted.self) {
            try await store.upload("k", partBytes: partBytes) { writer in
                for piece in pieces.suffix(6) { try await writer.write(piece) }
                throw Interrupted()
            }
        }
        try await store.upload("k", partBytes: partBytes) { writer in
            for piece in pieces { try await writer.write(piece) }
            #expect(try await store.get("k") == "old")
        }
        var chunks: [ByteSlice] = []
        try await store.download("k", partBytes: 3 << 20) { chunks.append($0) }
        let isSame = ByteSlices(chunks).joined == ByteSlices(pieces).joined
        #expect(isSame)
    }

    @Test func concurrentUploadsOfOneKeyDoNotMix() async throws {
        let (first, second) = (try await store.beginUpload("k"), try await store.beginUpload("k"))
        try await first.putPart(1, at: 0, "first")
        try await second.putPart(1, at: 0, "other")
        try await first.complete()
        #expect(try await store.get("k") == "first")
        let error = await failure { try await second.complete() }
        #expect(error?.isTransient != false)
        #expect(try await store.get("k").text == (error == nil ? "other" : "first"))
    }

    @Test func anUnfinishedUploadIsInvisibleAndItsRemovalKeepsObjects() async throws {
        try await store.put("a/kept", "x")
        for key in ["a/new", "a/kept", "b/new"] {
            try await store.beginUpload(key).putPart(1, at: 0, "part")
        }
        #expect(try await store.head("a/new") == nil)
        #expect(try await keys("") == ["a/kept"])
        #expect(try await store.abortUploads(prefix: "", olderThan: .seconds(3_600)) == 0)
        let count = try await store.abortUploads(prefix: "a/", olderThan: .zero)
        #expect(count == (store.canAbortUploads ? 2 : 0))
        #expect(try await store.get("a/kept") == "x")
    }
}
