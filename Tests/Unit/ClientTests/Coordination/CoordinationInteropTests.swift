import Foundation
import MartletClient
import Testing

/// Tests that need programs or credentials from test_sdk_coordination.py.
@Suite(.sharedCluster) struct CoordinationInteropTests {
    /// Starts etcdctl, whose endpoints and login are in the environment.
    private func etcdctl(_ arguments: String...) throws -> Process {
        let process = Process()
        process.executableURL = URL(fileURLWithPath: try #require(OutsideEndpoints["ETCDCTL"]))
        process.arguments = arguments
        process.standardOutput = FileHandle.nullDevice
        try process.run()
        return process
    }

    private func stop(_ process: Process) {
        if process.isRunning { kill(process.processIdentifier, SIGKILL) }
    }

    @Test(.enabled(if: OutsideEndpoints["ETCDCTL"] != nil, "it needs etcdctl"))
    func aLockIsSharedWithEtcdctl() async throws {
        try await withCoordination { client, name in
            let queue = KeyRange<String>(prefix: name + "/")
            let marker = Key<String>(name + "-marker")
            let holder = try etcdctl("lock", name)
            defer { stop(holder) }
            try await eventually("etcdctl's lock") { try await client.count(queue) == 1 }
            let tokens = EventLog<Int64>()
            async let held: Void = client.withLock(name, timeToLive: .seconds(60)) { lock in
                tokens.append(lock.fencingToken)
                try await eventually("etcdctl to queue") { try await client.count(queue) == 2 }
                #expect(try await client.create(marker, "swift"))
            }
            try await eventually("the client to queue") { try await client.count(queue) == 2 }
            #expect(tokens.all.isEmpty)
            holder.interrupt()
            try await tokens.element(at: 0)

            let program = try #require(OutsideEndpoints["ETCDCTL"])
            let waiter = try etcdctl("lock", name, program, "put", marker.name, "etcdctl")
            defer { stop(waiter) }
            try await held
            try await eventually("etcdctl's turn") {
                try await client.get(marker)?.value == "etcdctl"
            }
        }
    }

    @Test(.enabled(if: OutsideEndpoints["ETCDCTL"] != nil, "it needs etcdctl"))
    func anElectionIsSharedWithEtcdctl() async throws {
        try await withCoordination { client, name in
            let leader = try etcdctl("elect", name, "go")
            defer { stop(leader) }
            try await eventually("its term") { try await client.leader(of: name)?.value == "go" }
            async let during = client.withLeadership(of: name, value: "swift") { _ in
                try await client.leader(of: name)?.value
            }
            let queue = KeyRange<String>(prefix: name + "/")
            try await eventually("two candidates") { try await client.count(queue) == 2 }
            leader.interrupt()
            #expect(try await during == "swift")
        }
    }

    @Test(.enabled(if: OutsideEndpoints["TOKENS"] != nil, "it needs an OIDC issuer"))
    func aRejectedOAuthTokenIsReplaced() async throws {
        let tokens = try #require(OutsideEndpoints["TOKENS"]).split(separator: ",")
        let requests = EventLog<Int>()
        var configuration = ClientConfiguration.patient
        configuration.credentials = .oauth {
            defer { requests.append(0) }
            return OAuthToken(tokens[min(requests.all.count, 1)] + "\n")
        }
        try await CoordinationClient.withClient(configuration: configuration) { client in
            try await client.withLock(uniqueName()) { _ in }
        }
        #expect(requests.all.count == 2)
    }

    @Test(.enabled(if: OutsideEndpoints["CERT_FILE"] != nil, "it needs a client certificate"))
    func aClientCertificateIdentifiesTheUser() async throws {
        var configuration = ClientConfiguration.patient
        configuration.endpoints = [try #require(OutsideEndpoints["CERT_ENDPOINT"])]
        configuration.credentials = .clientCertificate
        configuration.tls = .files(
            ca: OutsideEndpoints["CA_FILE"],
            certificate: OutsideEndpoints["CERT_FILE"],
            key: OutsideEndpoints["KEY_FILE"]
        )
        let key = Key<String>(uniqueName())
        try await CoordinationClient.withClient(configuration: configuration) { client in
            _ = try await client.put(key, "certified")
        }
        try await withCoordination { client, _ in
            let entry = try await client.get(key)
            #expect(entry?.value == "certified")
        }
    }
}
