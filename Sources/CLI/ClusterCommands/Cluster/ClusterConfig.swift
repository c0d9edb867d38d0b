import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletController
import MartletHost
import MartletKafkaWire
import MartletResources

struct ClusterConfig: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "config",
        abstract: "Show and change cluster settings, such as topic defaults.",
        discussion: """
            These commands connect to the Kafka port. A changed default applies at once to every topic \
            that does not override it, including existing topics.

            Examples:
              martlet cluster config list
              martlet cluster config get num.partitions
              martlet cluster config set num.partitions=6 log.retention.hours=720
              martlet cluster config unset num.partitions
            """,
        subcommands: [List.self, Get.self, Change.self, Unset.self]
    )

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "List the cluster settings with their values and sources."
        )

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var kafka: KafkaOptions

        func run() async throws {
            try await kafka.withClient { client in
                let settings = try await client.settings.ofCluster()
                OutputValue.list(settings.map(\.summary)).show(as: output.format) {
                    Table.show(
                        [["SETTING", "VALUE", "SOURCE"]]
                            + settings.map { [$0.name, $0.value ?? "-", $0.sourceName] }
                    )
                }
            }
        }
    }

    struct Get: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "get",
            abstract: "Print a setting's value."
        )

        @Argument(help: "The setting's name.")
        var name: String

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var kafka: KafkaOptions

        func run() async throws {
            try await kafka.withClient { client in
                let setting = try await client.settings.ofCluster().setting(named: name)
                setting.summary.show(as: output.format) { Output.message(setting.value ?? "") }
            }
        }
    }

    struct Change: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "set",
            abstract: "Change one or more settings atomically.",
            discussion: "A retention default that keeps less needs --accept retention."
        )

        @Argument(
            parsing: .allUnrecognized,
            help: ArgumentHelp("NAME=VALUE pairs, or one NAME VALUE.", valueName: "settings")
        )
        var words: [String]

        @OptionGroup var options: ChangeOptions

        func validate() throws { _ = try assignments() }

        func run() async throws { try await options.apply(try assignments()) }

        private func assignments() throws -> [(name: String, value: String?)] {
            // Unrecognized words are collected so that a value can be negative.
            if let flag = words.first(where: { $0.hasPrefix("-") && Int64($0) == nil }) {
                throw ValidationError("Unknown option '\(flag)'")
            }
            if words.count == 2, !words[0].contains("=") {
                return [(words[0], words[1])]
            }
            return try words.map { word in
                guard let setting = SettingAssignment(argument: word) else {
                    throw ValidationError("Invalid setting '\(word)': expected NAME=VALUE.")
                }
                // An empty shell variable must not silently reset a retention default.
                return (setting.name, setting.value ?? "")
            }
        }
    }

    struct Unset: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "unset",
            abstract: "Restore the defaults of one or more settings."
        )

        @Argument(help: "The settings' names.")
        var names: [String]

        @OptionGroup var options: ChangeOptions

        func run() async throws { try await options.apply(names.map { ($0, nil) }) }
    }

    /// The options and the request that `set` and `unset` share.
    struct ChangeOptions: ParsableArguments {
        @OptionGroup var confirmation: Confirmation

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var kafka: KafkaOptions

        private var dryRun: Bool { confirmation.dryRun }

        func apply(_ changes: [(name: String, value: String?)]) async throws {
            try await kafka.withClient { client in
                let names = changes.map(\.name)
                var previous: [String?] = []
                let isApproved = try await confirmation.approve {
                    let before = try await client.settings.ofCluster()
                    previous = try names.map { try before.setting(named: $0).value }
                    try await client.settings.setCluster(changes, isDryRun: true)
                    return LossPlan(changingCluster: changes, from: before)
                }
                if isApproved { try await client.settings.setCluster(changes) }
                let rows = zip(changes, previous).map { change, previous -> OutputValue in
                    [
                        "name": .text(change.name), "value": text(change.value),
                        "previous": text(previous),
                    ]
                }
                let result: OutputValue = ["changed": .flag(!dryRun), "settings": .list(rows)]
                result.show(as: output.format) {
                    for (change, previous) in zip(changes, previous) {
                        let action =
                            change.value.map { "set \(change.name) to \($0)" }
                            ?? "unset \(change.name)"
                        let old = previous.map { " (\(dryRun ? "currently" : "was") \($0))" } ?? ""
                        Output.message((dryRun ? "would " : "") + action + old)
                    }
                }
            }
        }
    }
}

/// Kafka's config source DYNAMIC_BROKER_CONFIG.
private let brokerSource: Int8 = 2

private func text(_ value: String?) -> OutputValue { value.map { .text($0) } ?? .null }

extension DescribeConfigsResponse.Config {
    fileprivate var sourceName: String {
        switch configSource {
        case brokerSource: "broker"
        case Self.clusterSource: "cluster"
        default: "default"
        }
    }

    fileprivate var summary: OutputValue {
        [
            "name": .text(name), "value": text(value), "source": .text(sourceName),
            "description": text(documentation),
        ]
    }
}

extension [DescribeConfigsResponse.Config] {
    /// Throws an error that suggests a similar name if there is no such setting.
    fileprivate func setting(named name: String) throws(CLIError) -> Element {
        if let setting = first(where: { $0.name == name }) { return setting }
        if let alternative = UnsupportedBrokerSettings.alternative(to: name) {
            throw CLIError(
                failure: "unknown cluster setting '\(name)'",
                cause: "this broker setting of Kafka is not supported",
                fix: alternative
            )
        }
        let names = map(\.name)
        let similar =
            names.first { $0 == "log.\(name)" } ?? Suggestion.nearest(to: name, among: names)
        throw CLIError(
            failure: "unknown cluster setting '\(name)'",
            cause: similar.map { "did you mean '\($0)'?" } ?? "the cluster has no such setting",
            fix: "martlet cluster config list"
        )
    }
}
