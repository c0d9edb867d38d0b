import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletController
import MartletEtcdWire
import MartletModel
import MartletResources

extension Keyspaces {
    struct Compact: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "compact",
            abstract: "Permanently delete old versions of keys, to free a keyspace's space.",
            discussion: """
                Current values stay. Reads at earlier revisions then fail, and watchers that are further \
                behind have to read their keys again. To compact continuously, start the nodes with \
                --auto-compaction-retention.
                """
        )

        /// A replica frees old versions in steps; the command follows that for this many half seconds.
        private static let pollsMax = 60

        @Argument(
            help: "The keyspace's name. (default: that of --keyspace or the context)",
            completion: .ownKeyspace
        )
        var name: String?

        @Option(
            help: ArgumentHelp("Keep this many earlier revisions. (default: 0)", valueName: "count")
        )
        var keep: Int64?

        @Option(help: "The oldest revision to keep. (default: the current one)")
        var revision: Int64?

        @OptionGroup var confirmation: Confirmation
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        func validate() throws {
            guard keep == nil || revision == nil else {
                throw ValidationError("Give --keep or --revision, not both.")
            }
            guard keep ?? 0 >= 0 else { throw ValidationError("--keep must not be negative.") }
            guard revision ?? 1 > 0 else { throw ValidationError("--revision must be at least 1.") }
            // An empty shell variable must not select the default keyspace.
            guard name != "" else { throw ValidationError("The keyspace's name is empty.") }
            if let name, let other = etcd.keyspace, name != other {
                throw ValidationError("The argument and --keyspace name different keyspaces.")
            }
        }

        func run() async throws {
            var etcd = etcd
            etcd.keyspace = name ?? etcd.keyspace
            try await etcd.withClient(.keyspace) { client, target in
                try await compact(target.keyspace ?? KeyspaceName.ofDefault, client)
            }
        }

        private func compact(_ name: String, _ client: EtcdClient) async throws {
            // This read is linearizable, so the status after it is current too.
            let alarms = try await client.alarms()
            let before = try await client.status()
            let oldest = try oldestRevision(current: before.header?.revision ?? 0)
            let history = "history of keyspace \(name) before revision \(oldest)"
            var after: Int64?
            var message = "there is no \(history)"
            if try await hasHistory(before: oldest, client) {
                message =
                    "would delete the \(history); its size is \(NumberText.size(before.dbSizeInUse))"
                let effect =
                    "no key can be read at, or reverted to, a revision before \(oldest) afterwards"
                let plan = LossPlan("permanently delete the \(history)", effects: [effect])
                if try confirmation.approve(plan) {
                    after = try await compact(to: oldest, client)
                    message =
                        "deleted the \(history); its size went from "
                        + "\(NumberText.size(before.dbSizeInUse)) to \(NumberText.size(after))"
                }
            }
            let value: OutputValue = [
                "name": .text(name), "compacted": .flag(after != nil), "revision": .number(oldest),
                "bytes_before": .number(before.dbSizeInUse),
                "bytes": .number(after ?? before.dbSizeInUse),
            ]
            output.show(value, message: message)
            if alarms.contains(where: { $0.alarm == .noSpace }) {
                Output.note(
                    "puts are rejected until you run: martlet alarm clear --keyspace \(name)"
                )
            }
        }

        private func oldestRevision(current: Int64) throws(CommandFailure) -> Int64 {
            guard let revision else { return max(1, current - (keep ?? 0)) }
            guard revision > current else { return revision }
            throw CommandFailure(
                failure: "revision \(revision) is in the future",
                cause: "the keyspace is at revision \(current)",
                fix: "omit --revision to delete all history"
            )
        }

        private func hasHistory(before revision: Int64, _ client: EtcdClient) async throws -> Bool {
            guard revision > 1 else { return false }
            do throws(ClientError) {
                let probe = RangeRequest(key: "\0", revision: revision - 1, countOnly: true)
                let _: RangeResponse = try await client.call(.range, probe)
            } catch {
                if error.reason == .compacted { return false }
                // The right to compact does not include the right to read.
                guard error.isDenial else { throw error }
            }
            return true
        }

        /// Returns the size once it has stopped falling.
        private func compact(to revision: Int64, _ client: EtcdClient) async throws -> Int64 {
            do throws(ClientError) {
                let _: CompactionResponse = try await client.call(
                    .compact,
                    CompactionRequest(revision: revision)
                )
            } catch {
                guard error.reason == .compacted else { throw error }
            }
            var size = try await client.status().dbSizeInUse
            for _ in 0..<Self.pollsMax {
                try await Task.sleep(for: .milliseconds(500))
                let next = try await client.status().dbSizeInUse
                guard next < size else { return next }
                size = next
            }
            Output.note("more space is being freed in the background")
            return size
        }
    }
}
