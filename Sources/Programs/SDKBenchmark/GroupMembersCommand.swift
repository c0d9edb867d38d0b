internal import ArgumentParser
internal import Dispatch
internal import FoundationEssentials
internal import Glibc
internal import MartletClient

/// The Swift members of the mixed groups in `Tests/Conformance/suite/test_sdk_consumer.py`.
struct GroupMembersCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "group-members",
        abstract: "Starts a group member for each 'GROUP STRATEGY' line on standard input.",
        discussion: """
            Prints 'GROUP read VALUE' for each record, and leaves the groups at the end of the input.
            Connects with MARTLET_KAFKA, MARTLET_CA_FILE, MARTLET_USER and MARTLET_PASSWORD.
            """
    )

    @Argument(help: "The topic.")
    var topic: String

    func run() async throws {
        let variables = ProcessInfo.processInfo.environment.filter { !$0.value.isEmpty }
        guard let endpoints = variables["MARTLET_KAFKA"]?.split(separator: ",") else {
            throw ValidationError("MARTLET_KAFKA is not set.")
        }
        let configuration = ClientConfiguration(
            endpoints: endpoints.map(String.init),
            tls: variables["MARTLET_CA_FILE"].map { .files(ca: $0) },
            credentials: variables["MARTLET_USER"].map {
                .password(user: $0, password: variables["MARTLET_PASSWORD"] ?? "")
            }
        )
        let (lines, input) = AsyncStream.makeStream(of: String.self)
        DispatchQueue.global().async {
            while let line = readLine() { input.yield(line) }
            input.finish()
        }
        try await StreamsClient.withClient(configuration: configuration, clientID: "swift") {
            client in
            await withDiscardingTaskGroup { members in
                for await line in lines {
                    members.addTask { await consume(as: line, with: client) }
                }
                members.cancelAll()
            }
        }
    }

    private func consume(as line: String, with client: StreamsClient) async {
        do {
            let words = line.split(separator: " ").map(String.init)
            guard words.count == 2, let strategy = AssignmentStrategy(rawValue: words[1]) else {
                throw ValidationError("expected 'GROUP STRATEGY', not '\(line)'")
            }
            var configuration = ConsumerConfiguration(group: words[0], topics: [topic])
            configuration.assignmentStrategies = [strategy]
            configuration.heartbeatInterval = .milliseconds(500)
            configuration.commitPolicy = .automatic(interval: .milliseconds(500))
            try await client.withConsumer(configuration) { consumer in
                for try await record in consumer.records {
                    let output = "\(words[0]) read \(try record.decodeValue(using: .string))\n"
                    _ = write(STDOUT_FILENO, output, output.utf8.count)
                }
            }
        } catch {
            if !(error is CancellationError) { Self.exit(withError: error) }
        }
    }
}
