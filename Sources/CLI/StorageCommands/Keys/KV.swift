import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletController
import MartletEtcdWire
import MartletModel
import MartletNodeSettings
import MartletResources

struct KV: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "kv",
        abstract: "Read, write, watch and revert keys, and run transactions.",
        subcommands: [
            Get.self, Put.self, Delete.self, Txn.self, Watch.self, History.self, Deleted.self,
            Revert.self,
        ]
    )

    struct Get: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "get",
            abstract: "Print keys and their values."
        )

        @OptionGroup var keys: KeySelection

        @Flag(help: "Print only the keys.")
        var keysOnly = false

        @Flag(name: [.long, .customLong("print-value-only")], help: "Print only the values.")
        var valuesOnly = false

        @Option(name: [.long, .customLong("rev")], help: "Read at this revision; 0 is the latest.")
        var revision: Int64 = 0

        @Option(help: "The maximum number of keys; 0 is unlimited.")
        var limit: Int64 = 0

        @Option(name: .shortAndLong, help: "The output format. (default: raw keys and values)")
        var output: OutputFormat?

        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        func run() async throws {
            try await etcd.withClient(.keyspace) { client, _ in
                let request = RangeRequest(
                    key: keys.scope.start,
                    rangeEnd: keys.scope.end,
                    limit: limit,
                    revision: revision,
                    keysOnly: keysOnly
                )
                show(try await client.call(.range, request))
            }
        }

        private func show(_ response: RangeResponse) {
            guard let output else {
                for pair in response.kvs { selected(pair.key, pair.value).forEach(Output.line) }
                return
            }
            let value: OutputValue = [
                "revision": .integer(response.header?.revision), "count": .number(response.count),
                "more": .flag(response.more),
                "kvs": .list(response.kvs.map { .fields($0.fields(withValue: !keysOnly)) }),
            ]
            value.show(as: output) {
                let rows = response.kvs.map { pair in
                    selected(pair.key, pair.value).map { TerminalText.escape(bytes: $0.array) }
                }
                Table.show([selected("KEY", "VALUE")] + rows)
            }
        }

        private func selected<Cell>(_ key: Cell, _ value: Cell) -> [Cell] {
            (valuesOnly ? [] : [key]) + (keysOnly ? [] : [value])
        }
    }

    struct Put: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "put",
            abstract: "Store a value under a key."
        )

        @Argument(help: "The key.")
        var key: ByteArgument

        @Argument(help: "The value. (default: standard input, byte for byte)")
        var value: ByteArgument?

        @Option(help: "Attach the key to this lease: hexadecimal as etcdctl prints it, or decimal.")
        var lease: LeaseArgument?

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        /// This only bounds memory; the server has its own limit for a request.
        private static let inputBytesMax = 64 << 20

        private static func readValue() throws(CLIError) -> ByteSlice {
            let input = InputFile()
            if input.isTerminal { Output.writeError("Enter the value; finish with Ctrl-D.\n") }
            let bytes = try input.readAll(bytesMax: inputBytesMax, fix: "store a smaller value")
            // An unset shell variable or a failed command in a pipeline must not erase a value.
            guard !bytes.isEmpty else {
                throw CLIError(
                    failure: "the value is missing",
                    cause: "none follows the key, and standard input is empty",
                    fix: "add the value, or '' for an empty one"
                )
            }
            return ByteSlice(bytes)
        }

        func run() async throws {
            let value = try self.value?.slice ?? Self.readValue()
            try await etcd.withClient(.keyspace) { client, _ in
                let request = PutRequest(
                    key: key.slice,
                    value: value,
                    lease: try await lease?.resolve(with: client) ?? 0
                )
                let response: PutResponse = try await client.call(.put, request)
                output.show(["revision": .integer(response.header?.revision)], message: "OK")
            }
        }
    }

    struct Delete: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "del",
            abstract: "Delete keys, and print how many were deleted.",
            aliases: ["delete"]
        )

        @OptionGroup var keys: KeySelection
        @OptionGroup var confirmation: Confirmation
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        func run() async throws {
            try keys.scope.requireConsent(to: "deleting", confirmation)
            try await etcd.withClient(.keyspace) { client, target in
                let keyspace = target.keyspace ?? KeyspaceName.ofDefault
                let request = DeleteRangeRequest(key: keys.scope.start, rangeEnd: keys.scope.end)
                if confirmation.previews {
                    // Both branches are authorized, and without a comparison the second never runs.
                    let check = TxnRequest(failure: [
                        RequestOp(request: .requestDeleteRange(request))
                    ])
                    let _: TxnResponse = try await client.call(.txn, check)
                }
                let count = try await count(client)
                let plan = try keys.scope.deletionPlan(in: keyspace, count: count)
                guard try confirmation.approve(plan, isSelfEvident: true) else {
                    return output.show(
                        ["deleted": .number(0), "matched": .integer(count)],
                        message: "would delete \(Count.of(Int(count ?? 0), "key"))"
                    )
                }
                let response: DeleteRangeResponse = try await client.call(.deleteRange, request)
                let value: OutputValue = [
                    "deleted": .number(response.deleted), "matched": .number(response.deleted),
                    "revision": .integer(response.header?.revision),
                ]
                output.show(value, message: "\(response.deleted)")
                if response.deleted > 0, keys.prefix || confirmation.isInteractive,
                    !KeyspaceName.isSystem(keyspace),
                    let revision = response.header?.revision
                {
                    keys.suggestRevert("to undo this", to: revision - 1, from: revision)
                }
            }
        }

        /// Outside a dry run, nil unless a prompt is about a prefix that the user may read.
        private func count(_ client: EtcdClient) async throws(ClientError) -> Int64? {
            guard confirmation.dryRun || keys.prefix && confirmation.isInteractive else {
                return nil
            }
            let request = RangeRequest(
                key: keys.scope.start,
                rangeEnd: keys.scope.end,
                countOnly: true
            )
            do {
                let response: RangeResponse = try await client.call(.range, request)
                return response.count
            } catch {
                guard error.isDenial, !confirmation.dryRun else { throw error }
                return nil
            }
        }
    }

    struct Watch: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "watch",
            abstract: "Print changes to keys until interrupted."
        )

        @OptionGroup var keys: KeySelection

        @Option(
            name: [.long, .customLong("rev")],
            help: "Start at this revision; 0 is the next change."
        )
        var revision: Int64 = 0

        @Option(
            name: .shortAndLong,
            help: "The output format; json is one object per line. (default: raw keys and values)"
        )
        var output: OutputFormat?

        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        func run() async throws {
            let request = WatchCreateRequest(
                key: keys.scope.start,
                rangeEnd: keys.scope.end,
                startRevision: max(revision, -1)
            )
            try await etcd.target(.keyspace).watch(request) { update in
                switch update {
                case .created: if output == .table { print("TYPE\tREVISION\tKEY\tVALUE") }
                case .events(let events): events.forEach(show)
                case .idle: break
                case .compacted(let oldest):
                    let reason = "the revision was compacted; the oldest available is \(oldest)"
                    throw ClientError(.compacted, reason)
                }
                try Output.check()
            }
        }

        private func show(_ event: Event) {
            guard let pair = event.kv else { return }
            let type =
                switch event.type {
                case .put: "PUT"
                case .delete: "DELETE"
                case .unrecognized(let number): "event \(number)"
                }
            let head: OutputValue = ["type": .text(type)]
            let value = head.appending(pair.fields(withValue: event.type == .put))
            switch output {
            case .json: print(value.json)
            case .yaml: print(OutputValue.list([value]).yaml)
            case .table:
                let data = [pair.key, pair.value].map { TerminalText.escape(bytes: $0.array) }
                print(([type, "\(pair.modRevision)"] + data).joined(separator: "\t"))
            case nil:
                print(type)
                Output.line(pair.key)
                if event.type == .put { Output.line(pair.value) }
            }
        }
    }
}

extension KeyValue {
    func fields(withValue: Bool) -> [OutputValue.Field] {
        let data =
            [RecordText.field("key", key)] + (withValue ? [RecordText.field("value", value)] : [])
        return data + [
            OutputValue.Field(name: "create_revision", value: .number(createRevision)),
            OutputValue.Field(name: "mod_revision", value: .number(modRevision)),
            OutputValue.Field(name: "version", value: .number(version)),
            OutputValue.Field(
                name: "lease",
                value: lease == 0 ? .null : .text(LeaseArgument.text(lease))
            ),
        ]
    }
}

extension KV.Get: TakesBytes {
    var data: [ByteArgument?] { [keys.key] }
}

extension KV.Put: TakesBytes {
    var data: [ByteArgument?] { [key, value] }
}

extension KV.Delete: TakesBytes {
    var data: [ByteArgument?] { [keys.key] }
}

extension KV.Watch: TakesBytes {
    var data: [ByteArgument?] { [keys.key] }
}
