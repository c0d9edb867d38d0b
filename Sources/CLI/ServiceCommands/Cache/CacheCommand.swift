import ArgumentParser
import MartletCLISupport
import MartletClient
import MartletHost
import MartletModel
import MartletResources

struct CacheCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "cache",
        abstract: "Inspect the cache, and choose the modes of its prefixes.",
        discussion: """
            Applications use the cache with a Redis client, on the port that --resp opens. These commands use the admin API on the HTTP port.
            """,
        subcommands: [
            Status.self, Keys.self, Get.self, Put.self, Delete.self, Flush.self, CacheImport.self,
            CachePrefixes.self,
        ]
    )

    struct Status: AsyncParsableCommand {
        private struct Response: Decodable {
            struct Node: Decodable {
                let name: String
                let partitions, keys, bytes: Int64
            }

            let nodes: [Node]
            let keys: Int64?
        }

        static let configuration = CommandConfiguration(
            commandName: "status",
            abstract:
                "Show the nodes that hold the cache, the tenant's keys on each, and its durable prefixes."
        )

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        func run() async throws {
            let response: Response = try await http.withServices {
                try await $0.call(ServiceRequest("cache.status", .get, ["cache"]))
            }
            let nodes = response.nodes.map { node -> OutputValue in
                [
                    "name": .text(node.name), "partitions": .number(node.partitions),
                    "keys": .number(node.keys), "bytes": .number(node.bytes),
                ]
            }
            guard !nodes.isEmpty else {
                let message = "no node holds the cache: start the nodes with --resp HOST:PORT"
                return output.show(["nodes": []], message: message)
            }
            let rows = response.nodes.map {
                [$0.name, "\($0.partitions)", "\($0.keys)", "\($0.bytes)"]
            }
            let durable = try await http.withServices { try await $0.cachePrefixes() }
                .filter { $0.settings.mode == .durable }
            let result: OutputValue = [
                "nodes": .list(nodes), "keys": .integer(response.keys),
                "durable_prefixes": .list(durable.map(\.output)),
            ]
            result.show(as: output.format) {
                Table.show([["NODE", "PARTITIONS", "KEYS", "BYTES"]] + rows)
                guard !durable.isEmpty else { return }
                Output.message("")
                Table.show(
                    [["DURABLE PREFIX"] + CachePrefixStatus.durableHeader]
                        + durable.map { [$0.label] + $0.durableCells }
                )
            }
            for prefix in durable { prefix.showNotices() }
        }
    }

    struct Keys: AsyncParsableCommand {
        private struct Page: Decodable {
            let items: [CacheBytes]
            let nextCursor: String?
        }

        static let configuration = CommandConfiguration(
            commandName: "keys",
            abstract: "List the keys of database 0, in all modes."
        )

        @Argument(help: "A pattern as for SCAN, such as 'user:*'.")
        var pattern = "*"

        @Option(help: "The maximum number of keys; 0 is unlimited.")
        var limit: UInt = 0

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        func run() async throws {
            let limit = limit == 0 ? Int.max : Int(clamping: limit)
            var found: Set<CacheBytes> = []
            try await http.withServices { client in
                var cursor: String?
                repeat {
                    let query = ["match": pattern, "limit": "500", "cursor": cursor]
                    let page: Page = try await client.call(
                        ServiceRequest("cache.keys", .get, ["cache", "keys"], query: query)
                    )
                    found.formUnion(page.items)
                    cursor = page.nextCursor
                } while cursor != nil && found.count < limit
            }
            let keys = found.sorted { $0.bytes < $1.bytes }.prefix(limit)
            let result: OutputValue = ["keys": .list(keys.map(\.output))]
            result.show(as: output.format) {
                for key in keys { print(key.escaped) }
            }
        }
    }

    struct Get: AsyncParsableCommand {
        private struct Key: Decodable {
            struct Field: Decodable {
                let name, value: CacheBytes
            }

            let type: String
            let ttlMs: Int64?
            let value: CacheBytes?
            let fields: [Field]?
        }

        private static let titles = [
            "set": ["MEMBER"], "zset": ["MEMBER", "SCORE"], "list": ["INDEX", "VALUE"],
            "stream": ["ID FIELD", "VALUE"],
        ]

        static let configuration = CommandConfiguration(
            commandName: "get",
            abstract: "Print a key's value, or the elements of a collection or stream."
        )

        @Argument(help: "The key.") var key: ByteArgument
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        func run() async throws {
            let found: Key = try await http.withServices {
                try await $0.call(
                    ServiceRequest("cache.get", .get, ["cache", "key"], query: key.fields("key"))
                )
            }
            let fields = found.fields?.map { field -> OutputValue in
                ["name": field.name.output, "value": field.value.output]
            }
            let result: KeyValuePairs<String, OutputValue> = [
                "type": .text(found.type), "ttl_ms": .integer(found.ttlMs),
                "value": found.value?.output ?? .null, "fields": fields.map { .list($0) } ?? .null,
            ]
            key.keyed(result).show(as: output.format) {
                if let value = found.value { return Output.line(value.bytes) }
                let rows = (found.fields ?? []).map { [$0.name.escaped, $0.value.escaped] }
                let titles = Self.titles[found.type] ?? ["FIELD", "VALUE"]
                Table.show([titles] + rows.map { Array($0.prefix(titles.count)) })
            }
        }
    }

    struct Put: AsyncParsableCommand {
        private struct Body: Encodable {
            let value: [String: String]
            let ttlMs: Int64?
        }

        static let configuration = CommandConfiguration(
            commandName: "set",
            abstract: "Store a string under a key."
        )

        @Argument(help: "The key.") var key: ByteArgument
        @Argument(help: "The value.") var value: ByteArgument

        @Option(
            help: ArgumentHelp(
                "Expire the key after this time, such as 10m.",
                valueName: "duration"
            ),
            transform: UnitArgument.milliseconds
        )
        var ttl: Int64?

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        func run() async throws {
            let request = ServiceRequest(
                "cache.set",
                .put,
                ["cache", "key"],
                query: key.fields("key")
            )
            _ = try await http.withServices {
                try await $0.send(request.with(Body(value: value.fields("data"), ttlMs: ttl)))
            }
            output.show(key.keyed(["ttl_ms": .integer(ttl)]), message: "OK")
        }
    }

    struct Delete: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "delete",
            abstract: "Delete a key, also from storage if its prefix is backed or durable.",
            aliases: ["del"]
        )

        @Argument(help: "The key.") var key: ByteArgument
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        func run() async throws {
            let request = ServiceRequest(
                "cache.delete",
                .delete,
                ["cache", "key"],
                query: key.fields("key")
            )
            let response: [String: Int] = try await http.withServices { try await $0.call(request) }
            let count = response["deleted"] ?? 0
            output.show(["deleted": .integer(count)], message: "deleted \(Count.of(count, "key"))")
        }
    }

    struct Flush: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "flush",
            abstract:
                "Delete all of the tenant's keys; it fails unless every durable or backed prefix is clearable."
        )

        @OptionGroup var confirmation: Confirmation
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        func run() async throws {
            let request = ServiceRequest("cache.flush", .delete, ["cache", "keys"])
            try await http.withServices { client in
                if try await confirmation.approve(request, with: client) {
                    try await client.send(request)
                }
            }
            output.show(
                ["dry_run": .flag(confirmation.dryRun)],
                message: "\(confirmation.dryRun ? "would delete" : "deleted") all keys"
            )
        }
    }
}

