import ArgumentParser
import MartletCLISupport
import MartletClient
import MartletClientCore
import MartletController
import MartletHost
import MartletKafkaWire
import MartletModel
import MartletQuery
import MartletSchemas

/// The connection options of `martlet query`, which may use the Kafka, etcd and HTTP ports.
struct QueryConnectionOptions: ParsableArguments {
    @Option(help: Service.kafka.endpointsHelp)
    var endpoints: [String] = []

    @Option(
        name: [.long, .customLong("brokers")],
        help: ArgumentHelp(
            "The Kafka endpoints, instead of --endpoints.",
            valueName: "host:port,..."
        )
    )
    var kafkaEndpoints: [String] = []

    @Option(
        help: ArgumentHelp(
            "The etcd endpoints, instead of --endpoints.",
            valueName: "host:port,..."
        )
    )
    var etcdEndpoints: [String] = []

    @Option(help: "The keyspace of the table 'keys'. (default: default)", completion: .ownKeyspace)
    var keyspace: String?

    @OptionGroup var schemas: RegistryOptions
    @OptionGroup var shared: ConnectionOptions
}

/// Reads for `martlet query`, and connects to each port when the query first needs it.
final class CommandQuerySource: QuerySource {
    private let options: QueryConnectionOptions
    private var kafka: (connection: Connection, client: KafkaClient, topics: KafkaTopicSource)?
    private var etcd: EtcdTarget?
    private var keyspaces: [String?: CoordinationClient] = [:]
    private var lastTopic: String?
    private var lastKeyspace: String?
    private var lastRange = RangeRequest()

    /// Nil until the registry's port has answered.
    private var hasRegistry: Bool?

    private init(_ options: QueryConnectionOptions) { self.options = options }

    /// Runs `body` with a source, converting client errors to messages and exit codes.
    static func with<Value>(
        _ options: QueryConnectionOptions,
        _ body: (CommandQuerySource) async throws -> Value
    ) async throws -> Value {
        let source = CommandQuerySource(options)
        let result: Result<Value, any Error>
        do {
            result = .success(try await body(source))
        } catch {
            result = .failure(await source.explain(error))
        }
        for client in source.keyspaces.values { client.shutdown() }
        await source.kafka?.client.close()
        return try result.get()
    }

    func topics() async throws -> any TopicSource { self }

    /// Remembers the topic of the next request, which an error does not name.
    private func source(for topic: String?) async throws -> KafkaTopicSource {
        lastTopic = topic ?? lastTopic
        if let kafka { return kafka.topics }
        let connection = try await connect(to: .kafka, options.kafkaEndpoints)
        var settings = BrokerSettings()
        settings.isCancellable = true
        let client = KafkaClient(connection.addresses, connection.access, settings)
        let topics = KafkaTopicSource(client)
        kafka = (connection, client, topics)
        return topics
    }

    func range(_ request: RangeRequest, inKeyspace name: String?) async throws -> RangeResponse {
        let target = try await etcdTarget()
        etcd = target
        (lastKeyspace, lastRange) = (name ?? target.keyspace, request)
        if let client = keyspaces[lastKeyspace] { return try await client.range(request) }
        let client = CoordinationClient(
            endpoints: target.connection.addresses,
            first: 0,
            keyspace: lastKeyspace,
            access: target.connection.access
        )
        keyspaces[lastKeyspace] = client
        // Unlike a read, this is not retried, so a wrong address fails at once.
        try await client.connect()
        return try await client.range(request)
    }

    func decoder(ofSchema id: Int32) async throws -> SchemaDecoder? {
        guard let connection = kafka?.connection, hasRegistry != false else { return nil }
        var isUnreachable = false
        do {
            return try await options.schemas.withDecoder(options.shared, beside: connection) {
                schemas in
                do {
                    let schema = try await schemas.schema(id: id)
                    hasRegistry = true
                    return schema?.queryDecoder
                } catch let error as MartletError where hasRegistry == nil {
                    isUnreachable = error.serverCode == nil
                    guard error.meansNoRegistry else { throw error }
                    hasRegistry = false
                    return nil
                }
            }
        } catch var failure as CommandFailure {
            failure.error.fix += "; or select raw_key and raw_value, which need no schema"
            // By default, a node's HTTP port is open only to its own machine.
            if isUnreachable, options.schemas.registry.isEmpty {
                throw RegistryUnreachable(failure)
            }
            throw failure
        }
    }

    private func etcdTarget() async throws -> EtcdTarget {
        if let etcd { return etcd }
        let connection = try await connect(to: .etcd, options.etcdEndpoints)
        let ofHost = try connection.settings.addresses().first.flatMap {
            KeyspaceHost($0.host)?.keyspace
        }
        return EtcdTarget(
            connection: connection,
            keyspace: options.keyspace ?? connection.settings.keyspace ?? ofHost
        )
    }

    private func connect(to service: Service, _ own: [String]) async throws -> Connection {
        // A default or a context could be another cluster than the one named for the other port.
        let lists = [own, options.endpoints, options.kafkaEndpoints, options.etcdEndpoints]
        let endpoints = lists.first { !$0.isEmpty } ?? []
        var settings = try options.shared.settings(for: service, endpoints: endpoints)
        // The password may have come from a prompt or a pipe, which give it only once.
        if let user = (kafka?.connection ?? etcd?.connection)?.access.user,
            user.name == settings.user
        {
            settings.password = .text(user.password)
        }
        let connection = try Connection(settings)
        try await connection.locate()
        return connection
    }

    private func explain(_ error: any Error) async -> any Error {
        if let error = error as? KafkaClientError, let kafka {
            guard let topic = lastTopic else {
                // Only the list of topics was requested, which is a query's first request.
                let isRejected = error == .connectionLost && !Task.isCancelled
                let cause = isRejected ? KafkaOptions.connectionRejected : error
                return await KafkaOptions.explain(cause, kafka.connection)
            }
            if case .refused(.unknownTopicOrPartition, let message) = error {
                return await KafkaOptions.unknownTopic(message, among: [topic], kafka.client)
            }
            let failure = await KafkaOptions.explain(error, kafka.connection)
            return failure.needing([.init("read", on: [("topic", topic)])])
        }
        guard let connection = etcd?.connection else { return error }
        let failure = error as? MartletError
        if failure?.code == .compacted {
            return CommandFailure(
                failure: "the keyspace was compacted while the query read it",
                cause: "a query reads one revision, which is no longer available",
                fix: "run it again, or narrow it by key"
            )
        }
        guard let cause = error as? ClientError ?? failure?.etcdError else {
            return failure == nil ? error : connection.timedOut
        }
        let keys = [(key: lastRange.key, end: lastRange.rangeEnd)]
        return await EtcdTarget(connection: connection, keyspace: lastKeyspace).explain(cause)
            .needing([.init("read", onKeys: keys, in: lastKeyspace)])
    }
}

extension CommandQuerySource: TopicSource {
    func names() async throws -> [String] { try await source(for: nil).names() }

    func topicID(of topic: String) async throws -> String {
        try await source(for: topic).topicID(of: topic)
    }

    func offsets(
        of query: MartletClientCore.OffsetQuery,
        in topic: String
    ) async throws -> [Int32: Int64] {
        try await source(for: topic).offsets(of: query, in: topic)
    }

    func fetch(
        _ partition: MartletClientCore.TopicPartition,
        from offset: Int64,
        bytesMax: Int
    ) async throws -> RecordPage? {
        try await source(for: partition.topic).fetch(partition, from: offset, bytesMax: bytesMax)
    }
}
