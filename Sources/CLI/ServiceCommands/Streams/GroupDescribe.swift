import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletHost
import MartletKafkaWire
import MartletModel

extension ConsumerGroups {
    struct Describe: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "describe",
            abstract: "Show a group's committed offsets, lag and members by partition."
        )

        @Argument(help: "The group's name.")
        var name: String

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var kafka: KafkaOptions

        func run() async throws {
            try await kafka.withClient { client in
                guard let group = try await client.groups.describe(name) else {
                    throw KafkaClientError.refused(.groupIDNotFound, "there is no group '\(name)'")
                }
                let offsets = try await client.groups.committedOffsets(of: name)
                let rows = try await client.groups.addEnds(to: [
                    GroupProgress.rows(of: group, offsets)
                ])[0]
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
    }
}

extension GroupProgress {
    fileprivate static let header = ["TOPIC", "PARTITION", "COMMITTED", "END", "LAG", "MEMBER"]

    fileprivate var cells: [String] {
        [topic, "\(partition)"] + [committed, end, lag].map { $0.map { "\($0)" } ?? "-" }
            + [member ?? "-"]
    }

    fileprivate var value: OutputValue {
        [
            "topic": .text(topic), "partition": .number(Int64(partition)),
            "committed": committed.map { .number($0) } ?? .null,
            "end": end.map { .number($0) } ?? .null, "lag": lag.map { .number($0) } ?? .null,
            "member": member.map { .text($0) } ?? .null,
        ]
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
