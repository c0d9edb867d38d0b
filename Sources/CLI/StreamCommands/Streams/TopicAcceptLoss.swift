import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletController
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

        private static let pollMilliseconds = 1_000
        private static let tieringPage =
            "see docs/operations/tiered-storage.md#an-object-is-damaged"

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
                let isTiered = try await checkTiers(loss, client)
                let setting = [(name: AcceptedLoss.setting, value: Optional(loss.description))]
                try await client.setTopic(name, setting, isDryRun: true)
                if !confirmation.dryRun {
                    try confirmation.ask("Permanently give up the lost records at \(records)?")
                    try await awaitMarkers(for: loss, client)
                }
                let value: OutputValue = [
                    "name": .text(name), "partition": .integer(partition),
                    "first": .number(loss.offsets.lowerBound.number),
                    "last": .number(loss.offsets.upperBound.number - 1),
                    "accepted": .flag(!confirmation.dryRun), "tiered": .flag(isTiered),
                ]
                value.show(as: output.format) {
                    let verb = confirmation.dryRun ? "would give" : "gave"
                    let scope = isTiered ? ", on the disks only" : ""
                    Output.message("\(verb) up the lost records at \(records)\(scope)")
                }
                guard isTiered else { return }
                Output.warn(
                    "their tiered object is not repaired, so consumers will stop there again after "
                        + "local retention; \(Self.tieringPage)"
                )
            }
        }

        private func loss() throws -> AcceptedLoss {
            guard let loss = AcceptedLoss("\(partition):\(offsets):0") else {
                throw ValidationError(
                    "Expected a partition of 0 or more, and offsets such as 1200-1263 or 7-7."
                )
            }
            return loss
        }

        /// The permission must not reach beyond the loss.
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

        /// Returns whether the records were uploaded, and throws if they have also left the disks.
        private func checkTiers(_ loss: AcceptedLoss, _ client: KafkaClient) async throws -> Bool {
            func offset(_ query: OffsetQuery) async throws -> Int64 {
                try await client.offsets(of: query, in: name, partitions: [partition])[partition]
                    ?? -1
            }
            let first = loss.offsets.lowerBound.number
            guard try await offset(.localStart) <= first else {
                throw CommandFailure(
                    failure:
                        "offset \(first) of partition \(partition) is only in the object store",
                    cause:
                        "this command gives up records on the disks, and changes no tiered object",
                    fix: "run 'martlet doctor'; if it names a damaged object, \(Self.tieringPage)"
                )
            }
            return try await offset(.lastTiered) >= first
        }

        /// Renews the permission until the leader reads the whole range, and withdraws it in any case.
        private func awaitMarkers(for loss: AcceptedLoss, _ client: KafkaClient) async throws {
            let end = loss.offsets.upperBound.number
            let deadline = ContinuousClock.now + .seconds(Int(wait))
            var next: Int64? = loss.offsets.lowerBound.number
            var permission = loss
            var failure: (any Error)?
            do {
                while let offset = next, ContinuousClock.now < deadline {
                    permission.renewal = .random(in: 0...UInt64.max)
                    try await client.setTopic(
                        name,
                        [(name: AcceptedLoss.setting, value: permission.description)]
                    )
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
