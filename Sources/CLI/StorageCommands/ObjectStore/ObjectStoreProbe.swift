import ArgumentParser
import MartletCLISupport
import MartletModel
import MartletNodeSettings
import MartletRemote

/// Exercises each operation of a store below a random prefix, and removes what it wrote.
struct ObjectStoreProbe {
    let store: any ObjectStore
    private let prefix = "check-\(String(UInt64.random(in: 0 ... .max), radix: 16))/"

    /// Repeated to fill the large object.
    ///
    /// Its length does not divide a part's, so parts differ.
    private let pattern: ByteSlice

    /// The store answered, but not as `ObjectStore` requires.
    private struct WrongResult: Error {
        var cause: String
    }

    /// The space tests the encoding of keys.
    private var small: String { prefix + "small object" }
    private var large: String { prefix + "large" }

    /// Servers that keep folders differ in how they page through such keys.
    private var empties: [String] { ["a-b", "a/b/c", "a/c"].map { prefix + $0 } }

    init(store: any ObjectStore) {
        self.store = store
        var writer = ByteWriter()
        for _ in 0..<16_385 { writer.integer(UInt64.random(in: 0 ... .max)) }
        pattern = writer.slice
    }

    /// Calls `passed` after each step, and returns the seconds that the large object took.
    func run(
        largeBytes: Int?,
        passed: (String) -> Void
    ) async throws -> (
        upload: Double, download: Double
    ) {
        var mayHaveObjects = false
        @discardableResult
        func step(_ name: String, _ body: () async throws -> Void) async throws -> Double {
            let start = ContinuousClock.now
            do {
                try await body()
            } catch {
                // A new task, because this one may have been cancelled.
                if mayHaveObjects || Task.isCancelled { await Task { await cleanUp() }.value }
                throw failure(error, in: name)
            }
            let elapsed = ContinuousClock.now - start
            passed(name)
            return elapsed / .seconds(1)
        }
        let size = largeBytes ?? ObjectLimits.partBytes + 1
        try await step("write") { try await store.put(small, "first") }
        mayHaveObjects = true
        try await step("overwrite") { try await store.put(small, pattern) }
        try await step("ranged read") { try await checkRead() }
        try await step("list") { try await checkList() }
        let upload = try await step("upload") { try await uploadLarge(size) }
        let download = try await step("download") { try await downloadLarge(size) }
        if store.canAbortUploads { try await step("abort upload") { try await checkAbort() } }
        try await step("delete") { try await checkDelete() }
        return (upload, download)
    }

    private func checkRead() async throws {
        guard try await store.head(small)?.size == pattern.count,
            try await store.get(small, range: 100..<1_100) == pattern[100..<1_100]
        else { throw WrongResult(cause: "the object differs from what was written") }
    }

    private func checkList() async throws {
        for key in empties { try await store.put(key, .empty) }
        let expected = ([small] + empties).sorted()
        var listed: [String] = []
        var page: ObjectPage = ObjectPage(objects: [], next: nil)
        repeat {
            page = try await store.list(
                prefix: prefix,
                after: page.next,
                marker: page.marker,
                limit: 1
            )
            listed += page.objects.map(\.key)
        } while page.next != nil && listed.count <= expected.count
        guard listed.sorted() == expected else {
            throw WrongResult(cause: "a paged listing does not show each written object once")
        }
    }

    private func uploadLarge(_ size: Int) async throws {
        try await store.upload(large) { writer in
            while writer.size < size {
                try await writer.write(pattern[0..<min(pattern.count, size - writer.size)])
            }
        }
    }

    private func downloadLarge(_ size: Int) async throws {
        let differs = WrongResult(cause: "the object differs from what was written")
        var offset = 0
        try await store.download(large) { chunk in
            var rest = chunk
            while !rest.isEmpty {
                let start = offset % pattern.count
                let count = min(rest.count, pattern.count - start)
                guard rest[0..<count] == pattern[start..<start + count] else { throw differs }
                rest = rest[count..<rest.count]
                offset += count
            }
        }
        guard offset == size else { throw differs }
    }

    private func checkAbort() async throws {
        let upload = try await store.beginUpload(prefix + "unfinished")
        try await upload.putPart(1, at: 0, pattern)
        if try await store.abortUploads(prefix: prefix + "unfinished", olderThan: .zero) > 0 {
            return
        }
        await upload.abort()
        throw WrongResult(cause: "it does not list an unfinished multipart upload")
    }

    private func checkDelete() async throws {
        try await store.delete(small)
        try await store.delete(all: [large] + empties)
        for key in [small, large] + empties {
            guard try await store.head(key) == nil else {
                throw WrongResult(cause: "a deleted object still exists")
            }
        }
    }

    private func cleanUp() async {
        do {
            try await store.delete(all: [small, large] + empties)
            try await store.abortUploads(prefix: prefix, olderThan: .zero)
        } catch {
            Output.warn("objects may remain below '\(prefix)' in \(store.location)")
        }
    }

    private func failure(_ error: any Error, in step: String) -> any Error {
        let failure = "the \(step) test failed for \(store.location)"
        let otherServer = "upgrade the server, or use one that implements this part of the API"
        if let wrong = error as? WrongResult {
            return CommandFailure(failure: failure, cause: wrong.cause, fix: otherServer)
        }
        guard let error = error as? ObjectStoreError else { return error }
        let code: ExitCode =
            error.isTransient ? .unavailable : error.kind == .accessDenied ? .denied : .failure
        let fix = error.fix ?? (error.isTransient ? "check the store, then try again" : otherServer)
        return CommandFailure(code, failure: failure, cause: error.message, fix: fix)
    }
}
