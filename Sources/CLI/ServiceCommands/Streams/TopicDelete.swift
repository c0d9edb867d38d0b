import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletController
import MartletHost
import MartletKafkaWire
import MartletModel
import MartletResources

extension Topics {
    struct Delete: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "delete",
            abstract: "Move topics and their records to the trash.",
            discussion: """
                If one of several topics does not exist, or you may not delete it, none is deleted. \
                If a deletion then fails, the result lists each topic's outcome.
                """
        )

        @Argument(help: ArgumentHelp("The topics' names.", valueName: "name"), completion: .topic)
        var arguments: [String]

        @OptionGroup var output: OutputOptions
        @OptionGroup var confirmation: Confirmation
        @OptionGroup(title: "Connection") var kafka: KafkaOptions

        /// The shape of the result follows the command line, even if it repeats a name.
        private var isSingle: Bool { arguments.count == 1 }

        func run() async throws {
            var seen: Set<String> = []
            let names = arguments.filter { seen.insert($0).inserted }
            try await kafka.withConnection(topics: names) { client, connection in
                for name in names {
                    let topic = try await client.topics.describe(name)
                    guard confirmation.previews || !isSingle else { continue }
                    // Kafka lets an admin delete its own internal topics.
                    guard !topic.isInternal || !SystemTopic.isReserved(name) else {
                        throw KafkaClientError.refused(
                            .topicAuthorizationFailed,
                            "'\(name)' is a system topic, which cannot be deleted"
                        )
                    }
                    try await client.permissions.require(.delete, onTopic: name)
                }
                let subject = names.count == 1 ? names[0] : Count.of(names.count, "topic")
                var recovery = Recoverability.unknown
                let isApproved = try await confirmation.approve(typing: subject) {
                    try await connection.requireSafeDeletion(through: client)
                    recovery = try await recoverability(client)
                    return .deleting(topics: names, recovery)
                } identity: {
                    var ids: [KafkaUUID] = []
                    for name in names { ids.append(try await client.topics.describe(name).topicID) }
                    return ids
                }
                guard isApproved else { return try await preview(names, client) }
                let outcomes = await Outcome.ofDeleting(names, client)
                if isSingle, let error = outcomes[0].error { throw error }
                show(outcomes.map(\.row))
                if case .trash = recovery, outcomes.contains(where: { $0.isDeleted == true }) {
                    Output.note("to undo this, see 'martlet trash list'")
                }
                guard let error = outcomes.compactMap(\.error).first else { return }
                var failure = await KafkaOptions.explain(error, connection)
                failure.error.cause = failure.error.description
                failure.error.failure = Outcome.summary(of: outcomes)
                throw failure
            }
        }

        private func preview(_ names: [String], _ client: KafkaClient) async throws {
            var rows: [(value: OutputValue, message: String)] = []
            for name in names {
                let partitions = try await client.topics.describe(name).partitions.count
                let ends = try await client.partitions.offsets(of: .end, in: name)
                let starts = try await client.partitions.offsets(of: .start, in: name)
                let records = ends.reduce(0) { $0 + $1.value - (starts[$1.key] ?? 0) }
                let value: OutputValue = [
                    "name": .text(name), "deleted": .flag(false),
                    "partitions": .integer(partitions), "records": .number(records),
                ]
                let size =
                    "\(Count.of(partitions, "partition")), \(Count.of(Int(records), "record"))"
                rows.append((value, "would delete topic \(name): \(size)"))
            }
            show(rows)
        }

        private func show(_ rows: [(value: OutputValue, message: String)]) {
            let value: OutputValue = isSingle ? rows[0].value : ["topics": .list(rows.map(\.value))]
            value.show(as: output.format) { for row in rows { Output.message(row.message) } }
        }

        /// Deleting a topic does not need the right to read the cluster's settings.
        private func recoverability(_ client: KafkaClient) async throws -> Recoverability {
            guard let settings = try? await client.settings.ofCluster() else { return .unknown }
            let isDisabled = settings.contains {
                $0.name == "delete.topic.enable" && $0.value == "false"
            }
            if isDisabled, confirmation.previews {
                throw KafkaClientError.refused(
                    .topicDeletionDisabled,
                    "delete.topic.enable is false"
                )
            }
            let value = settings.first { $0.name == Trash.retentionSetting }?.value
            return Recoverability(retention: value.flatMap { Int64($0) })
        }
    }
}

extension LossPlan {
    fileprivate static func deleting(topics names: [String], _ recovery: Recoverability) -> LossPlan
    {
        let plans = names.map { LossPlan.deleting(topic: $0, recovery) }
        guard plans.count > 1 else { return plans[0] }
        let contents = plans.flatMap(\.effects).filter { $0 != recovery.sentence }
        return LossPlan(
            "delete \(Count.of(names.count, "topic"))",
            effects: contents + [recovery.sentence]
        )
    }
}

/// What became of one topic.
private struct Outcome {
    let name: String
    let error: KafkaClientError?

    /// Sends one request, so that the topics are deleted within a round trip of the plan's last check.
    static func ofDeleting(_ names: [String], _ client: KafkaClient) async -> [Outcome] {
        let request = DeleteTopicsRequest(
            topicNames: names.map { ByteSlice($0) },
            timeoutMs: client.timeoutMilliseconds
        )
        let response: DeleteTopicsResponse
        do throws(KafkaClientError) {
            response = try await client.call(request)
        } catch {
            return names.map { Outcome(name: $0, error: error) }
        }
        let results = Dictionary(response.topics.map { ($0.name?.text ?? "", $0) }) { $1 }
        return names.map { name in
            do throws(KafkaClientError) {
                guard let result = results[name] else {
                    throw .invalidResponse("DeleteTopics lacks topic '\(name)'")
                }
                try result.errorCode.check(result.errorMessage, about: "topic '\(name)'")
                return Outcome(name: name, error: nil)
            } catch {
                return Outcome(name: name, error: error)
            }
        }
    }

    /// Nil if the deletion may still be applied.
    var isDeleted: Bool? {
        guard let error else { return true }
        switch error {
        case .timedOut, .connectionLost, .invalidResponse: return nil
        case .refused(.requestTimedOut, _), .refused(.unknownServerError, _): return nil
        case .refused, .connectionFailed, .loginRequired, .unreachable: return false
        }
    }

    var row: (value: OutputValue, message: String) {
        let value: OutputValue = [
            "name": .text(name), "deleted": isDeleted.map { .flag($0) } ?? .null,
        ]
        guard let error else { return (value, "deleted topic \(name)") }
        let reason =
            switch error {
            case .refused(_, let text), .unreachable(let text), .invalidResponse(let text): text
            case .timedOut: "no response arrived in time"
            case .connectionLost, .connectionFailed, .loginRequired: "the connection failed"
            }
        let verb = isDeleted == nil ? "may have deleted" : "did not delete"
        return (
            value.appending([.init(name: "error", value: .text(reason))]),
            "\(verb) topic \(name): \(reason)"
        )
    }

    static func summary(of outcomes: [Outcome]) -> String {
        let states: [(isDeleted: Bool?, label: String)] = [
            (false, "not deleted"), (nil, "possibly deleted"), (true, "deleted"),
        ]
        return states.compactMap { state in
            let names = outcomes.filter { $0.isDeleted == state.isDeleted }.map(\.name)
            return names.isEmpty ? nil : "\(state.label): \(names.joined(separator: ", "))"
        }
        .joined(separator: "; ")
    }
}
