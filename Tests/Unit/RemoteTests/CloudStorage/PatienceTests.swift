import MartletModel
import Synchronization
import Testing

@testable import MartletRemote

@Suite(.timeLimit(.minutes(1))) struct PatienceTests {
    private let policy: RetryPolicy = RetryPolicy(maxAttempts: 1)

    @Test func onlyALongOperationOutlastsThrottling() async throws {
        let slow: MockServer.Reply = .error(503, "SlowDown")
        let server = try await MockServer(slow, slow, slow, MockServer.Reply())
        let store: BucketStore = try server.store(policy: policy)
        #expect(await failure { try await store.put("k", "x") }?.isTransient == true)
        let reasons: Mutex<[String]> = Mutex([])
        try await StorePatience.run { error in
            reasons.withLock { $0.append(error.message) }
        } _: {
            try await store.put("k", "x")
        }
        #expect(reasons.withLock { $0.map { $0.hasSuffix("HTTP 503 SlowDown") } } == [true, true])
    }

    @Test func anOperationThatHasGivenUpDoesNotWaitAgain() async throws {
        let server = try await MockServer(.error(503, "SlowDown"))
        let store: BucketStore = try server.store(policy: policy)
        await StorePatience.run(window: .milliseconds(100)) {
            #expect(await failure { try await store.put("k", "x") }?.isTransient == true)
            let count: Int = server.requests.count
            #expect(await failure { try await store.delete("k") }?.isTransient == true)
            #expect(server.requests.count == count + 1)
        }
    }

    @Test(arguments: [403, 507]) func aDenialOrAFullStoreIsNotWaitedFor(status: Int) async throws {
        let server = try await MockServer(.error(status, "Refused"))
        let store: BucketStore = try server.store(policy: policy)
        let error = await StorePatience.run { await failure { try await store.put("k", "x") } }
        #expect(error?.isFull == (status == 507) && server.requests.count == 1)
    }

    @Test func aServerThatHasNeverAnsweredIsNotWaitedFor() async throws {
        let server = try await MockServer(MockServer.Reply(body: "x", stalls: true))
        let policy: RetryPolicy = RetryPolicy(maxAttempts: 1, baseTimeout: .milliseconds(100))
        let store: BucketStore = try server.store(policy: policy)
        let error = await StorePatience.run { _ in
            Issue.record("the request was repeated")
        } _: {
            await failure { try await store.put("k", "x") }
        }
        #expect(error?.isTransient == true)
    }

    @Test func cancellationEndsTheWaitAndThatOfTheCleanup() async throws {
        let server = try await MockServer(.error(503, "SlowDown"))
        let store: BucketStore = try server.store(policy: policy)
        let operation = Task {
            await StorePatience.run {
                let first = await failure { try await store.put("k", "x") }
                let cleanup = await Task { await failure { try await store.delete("k") } }.value
                return first != nil && cleanup?.kind == .unavailable
            }
        }
        for await _ in server.arrivals.stream { break }
        operation.cancel()
        #expect(await operation.value)
    }
}
