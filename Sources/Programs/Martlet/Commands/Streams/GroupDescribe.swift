import NodeSettings
import ArgumentParser
import Bytes
import Client
import KafkaWire

extension ConsumerGroups {
    struct Describe: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Show a group's committed offsets, lag and members by partition."
        )

        @Argument(help: "The group's name.")
        var name: String

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var kafka: KafkaOptions

        func run() async throws {
            try await kafka.withClient { client in
                guard let group = try await client.group(name) else {
                    throw KafkaClientError.refused(.groupIDNotFound, "there is no group '\(name)'")
                }
                let offsets = try await client.committedOffsets(of: name)
                let rows = try await progress(offsets, group.owners, client)
                let value: OutputValue = [
                    "name": .text(name), "state": .text(group.state),
                    "members": .list(group.members.map(\.described)),
                    "partitions": .list(rows.map(\.value)),
                ]
                value.show(as: output.format) {
                    let members = Count.of(group.members.count, "member")
                    Output.message("group \(name): \(group.state), \(members)")
                    print("")
                    Table.show([GroupProgress.header] + rows.map(\.cells))
                }
            }
        }

        /// Partitions that have an owner or a committed offset.
        private func progress(
            _ offsets: [CommittedOffset],
            _ owners: [String: [Int32: String]],
            _ client: KafkaClient
        ) async throws(KafkaClientError) -> [GroupProgress] {
            var rows: [GroupProgress] = []
            for topic in Set(offsets.map(\.topic)).union(owners.keys).sorted() {
                let committed = offsets.filter { $0.topic == topic }
                let owned = owners[topic] ?? [:]
                let partitions = Set(committed.map(\.partition)).union(owned.keys).sorted()
                // Committed offsets can outlive their topic.
                let ends = try? await client.offsets(of: .end, in: topic, partitions: partitions)
                for partition in partitions {
                    rows.append(
                        GroupProgress(
                            topic: topic,
                            partition: partition,
                            committed: committed.first { $0.partition == partition }?.offset,
                            end: ends?[partition],
                            member: owned[partition]
                        )
                    )
                }
            }
            return rows
        }
    }
}

private struct GroupProgress {
    static let header = ["TOPIC", "PARTITION", "COMMITTED", "END", "LAG", "MEMBER"]

    let topic: String
    let partition: Int32
    let committed: Int64?
    let end: Int64?
    let member: String?

    private var lag: Int64? {
        guard let committed, let end else { return nil }
        return max(0, end - committed)
    }

    var cells: [String] {
        [topic, "\(partition)"] + [committed, end, lag].map { $0.map { "\($0)" } ?? "-" }
            + [member ?? "-"]
    }

    var value: OutputValue {
        [
            "topic": .text(topic), "partition": .number(Int64(partition)),
            "committed": committed.map { .number($0) } ?? .null,
            "end": end.map { .number($0) } ?? .null, "lag": lag.map { .number($0) } ?? .null,
            "member": member.map { .text($0) } ?? .null,
        ]
    }
}

extension DescribedGroup {
    /// The member ID by topic and partition.
    fileprivate var owners: [String: [Int32: String]] {
        var owners: [String: [Int32: String]] = [:]
        for member in members {
            for (topic, partitions) in member.partitions {
                for partition in partitions { owners[topic, default: [:]][partition] = member.id }
            }
        }
        return owners
    }
}

extension DescribedGroup.Member {
    fileprivate var described: OutputValue {
        [
            "id": .text(id), "client": .text(clientID), "host": .text(clientHost),
            "instance": instance.map { .text($0) } ?? .null,
        ]
    }
}
