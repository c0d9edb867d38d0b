import MartletKafkaFront
import MartletKafkaWire
import MartletModel
import Testing

/// Users by Kafka's own calls.
@Suite struct KafkaUserTests {
    private static func upsertion(
        _ name: String,
        mechanism: Int8 = 1,
        iterations: Int32 = 4_096
    ) -> AlterUserSCRAMCredentialsRequest.Upsertion {
        AlterUserSCRAMCredentialsRequest.Upsertion(
            name: name,
            mechanism: mechanism,
            iterations: iterations,
            salt: "salt",
            saltedPassword: "salted"
        )
    }

    private static func alter(
        _ client: Client,
        deletions: [AlterUserSCRAMCredentialsRequest.Deletion] = [],
        _ upsertions: AlterUserSCRAMCredentialsRequest.Upsertion...
    ) throws -> [KafkaErrorCode] {
        let response: AlterUserSCRAMCredentialsResponse = try client.ask(
            AlterUserSCRAMCredentialsRequest(deletions: deletions, upsertions: upsertions),
            version: 0
        )
        return response.users.map(\.errorCode)
    }

    @Test func usersAreSetDescribedAndDeleted() throws {
        let client = Client(Broker())
        let codes = try Self.alter(
            client,
            Self.upsertion("alice"),
            Self.upsertion("bob", mechanism: 2, iterations: 8_192),
            Self.upsertion("alice", mechanism: 2)
        )
        #expect(codes == [.none, .none])
        let all: DescribeUserSCRAMCredentialsResponse = try client.ask(
            DescribeUserSCRAMCredentialsRequest(users: nil),
            version: 0
        )
        #expect(all.users.map(\.name) == ["alice", "bob"])
        #expect(all.users.map { $0.credentials.map(\.mechanism) } == [[1, 2], [2]])
        #expect(all.users.last?.credentials.first?.iterations == 8_192)

        let deletion = AlterUserSCRAMCredentialsRequest.Deletion(name: "bob", mechanism: 2)
        #expect(try Self.alter(client, deletions: [deletion]) == [.none])
        #expect(try Self.alter(client, deletions: [deletion]) == [.resourceNotFound])
        let some: DescribeUserSCRAMCredentialsResponse = try client.ask(
            DescribeUserSCRAMCredentialsRequest(
                users: ["bob", "alice", "alice"].map {
                    DescribeUserSCRAMCredentialsRequest.User(name: $0)
                }
            ),
            version: 0
        )
        #expect(some.users.map(\.errorCode) == [.resourceNotFound, .duplicateResource])
    }

    @Test func whatCannotBeACredentialIsRefused() throws {
        let client = Client(Broker())
        #expect(try Self.alter(client, Self.upsertion("")) == [.unacceptableCredential])
        #expect(
            try Self.alter(client, Self.upsertion("a", iterations: 4_095))
                == [.unacceptableCredential]
        )
        #expect(
            try Self.alter(client, Self.upsertion("a", mechanism: 3)) == [.unsupportedSASLMechanism]
        )
        #expect(
            try Self.alter(client, Self.upsertion("a"), Self.upsertion("a")) == [.duplicateResource]
        )
    }
}
