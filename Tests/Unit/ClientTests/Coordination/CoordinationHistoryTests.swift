import MartletClientCore
import MartletEtcdWire
import MartletModel
import Testing

@testable import MartletClient
@testable import MartletCoordination

/// Tests that compact or change users, and so need a keyspace to themselves, or on etcd a run of their own.
@Suite(.sharedCluster, .serialized) struct CoordinationHistoryTests {
    private func withOwnKeyspace(_ body: (CoordinationClient) async throws -> Void) async throws {
        let keyspace = SharedCluster.isEtcd ? nil : uniqueName("history")
        if let keyspace {
            let provider = try AccessProvider(.patient, protocols: ["h2"])
            try await EtcdClient.withConnection(to: provider.endpoints, provider.access()) {
                _ = try await $0.createKeyspace(keyspace)
            }
        }
        try await CoordinationClient.withClient(configuration: .patient, keyspace: keyspace) {
            client in
            try await eventually("the keyspace") { (try? await client.put("ready", "")) != nil }
            try await body(client)
        }
    }

    @Test func compactionEndsAWatchButNotAnObservation() async throws {
        try await withOwnKeyspace { client in
            let key = Key<Int>(uniqueName())
            let first = try await client.put(key, 1)
            var states = client.observe(key).makeAsyncIterator()
            #expect(try await states.next()?.value == 1)
            try await client.put(key, 2)
            let last = try await client.put(key, 3)
            try await client.compact(before: last)

            let failure = try await coordinationFailure {
                for try await _ in try await client.watch(key, from: first) { break }
            }
            #expect(failure?.code == .compacted && failure?.message.contains("\(last)") == true)
            let read = try await coordinationFailure { try await client.get(key, at: first) }
            #expect(read?.code == .compacted)
            #expect(try await states.next()?.value == 3)
        }
    }

    @Test(
        .enabled(
            if: SharedCluster.isEtcd && OutsideEndpoints["USER"] != nil,
            "it needs etcd's users"
        )
    )
    func anEndedLoginIsRenewed() async throws {
        try await withCoordination { client, name in
            let user = try #require(try AccessProvider(.patient, protocols: []).user)
            func endLogins() async throws {
                let change = AuthUserChangePasswordRequest(name: user.name, password: user.password)
                let _: AuthUserChangePasswordResponse = try await client.attempt(
                    .userChangePassword,
                    change
                )
            }
            try await endLogins()
            let revision = try await client.put("\(name)", "")
            try await endLogins()
            var events = try await client.watch(Key<String>(name), from: revision)
                .makeAsyncIterator()
            #expect(try await events.next()?.revision == revision)
        }
    }
}