extension ByteArgument {
    /// The bytes as the admin API takes them.
    fileprivate func fields(_ name: String) -> [String: String] {
        isText ? [name: escaped] : [name: Base64.encode(slice).text, "encoding": "base64"]
    }

    /// Puts this key before the fields of an object.
    fileprivate func keyed(_ fields: KeyValuePairs<String, OutputValue>) -> OutputValue {
        let rest = fields.map { OutputValue.Field(name: $0.key, value: $0.value) }
        return .fields([RecordText.field("key", slice)] + rest)
    }
}

/// A key or value as the admin API sends it.
private struct CacheBytes: Decodable, Hashable {
    let data: String
    let encoding: String

    var bytes: ByteSlice {
        encoding == "base64" ? ByteSlice(Base64.decode(Array(data.utf8)) ?? []) : ByteSlice(data)
    }

    var escaped: String { TerminalText.escape(bytes: bytes.array) }

    var output: OutputValue { ["data": .text(data), "encoding": .text(encoding)] }
}

extension CacheCommand.Get: TakesBytes {
    var data: [ByteArgument?] { [key] }
}

extension CacheCommand.Put: TakesBytes {
    var data: [ByteArgument?] { [key, value] }
}

extension CacheCommand.Delete: TakesBytes {
    var data: [ByteArgument?] { [key] }
}
