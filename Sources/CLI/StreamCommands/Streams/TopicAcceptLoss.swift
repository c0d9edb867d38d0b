import ArgumentParser
import MartletBytes
import MartletCLISupport
import MartletClientCore
import MartletController
import MartletKafkaWire
import MartletModel
import MartletUserInput

extension Topics {
    struct AcceptLoss: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "accept-loss",
            abstract: "Give up damaged records of which no replica has an intact copy.",
            discussion: """
                Consumers then skip them, and backups, tiering and compaction go on. 'martlet doctor' \
                names the offsets. Every replica must be up, and a record that can be read or \
                repaired is never deleted.

                Example:
                  martlet topic accept-loss orders --partition 3 --offsets 1200-1263
                """
        )

        private static let pollMilliseconds = 200

        @Argument(help: "The topic's name.")
        var name: String

        @Option(name: .shortAndLong, help: "The partition.")
        var partition: Int32

        @Option(help: ArgumentHelp("The first and the last lost offset.", valueName: "first-last"))
        var offsets: String

        @Option(help: ArgumentHelp("How long to wait for the replicas.", valueName: "seconds"))
        var wait: UInt16 = 60

        @OptionGroup var confirmation: Confirmation
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var kafka: KafkaOptions

        func validate() throws { _ = try loss() }

        func run() async throws {
            let loss = try loss()
            let records = "offsets \(offsets) of partition \(partition) of topic \(name)"
            try await kafka.withClient { client in
                try await checkIsUnreadable(loss, client)
                let setting = [(name: AcceptedLoss.setting, value: Optional(loss.description))]
                try await client.setTopic(name, setting, isDryRun: true)
                if !confirmation.dryRun {
                    try confirmation.ask("Permanently give up the lost records at \(records)?")
                    try await client.setTopic(name, setting)
                    try await awaitMarkers(for: loss, client)
                }
                let value: OutputValue = [
                    "name": .text(name), "partition": .integer(partition),
                    "first": .number(loss.offsets.lowerBound.number),
                    "last": .number(loss.offsets.upperBound.number - 1),
                    "accepted": .flag(!confirmation.dryRun),
                ]
                value.show(as: output.format) {
                    let verb = confirmation.dryRun ? "would give" : "gave"
                    Output.message("\(verb) up the lost records at \(records)")
                }
            }
        }

        private func loss() throws -> AcceptedLoss {
            guard let loss = AcceptedLoss("\(partition):\(offsets)") else {
                throw ValidationError(
                    "Expected a partition of 0 or more, and offsets such as 1200-1263 or 7-7."
                )
            }
            return loss
        }

        /// The permission outlasts an interrupted command, so it must not reach beyond the loss.
        private func checkIsUnreadable(_ loss: AcceptedLoss, _ client: KafkaClient) async throws {
            for end in [loss.offsets.lowerBound.number, loss.offsets.upperBound.number - 1]
            where try await firstUnreadable(in: end..<end + 1, client) == nil {
                throw CommandFailure(
                    failure: "offset \(end) of partition \(partition) is not lost",
                    cause: "the partition's leader reads it without an error",
                    fix: "give the offsets that 'martlet doctor' names"
                )
            }
        }

        /// Waits until the leader reads the whole range, and withdraws the permission in any case.
        private func awaitMarkers(for loss: AcceptedLoss, _ client: KafkaClient) async throws {
            let end = loss.offsets.upperBound.number
            let deadline = ContinuousClock.now + .seconds(Int(wait))
            var next: Int64? = loss.offsets.lowerBound.number
            var failure: (any Error)?
            do {
                while let offset = next, ContinuousClock.now < deadline {
                    try await Task.sleep(for: .milliseconds(Self.pollMilliseconds))
                    next = try await firstUnreadable(in: offset..<end, client)
                }
            } catch {
                failure = error
            }
            try await client.setTopic(name, [(name: AcceptedLoss.setting, value: nil)])
            if let failure { throw failure }
            guard let next else { return }
            throw CommandFailure(
                failure: "offset \(next) of partition \(partition) is still unreadable",
                cause:
                    "a replica or the object store that may have it does not answer, the disk is "
                    + "full, or the lost range is larger than \(offsets)",
                fix: "start or remove the nodes that are down, and give the offsets that "
                    + "'martlet doctor' names"
            )
        }

        /// The first offset of the range at which a fetch fails with a storage error.
        private func firstUnreadable(
            in range: Range<Int64>,
            _ client: KafkaClient
        ) async throws -> Int64? {
            var next = range.lowerBound
            while next < range.upperBound {
                guard
                    let end = try await client.endOfBatches(
                        in: TopicPartition(name, partition),
                        at: next
                    )
                else { return next }
                next = end
            }
            return nil
        }
    }
}

extension KafkaClient {
    /// The offset after the batches that one fetch at `offset` returns; nil for a storage error.
    fileprivate func endOfBatches(
        in partition: TopicPartition,
        at offset: Int64
    ) async throws(KafkaClientError) -> Int64? {
        let wanted = FetchRequest.Partition(
            index: partition.index,
            fetchOffset: offset,
            partitionMaxBytes: 1 << 20
        )
        let request = FetchRequest(
            maxWaitMs: 0,
            minBytes: 1,
            maxBytes: 1 << 20,
            topics: [FetchRequest.Topic(name: ByteSlice(partition.topic), partitions: [wanted])]
        )
        let subject = "partition \(partition.index) of '\(partition.topic)'"
        return try await persist { () async throws(KafkaClientError) -> Int64? in
            let partitions = try await topic(partition.topic).partitions
            guard let leader = partitions.first(where: { $0.index == partition.index })?.leaderID
            else { throw .refused(.unknownTopicOrPartition, "there is no \(subject)") }
            guard leader >= 0 else {
                throw .refused(.leaderNotAvailable, "\(subject) has no leader")
            }
            let response: FetchResponse = try await call(request, at: leader)
            try response.errorCode.check(about: subject)
            guard let answer = response.topics.first?.partitions.first else {
                throw .invalidResponse("Fetch lacks the requested partition")
            }
            guard answer.errorCode != .kafkaStorageError else { return nil }
            try answer.errorCode.check(about: subject)
            guard offset < answer.highWatermark else { return .max }
            let end = try FetchedBatches(answer, from: offset).nextOffset
            guard end > offset else { throw .timedOut }
            return end
        }
    }
}
