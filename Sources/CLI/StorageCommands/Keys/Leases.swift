import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletEtcdWire
import MartletHost
import MartletModel
import MartletResources

struct Leases: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "lease",
        abstract: "Grant, inspect and revoke a keyspace's leases.",
        subcommands: [Grant.self, List.self, Describe.self, Revoke.self]
    )

    struct Grant: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "grant",
            abstract: "Create a lease, for 'martlet kv put --lease'."
        )

        @Argument(
            help: "Its time to live: seconds, or a duration such as 5m.",
            transform: UnitArgument.seconds
        )
        var ttl: Int

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        func validate() throws {
            if ttl < 1 { throw ValidationError("The time to live must be at least 1 second.") }
        }

        func run() async throws {
            try await etcd.withClient(.keyspace) { client, _ in
                let lease: LeaseGrantResponse = try await client.call(
                    .leaseGrant,
                    LeaseGrantRequest(ttl: Int64(ttl))
                )
                let id = LeaseArgument.text(lease.id)
                // The message is etcdctl's, from which scripts take the ID.
                output.show(
                    ["id": .text(id), "ttl_seconds": .number(lease.ttl)],
                    message: "lease \(id) granted with TTL(\(lease.ttl)s)"
                )
            }
        }
    }

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "List the leases with their remaining time and number of keys."
        )

        private static let parallelCalls = 16

        @Option(help: "Show at most this many leases; 0 shows all.")
        var limit: UInt = 1_000

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        func run() async throws {
            try await etcd.withClient(.keyspace) { client, _ in
                let listed: LeaseLeasesResponse = try await client.call(
                    .leaseLeases,
                    LeaseLeasesRequest()
                )
                let ids = listed.leases.map(\.id).sorted().prefix(
                    limit == 0 ? .max : Int(clamping: limit)
                )
                let found = try await ids.concurrentMap(limit: Self.parallelCalls) {
                    try await client.lease($0)
                }
                let leases = found.compactMap(\.self)
                output.show(
                    .list(leases.map(\.value)),
                    table: [LeaseRow.header] + leases.map(\.cells)
                )
                if ids.count < listed.leases.count {
                    Output.note("there are \(listed.leases.count) leases; --limit 0 shows all")
                }
            }
        }
    }

    /// The lease that a command acts on.
    struct Selection: ParsableArguments {
        @Argument(help: "The lease's ID in hexadecimal, as it is listed.", transform: Self.parse)
        var id: Int64

        /// Unlike `--lease`, it is never decimal, so that a listed ID cannot select another lease.
        private static func parse(_ text: String) throws -> Int64 {
            guard let id = Int64(text.lowercased().trimmingPrefix("0x"), radix: 16) else {
                throw ValidationError("expected up to 16 hexadecimal digits")
            }
            return id
        }

        fileprivate func lease(_ client: EtcdClient) async throws -> LeaseRow {
            if let lease = try await client.lease(id) { return lease }
            throw CommandFailure(
                failure: "there is no lease \(LeaseArgument.text(id))",
                cause: "it has expired, was revoked, or belongs to another keyspace",
                fix: "check its ID and --keyspace"
            )
        }
    }

    struct Describe: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "describe",
            abstract: "Show a lease's remaining time and its keys."
        )

        @OptionGroup var selection: Selection
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        func run() async throws {
            try await etcd.withClient(.keyspace) { client, target in
                let lease = try await selection.lease(client)
                let keys = lease.keys?.map { OutputValue.fields([RecordText.field("key", $0)]) }
                let field = OutputValue.Field(
                    name: "keys",
                    value: keys.map(OutputValue.list) ?? .null
                )
                lease.value.appending([field]).show(as: output.format) {
                    Table.show([LeaseRow.header, lease.cells])
                    Table.showSection(
                        ["KEY"],
                        (lease.keys ?? []).map { [TerminalText.escape(bytes: $0.array)] }
                    )
                }
            }
        }
    }

    struct Revoke: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "revoke",
            abstract: "End a lease now, which deletes its keys and releases its locks."
        )

        @OptionGroup var selection: Selection
        @OptionGroup var confirmation: Confirmation
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        func run() async throws {
            try await etcd.withClient(.keyspace) { client, target in
                let lease = try await selection.lease(client)
                let isApproved = try await confirmation.approve {
                    try await selection.lease(client).revocation
                }
                if isApproved {
                    let _: LeaseRevokeResponse = try await client.call(
                        .leaseRevoke,
                        LeaseRevokeRequest(id: selection.id)
                    )
                }
                output.show(
                    lease.value.appending([
                        .init(name: "revoked", value: .flag(!confirmation.dryRun))
                    ]),
                    message: "\(confirmation.dryRun ? "would revoke" : "revoked") \(lease.subject)"
                )
            }
        }
    }
}

private struct LeaseRow {
    static let header = ["LEASE", "TTL", "REMAINING", "KEYS"]

    let id: String
    let grantedSeconds: Int64
    let remainingSeconds: Int64

    /// Nil if the caller may not read all of them.
    let keys: [ByteSlice]?

    var subject: String {
        "lease \(id) with its " + (keys.map { Count.of($0.count, "key") } ?? "keys")
    }

    var revocation: LossPlan {
        var plan = LossPlan(
            "revoke \(subject)",
            effects: ["its holder loses the lease and its locks"]
        )
        if let names = keys?.map({ TerminalText.escape(bytes: $0.array) }), !names.isEmpty {
            plan.effects.append("this deletes \(LossPlan.excerpt(of: names))")
        }
        return plan
    }

    var cells: [String] {
        [id, "\(grantedSeconds)s", "\(remainingSeconds)s", keys?.count.description ?? "-"]
    }

    var value: OutputValue {
        [
            "id": .text(id), "ttl_seconds": .number(grantedSeconds),
            "remaining_seconds": .number(remainingSeconds), "key_count": .integer(keys?.count),
        ]
    }
}

extension EtcdClient {
    /// Nil if there is no such lease.
    fileprivate func lease(
        _ id: Int64,
        withKeys: Bool = true
    ) async throws(ClientError) -> LeaseRow? {
        let found: LeaseTimeToLiveResponse
        do {
            found = try await call(.leaseTimeToLive, LeaseTimeToLiveRequest(id: id, keys: withKeys))
        } catch {
            guard withKeys, error.isDenial else { throw error }
            return try await lease(id, withKeys: false)
        }
        guard found.grantedTTL > 0 else { return nil }
        return LeaseRow(
            id: LeaseArgument.text(id),
            grantedSeconds: found.grantedTTL,
            remainingSeconds: max(0, found.ttl),
            keys: withKeys ? found.keys.sorted() : nil
        )
    }
}
