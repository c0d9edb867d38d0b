import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletKafkaWire
import MartletModel
import MartletResources

extension Topics {
    struct Describe: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "describe",
            abstract: "Show a topic's partitions, leaders, offsets, sizes, placement and settings."
        )

        @Argument(help: "The topic's name.", completion: .topic)
        var name: String

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var kafka: KafkaOptions

        func run() async throws {
            try await kafka.withConnection(topics: [name]) { client, connection in
                let topic = try await client.topics.describe(name)
                // Only a partition's leader can report its offsets.
                let isLed = topic.leaderless == 0
                let starts = isLed ? try await client.partitions.offsets(of: .start, in: name) : [:]
                let ends = isLed ? try await client.partitions.offsets(of: .end, in: name) : [:]
                let sizes = await client.topics.replicaSizes(of: [topic])
                let rows = topic.partitions.map {
                    PartitionRow(
                        partition: $0,
                        start: starts[$0.index],
                        end: ends[$0.index],
                        size: sizes.size(of: $0, in: name)
                    )
                }
                let settings = try await visibleSettings(client).sorted { $0.name < $1.name }
                let names = output.format == .table ? await connection.brokerNames(client) : [:]
                let policy = Self.policy(in: settings)
                let value: OutputValue = [
                    "name": .text(name), "id": .text("\(topic.topicID)"),
                    "partitions": .list(rows.map(\.value)),
                    "settings": .list(settings.map(\.described)), "policy": policy.value,
                ]
                value.show(as: output.format) {
                    Output.message("topic \(name), ID \(topic.topicID)")
                    if let text = policy.text { Output.message("placement: \(text)") }
                    print("")
                    Table.show([PartitionRow.header] + rows.map { $0.cells(names) })
                    print("")
                    Table.show(
                        [["SETTING", "VALUE", "SET BY"]]
                            + settings.map { [$0.name, $0.value ?? "-", $0.origin.rawValue] }
                    )
                }
            }
        }

        /// Describing a topic and reading its settings are separate permissions.
        private func visibleSettings(
            _ client: KafkaClient
        ) async throws -> [DescribeConfigsResponse.Config] {
            do throws(KafkaClientError) {
                return try await client.settings.ofTopic(name)
            } catch {
                guard case .refused(.topicAuthorizationFailed, _) = error else { throw error }
                Output.warn("the settings are omitted: they need the operation describe-configs")
                return []
            }
        }

        private static func policy(in settings: [DescribeConfigsResponse.Config]) -> KeyspacePolicy
        {
            func value(_ name: String) -> String {
                settings.first { $0.name == name }?.value ?? ""
            }
            return KeyspacePolicy(
                replicas: Int64(value(TopicResource.replicasSetting)) ?? 0,
                regions: NameList.split(value(TopicResource.regionsSetting)).filter {
                    !$0.isEmpty
                },
                leaderRegion: value(TopicResource.leaderRegionSetting)
            )
        }
    }
}

private struct PartitionRow {
    static let header = [
        "PARTITION", "LEADER", "EPOCH", "REPLICAS", "START", "END", "IN-SYNC", "SIZE",
    ]

    let partition: MetadataResponse.Partition
    let start: Int64?
    let end: Int64?
    let size: StoredSize

    func cells(_ names: [Int32: String]) -> [String] {
        func cell(_ brokers: [Int32]) -> String {
            brokers.isEmpty ? "-" : brokers.map { names[$0] ?? "\($0)" }.joined(separator: ",")
        }
        return [
            "\(partition.index)", partition.leaderID < 0 ? "-" : cell([partition.leaderID]),
            "\(partition.leaderEpoch)", cell(partition.replicaNodes),
            start.map { "\($0)" } ?? "-", end.map { "\($0)" } ?? "-", cell(partition.isrNodes),
            NumberText.size(size.bytes),
        ]
    }

    var value: OutputValue {
        [
            "partition": .number(Int64(partition.index)),
            "leader": partition.leaderID < 0 ? .null : .number(Int64(partition.leaderID)),
            "epoch": .number(Int64(partition.leaderEpoch)),
            "replicas": .list(partition.replicaNodes.map { .number(Int64($0)) }),
            "start": start.map { .number($0) } ?? .null,
            "end": end.map { .number($0) } ?? .null,
            "in_sync_replicas": .list(partition.isrNodes.map { .number(Int64($0)) }),
            "offline_replicas": .list(partition.offlineReplicas.map { .number(Int64($0)) }),
            "bytes": .integer(size.bytes), "disk_bytes": .integer(size.diskBytes),
        ]
    }
}

extension DescribeConfigsResponse.Config {
    fileprivate var described: OutputValue {
        [
            "name": .text(name), "value": value.map { .text($0) } ?? .null,
            "is_default": .flag(origin != .topic),
        ]
    }
}
