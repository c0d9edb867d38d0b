import Foundation
import MartletClientCore
import MartletKafkaWire
import Synchronization
import Testing

@testable import MartletClient

/// The Swift halves of the tests in Tests/Conformance/suite/test_sdk_producer.py, which checks their results.
@Suite(
    .sharedCluster,
    .enabled(if: OutsideEndpoints["TOPIC"] != nil, "run by test_sdk_producer.py")
)
struct ProducerScenarios {
    private let topic = OutsideEndpoints["TOPIC"] ?? ""
    private var configuration: ClientConfiguration { .patient(SharedCluster.streamsConfiguration) }

    @Test func writeKeysWithEveryCodec() async throws {
        try await StreamsClient.withClient(configuration: configuration) { client in
            for partitioner in [Partitioner.murmur2, .crc32] {
                for compression in ProducerConfiguration.Compression.allCases {
                    try await client.withProducer(
                        .init(compression: compression, partitioner: partitioner)
                    ) { producer in
                        for number in 0..<40 {
                            let key = "clé-\(number)" + String(repeating: "x", count: number % 4)
                            let header = RecordHeader(name: "codec", value: "\(compression)")
                            try await producer.enqueue(
                                ProducerRecord(
                                    topic: topic,
                                    key: key,
                                    value: "\(partitioner)",
                                    headers: [header]
                                )
                            )
                        }
                    }
                }
            }
        }
    }

    /// Writes numbers to partition 0, and pairs of them in transactions to partition 1.
    @Test func writeUntilTheLeaderChanges() async throws {
        try await StreamsClient.withClient(configuration: SharedCluster.streamsConfiguration) {
            client in
            let killed = try #require(OutsideEndpoints["BROKER"].flatMap { Int32($0) })
            var small = ProducerConfiguration()
            small.batchBytes = 200
            let plain = try client.makeProducer(small)
            let transactional = try client.makeTransactionalProducer(id: uniqueName())
            var (rounds, roundsWithoutIt) = (0, 0)
            while roundsWithoutIt < 3 {
                for number in rounds * 100..<rounds * 100 + 100 {
                    try await plain.enqueue(
                        ProducerRecord(topic: topic, value: "\(number)", partition: 0)
                    )
                }
                try await transactional.withTransaction { transaction in
                    for number in rounds * 2..<rounds * 2 + 2 {
                        try await transaction.enqueue(
                            ProducerRecord(topic: topic, value: "\(number)", partition: 1)
                        )
                    }
                }
                rounds += 1
                let brokers = try? await client.core.metadata(of: []).brokers
                if brokers?.contains(where: { $0.nodeID == killed }) == false {
                    roundsWithoutIt += 1
                }
            }
            try await plain.flush()
            print("rounds: \(rounds)")
        }
    }

    @Test(arguments: [StreamsClient.PasswordMechanism.scramSHA256, .scramSHA512, .plain])
    func logInWithEachMechanism(_ mechanism: StreamsClient.PasswordMechanism) async throws {
        let record = ProducerRecord(topic: topic, value: "\(mechanism)")
        try await StreamsClient.withClient(
            configuration: configuration,
            passwordMechanism: mechanism
        ) {
            _ = try await $0.makeProducer().send(record)
        }
    }

    @Test func failWithoutValidCredentials() async throws {
        for credentials in [
            nil, ClientCredentials.password(user: "nobody", password: "wrong-secret"),
        ] {
            var configuration = configuration
            configuration.credentials = credentials
            let error = try await streamsError {
                try await StreamsClient.withClient(configuration: configuration) {
                    _ = try await $0.makeProducer().send(ProducerRecord(topic: topic, value: "v"))
                }
            }
            #expect(error.code == .unauthenticated && !"\(error)".contains("wrong-secret"))
        }
    }

    @Test func grantAndRevokeWriting() async throws {
        var limited = configuration
        limited.credentials = .password(
            user: "acme/alice",
            password: OutsideEndpoints["ALICE_PASSWORD"] ?? ""
        )
        let rule = ACLBinding(
            .allow,
            principal: "User:alice",
            operation: .write,
            resourceType: .topic,
            resourceName: topic
        )
        try await StreamsClient.withClient(configuration: configuration) { client in
            try await StreamsClient.withClient(configuration: limited) { alice in
                let (producer, record) = (
                    try alice.makeProducer(), ProducerRecord(topic: topic, value: "v")
                )
                #expect(
                    try await streamsError { try await producer.send(record) }.code
                        == .permissionDenied
                )
                try await client.admin.createACLs([rule])
                try await eventually("the rule") {
                    try await client.admin.listACLs(principal: "User:alice") == [rule]
                }
                try await eventually("the permission") { (try? await producer.send(record)) != nil }
                try await client.admin.deleteACLs([rule])
                try await eventually("the denial") { (try? await producer.send(record)) == nil }
            }
        }
    }

    /// The file always has a token that is valid for at most four seconds.
    @Test func outliveTokens() async throws {
        let path = try #require(OutsideEndpoints["TOKEN_FILE"])
        let calls = Atomic(0)
        var configuration = configuration
        configuration.credentials = .oauth {
            let isFirst = calls.add(1, ordering: .relaxed).oldValue == 0
            return OAuthToken(
                isFirst ? "revoked" : try String(contentsOfFile: path, encoding: .utf8)
            )
        }
        try await StreamsClient.withClient(configuration: configuration) { client in
            let producer = try client.makeProducer()
            var (count, opened) = (0, ContinuousClock.now)
            var connection: BrokerConnection?
            try await eventually("a connection to outlive its first token") {
                try await producer.send(ProducerRecord(topic: topic, value: "\(count)"))
                count += 1
                if connection?.isOpen != true {
                    let leader = try await client.core.topics.describe(topic).partitions[0].leaderID
                    connection = try await client.core.open(toNode: leader)
                    opened = .now
                }
                let isOld = opened + .seconds(4) < .now
                let response: MetadataResponse? = try? await connection?.call(MetadataRequest())
                return isOld && response != nil
            }
            await connection?.close()
            print("records: \(count)")
        }
    }

    /// The quota allows 200 kB a second.
    @Test func writeOverAQuota() async throws {
        try await StreamsClient.withClient(configuration: configuration) { client in
            var configuration = ProducerConfiguration()
            configuration.batchBytes = 50_000
            try await client.withProducer(configuration) { producer in
                for number in 0..<60 {
                    let value = "\(number)" + String(repeating: " ", count: 10_000)
                    try await producer.enqueue(ProducerRecord(topic: topic, value: value))
                }
            }
        }
    }
}
