import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletController
import MartletHost
import MartletModel
import MartletResources

extension Topics {
    struct AcceptLoss: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "accept-loss",
            abstract: "Give up damaged records of which there is no intact copy.",
            discussion: """
                Consumers then skip them, and backups, tiering and compaction go on. 'martlet doctor' \
                names the offsets. Every replica must be up, and a record that can be read or \
                repaired is never deleted. A damaged tiered object is replaced too.

                Example:
                  martlet topic accept-loss orders --partition 3 --offsets 1200-1263
                """
        )

        private static let pollMilliseconds = 1_000

        @Argument(help: "The topic's name.", completion: .topic)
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
            try await kafka.withClient(topics: [name]) { client in
                let (effect, isTiered) = try await examine(loss, client)
                let setting = [(name: AcceptedLoss.setting, value: Optional(loss.description))]
                try await client.settings.setTopic(name, setting, isDryRun: true)
                let plan = LossPlan("give up the lost records at \(records)", effects: [effect])
                if try confirmation.approve(plan) {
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
                    Output.message("\(verb) up the lost records at \(records)")
                }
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

        /// Says what would be given up, and whether the records were uploaded; throws if nothing is lost.
        private func examine(
            _ loss: AcceptedLoss,
            _ client: KafkaClient
        ) async throws -> (effect: String, isTiered: Bool) {
            func offset(_ query: OffsetQuery) async throws -> Int64 {
                try await client.partitions.offsets(of: query, in: name, partitions: [partition])[
                    partition
                ]
                    ?? -1
            }
            let (first, end) = (loss.offsets.lowerBound.number, loss.offsets.upperBound.number)
            guard try await offset(.lastTiered) >= first else {
                // The permission must not reach beyond the loss.
                for edge in [first, end - 1]
                where try await firstUnreadable(in: edge..<edge + 1, client) == nil {
                    throw notLost("offset \(edge)")
                }
                return ("consumers will skip the unreadable records at offsets \(offsets)", false)
            }
            if let start = try await firstUnreadable(in: first..<end, client) {
                let effect =
                    "consumers will skip the records at offsets \(start)-\(end - 1) that are "
                return (effect + "intact neither on a disk nor in the object store", true)
            }
            guard try await offset(.localStart) < end else { throw notLost("the range \(offsets)") }
            return (
                "no record is lost; a damaged tiered object is uploaded again from the disk", true
            )
        }

        private func notLost(_ subject: String) -> CommandFailure {
            CommandFailure(
                failure: "\(subject) of partition \(partition) is not lost",
                cause: "the partition's leader reads it without an error",
                fix: "give the offsets that 'martlet doctor' names"
            )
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
                    try await client.settings.setTopic(
                        name,
                        [(name: AcceptedLoss.setting, value: permission.description)]
                    )
                    try await Task.sleep(for: .milliseconds(Self.pollMilliseconds))
                    next = try await firstUnreadable(in: offset..<end, client)
                }
            } catch {
                failure = error
            }
            try await client.settings.setTopic(name, [(name: AcceptedLoss.setting, value: nil)])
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
                    let end = try await client.partitions.endOfBatches(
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
