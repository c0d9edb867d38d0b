import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletModel
import MartletResources

extension KV {
    struct History: AsyncParsableCommand, TakesBytes {
        static let configuration = CommandConfiguration(
            commandName: "history",
            abstract: "List a key's versions and deletions, newest first."
        )

        /// The part of a value that the table shows.
        private static let previewBytes = 60

        @Argument(help: "The key, which may have been deleted.")
        var key: ByteArgument

        @OptionGroup var listing: HistoryListing
        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        var data: [ByteArgument?] { [key] }

        func run() async throws {
            let request = HistoryRequest(key: key.slice, query: .versions(VersionsQuery()))
            try await listing.show(request, etcd, header: ["REVISION", "TIME", "TYPE", "VALUE"]) {
                version,
                pair in
                let preview = pair.value[0..<min(pair.value.count, Self.previewBytes)]
                let value =
                    TerminalText.escape(bytes: preview.array) + (preview == pair.value ? "" : "...")
                let put = HistoryListing.cells(pair.modRevision, version.time) + ["PUT", value]
                let deletion = HistoryListing.cells(version.deletedRevision, version.deletedTime)
                return version.deletedRevision == 0 ? [put] : [deletion + ["DELETE", ""], put]
            }
        }
    }

    struct Deleted: AsyncParsableCommand, TakesBytes {
        static let configuration = CommandConfiguration(
            commandName: "deleted",
            abstract: "List the deleted keys that are still in the history."
        )

        @Argument(help: "List only the keys that start with this.")
        var prefix: ByteArgument?

        @OptionGroup var listing: HistoryListing
        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        var data: [ByteArgument?] { [prefix] }

        func run() async throws {
            let scope = KeyScope(prefix?.slice ?? .empty, isPrefix: true)
            let request = scope.request(.deleted(DeletedQuery()), keysOnly: true)
            try await listing.show(request, etcd, header: ["KEY", "REVISION", "TIME"]) {
                version,
                pair in
                let deletion = HistoryListing.cells(version.deletedRevision, version.deletedTime)
                return [[TerminalText.escape(bytes: pair.key.array)] + deletion]
            }
        }
    }
}

/// The options and the output of the commands that list past versions.
struct HistoryListing: ParsableArguments {
    @Option(help: "The maximum number of items; 0 is unlimited.")
    var limit: UInt32 = 100

    @OptionGroup var output: OutputOptions

    static func cells(_ revision: Int64, _ time: Int64) -> [String] {
        ["\(revision)", time == 0 ? "-" : UTCTime.text(time)]
    }

    func show(
        _ request: HistoryRequest,
        _ etcd: EtcdOptions,
        header: [String],
        rows: (PastVersion, KeyValue) -> [[String]]
    ) async throws {
        try await etcd.withClient(.keyspace) { client, _ in
            let found = try await client.history.versions(
                request,
                limit: limit == 0 ? .max : Int(limit)
            )
            let items = found.versions.map { ($0, $0.kv ?? KeyValue()) }
            let values = items.map { version, pair in
                let times = [
                    ("time", version.time), ("deleted_revision", version.deletedRevision),
                    ("deleted_time", version.deletedTime),
                ].map { OutputValue.Field(name: $0, value: $1 == 0 ? .null : .number($1)) }
                return OutputValue.fields(pair.fields(withValue: !request.keysOnly) + times)
            }
            let value: OutputValue = [
                "revision": .number(found.revision),
                "oldest_revision": .number(found.oldestRevision),
                "more": .flag(found.hasMore), "kvs": .list(values),
            ]
            output.show(value, table: [header] + items.flatMap(rows))
            if found.hasMore {
                Output.note("there may be more; add --limit 0 to list all")
            } else if found.oldestRevision > 1 {
                Output.note("the history before revision \(found.oldestRevision) was compacted")
            }
        }
    }
}
