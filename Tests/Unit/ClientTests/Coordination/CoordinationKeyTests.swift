import MartletClient
import Testing

@Suite(.sharedCluster) struct CoordinationKeyTests {
    private struct Limits: Codable, Equatable {
        var rate: Int
    }

    @Test func typedValuesRoundTrip() async throws {
        try await withCoordination { client, name in
            let key = Key<Limits>(name)
            #expect(try await client.get(key) == nil)
            let first = try await client.put(key, Limits(rate: 1))
            let second = try await client.put(key, Limits(rate: 2))
            let entry = try #require(try await client.get(key))
            #expect(entry.value == Limits(rate: 2))
            #expect(
                [entry.createRevision, entry.modRevision, entry.version] == [first, second, 2]
            )
            #expect(try await client.get(key, at: first)?.value == Limits(rate: 1))
            #expect(try await client.get(name)?.value == #"{"rate":2}"#)
            try await eventually("the local replica") {
                try await client.get(key, consistency: .serializable)?.version == 2
            }
            #expect(try await client.delete(key))
            #expect(try await !client.delete(key))

            try await client.put(Key<String>(name), "text")
            #expect(try await client.get(Key<[UInt8]>(name))?.value == Array("text".utf8))
            let failure = try await coordinationFailure { try await client.get(key) }
            #expect(failure?.code == .codec && failure?.message.contains(name) == true)
        }
    }

    @Test func invalidRequestsAreRejectedForCertain() async throws {
        try await withCoordination { client, name in
            let failures = [
                try await coordinationFailure { try await client.put("", "empty key") },
                try await coordinationFailure { try await client.get(Key<Int>(name), at: .max) },
                try await coordinationFailure { try await client.watch(Key<Int>(name), from: -1) },
                try await coordinationFailure { try await client.grantLease(timeToLive: .zero) },
                try await coordinationFailure { try await client.withLock("") { _ in } },
                try await coordinationFailure {
                    try await client.list(KeyRange<Int>(prefix: name), limit: 0)
                },
            ]
            #expect(failures.map { $0?.code } == Array(repeating: .invalidArgument, count: 6))
            #expect(
                failures.allSatisfy { $0?.isOutcomeUnknown == false && $0?.isRetryable == false }
            )
        }
    }

    @Test func pagesShowOneRevision() async throws {
        try await withCoordination { client, name in
            let range = KeyRange<Int>(prefix: name + "/")
            let puts = try (10..<35).map { try KeyTransaction.Operation.put(range["\($0)"], $0) }
            let written = try await client.commit(KeyTransaction().then(puts)).revision
            try await client.put(Key<Int>(name + "0"), -1)
            var pages: [KeyPage<Int>] = []
            for try await page in client.pages(of: range, size: 10) {
                pages.append(page)
                try await client.deleteAll(in: range)
            }
            #expect(pages.flatMap(\.entries).map(\.value) == Array(10..<35))
            #expect(pages.map(\.hasMore) == [true, true, false])
            #expect(Set(pages.map(\.revision)).count == 1)
            #expect(try await client.count(range) == 0)

            let some = try await client.list(range, limit: 3, at: written)
            #expect(some.entries.map(\.value) == [10, 11, 12] && some.hasMore)
            #expect(try await client.keys(in: range, at: written).last?.name == name + "/34")
            let middle = KeyRange<Int>(from: name + "/20", to: name + "/22")
            #expect(try await client.list(middle, at: written).entries.map(\.value) == [20, 21])
        }
    }

    @Test func aTransactionTakesOneBranch() async throws {
        try await withCoordination { client, name in
            let accounts = KeyRange<Int>(prefix: name + "/")
            #expect(try await client.create(accounts["a"], 10))
            #expect(try await !client.create(accounts["a"], 99))
            let source = try #require(try await client.get(accounts["a"]))
            let transfer = try KeyTransaction()
                .when(.unchanged(source), .missing(accounts["b"]))
                .when(.value(of: source.key, .equal, 10), .lease(of: source.key, is: nil))
                .then(.put(accounts["a"], 7), .put(accounts["b"], 3), .list(accounts))
                .otherwise(.get(accounts["a"]))
            let first = try await client.commit(transfer)
            #expect(first.succeeded)
            #expect(try first.entries(in: accounts).map(\.value) == [7, 3])
            #expect(throws: MartletError.self) { try first.entry(for: accounts["a"]) }
            let second = try await client.commit(transfer)
            #expect(!second.succeeded)
            #expect(try second.entry(for: accounts["a"])?.modRevision == first.revision)

            func cleanUp(after revision: Int64) async throws -> Int {
                let deletion = KeyTransaction()
                    .when(.noWrites(in: accounts, after: revision))
                    .then(.deleteAll(in: accounts))
                return try await client.commit(KeyTransaction().then(.nested(deletion)))
                    .deletedCount
            }
            #expect(try await cleanUp(after: first.revision - 1) == 0)
            #expect(try await cleanUp(after: first.revision) == 2)
        }
    }

    @Test func concurrentUpdatesAreNotLost() async throws {
        try await withCoordination { client, name in
            let counter = Key<Int>(name)
            try await withThrowingDiscardingTaskGroup { tasks in
                for _ in 0..<8 {
                    tasks.addTask { try await client.update(counter) { ($0 ?? 0) + 1 } }
                }
            }
            #expect(try await client.get(counter)?.value == 8)
            try await client.update(counter) { _ in nil }
            #expect(try await client.get(counter) == nil)
        }
    }

    @Test func aClientThatHasShutDownEndsWatchesAndRejectsCalls() async throws {
        let client = try CoordinationClient(configuration: .patient)
        let watch = try await client.watch(Key<String>(uniqueName()))
        async let watching = coordinationFailure { for try await _ in watch {} }
        await withTaskGroup { tasks in
            tasks.addTask { await client.run() }
            tasks.cancelAll()
        }
        #expect(try await watching?.code == .closed)
        #expect(try await coordinationFailure { try await client.get("a") }?.code == .closed)
    }
}
