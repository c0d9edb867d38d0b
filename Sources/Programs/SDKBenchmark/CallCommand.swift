internal import ArgumentParser
internal import MartletClient

/// Repeats one call of a client, on the data that the tables of `Tests/Performance/operations.py` create.
struct CallCommand: AsyncParsableCommand {
    private typealias Calls<Client> = [String: @Sendable (Client, Int) async throws -> Void]

    static let configuration = CommandConfiguration(
        commandName: "call",
        abstract: "Makes one kind of call for each of a number of items."
    )

    private static let coordination: Calls<CoordinationClient> = [
        "put": { try await $0.put("sdk/\($1)", "value") },
        "get": { _ = try await $0.get("sdk/\($1)") },
        "update": { _ = try await $0.update(Key<String>("sdk/\($1)")) { _ in "other" } },
        "list": { client, _ in _ = try await client.list(KeyRange<String>(prefix: "k")) },
        "delete": { _ = try await $0.delete("sdk/\($1)") },
        "lease": { client, _ in try await client.withLease { _ in } },
        "lock": { try await $0.withLock("locks/\($1)") { _ in } },
        "lead": { try await $0.withLeadership(of: "elections/\($1)") { _ in } },
    ]

    private static let streams: Calls<StreamsClient> = [
        "describe-topic": { _ = try await $0.admin.describeTopic("t\($1)") },
        "topic-configs": { _ = try await $0.admin.configs(ofTopic: "t\($1)") },
        "list-topics": { client, _ in _ = try await client.admin.listTopics() },
        "transact": { client, number in
            try await client.withTransactionalProducer(id: "sdk\(number)") { producer in
                try await producer.withTransaction { transaction in
                    _ = try await transaction.enqueue(ProducerRecord(topic: "t", value: "value"))
                }
            }
        },
    ]

    private static let services: Calls<ServicesClient> = [
        "get-schema": { _ = try await $0.schemas.version(of: "s\($1)") },
        "list-subjects": { client, _ in _ = try await client.schemas.subjects() },
        "get-flags": { client, _ in _ = try await client.flags.get("default") },
        "get-service": { client, _ in _ = try await client.discovery.service("web") },
        "register": { client, number in
            let instance = ServiceInstance(address: "127.0.0.4", port: 80)
            try await client.discovery.withRegistration(of: instance, in: "sdk\(number)") { _ in }
        },
    ]

    @Argument(help: "The endpoint of the call's protocol, without TLS.")
    var endpoint: String

    @Argument(help: "The call.")
    var name: String

    @Argument(help: "The number of calls.")
    var count: UInt

    @concurrent
    func run() async throws {
        let configuration = ClientConfiguration(endpoints: [endpoint])
        let numbers = 0..<Int(clamping: count)
        if let call = Self.coordination[name] {
            try await CoordinationClient.withClient(configuration: configuration) { client in
                for number in numbers { try await call(client, number) }
            }
        } else if let call = Self.streams[name] {
            try await StreamsClient.withClient(configuration: configuration) { client in
                for number in numbers { try await call(client, number) }
            }
        } else if let call = Self.services[name] {
            try await ServicesClient.withClient(configuration: configuration) { client in
                for number in numbers { try await call(client, number) }
            }
        } else {
            throw ValidationError("There is no call named '\(name)'.")
        }
    }
}
