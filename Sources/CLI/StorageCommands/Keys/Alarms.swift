import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletController
import MartletEtcdWire
import MartletModel
import MartletResources

struct Alarms: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "alarm",
        abstract: "List and clear the alarms with which keyspaces reject writes.",
        discussion: """
            A keyspace that reaches --quota-backend-bytes raises NOSPACE, and rejects puts until the alarm \
            is cleared. Delete the keys that you do not need, and then run:
              martlet keyspace compact orders
              martlet alarm clear --keyspace orders
            """,
        subcommands: [List.self, Clear.self]
    )

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "List the alarms of all keyspaces, or of the one that --keyspace names.",
            discussion: "Exits with 2 if there is an alarm, or if a keyspace's alarms are unknown."
        )

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        func run() async throws {
            try await etcd.withClient(.cluster) { client, target in
                let rows = try await rows(of: target.keyspace, client)
                OutputValue.list(rows.map(\.value)).show(as: output.format) {
                    guard !rows.isEmpty else { return Output.message("no alarms") }
                    Table.show([AlarmRow.header] + rows.map(\.cells))
                }
                if rows.contains(where: { $0.alarm == nil }) {
                    Output.note(
                        "alarms are unknown if a keyspace has no leader or the node runs an older "
                            + "version; --keyspace asks one keyspace directly"
                    )
                }
                if !rows.isEmpty { throw ExitCode.degraded }
            }
        }

        private func rows(of name: String?, _ client: EtcdClient) async throws -> [AlarmRow] {
            guard let name else {
                return try await client.keyspaces().flatMap { keyspace in
                    keyspace.knownAlarms?.map { AlarmRow(keyspace: keyspace, alarm: $0) }
                        ?? [AlarmRow(keyspace: keyspace, alarm: nil)]
                }
            }
            let (alarms, status) = try await (client.alarms(), client.status())
            let keyspace = KeyspaceSummary(
                name: name,
                revision: status.header?.revision ?? 0,
                bytes: status.dbSize,
                quotaBytes: status.dbSizeQuota
            )
            return alarms.names.map { AlarmRow(keyspace: keyspace, alarm: $0) }
        }
    }

    struct Clear: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "clear",
            abstract: "Clear a keyspace's NOSPACE alarm, so that it accepts writes again."
        )

        @Flag(help: "Also clear CORRUPT. This repairs nothing, so check the replicas first.")
        var corrupt = false

        @OptionGroup var confirmation: Confirmation
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        func run() async throws {
            try await etcd.withClient(.keyspace) { client, target in
                let name = target.keyspace ?? KeyspaceName.ofDefault
                let alarms = try await clearable(in: name, client)
                let subject = "\(alarms.names.joined(separator: " and ")) of keyspace \(name)"
                let plan = LossPlan(
                    "clear \(subject)",
                    effects: alarms.isEmpty
                        ? [] : ["the keyspace accepts writes again; this repairs nothing"]
                )
                let clears = try confirmation.approve(plan) && !alarms.isEmpty
                // Each member raises an alarm of its own.
                for raised in alarms where clears {
                    let request = AlarmRequest(
                        action: .deactivate,
                        memberID: raised.memberID,
                        alarm: raised.alarm
                    )
                    let _: AlarmResponse = try await client.call(.alarm, request)
                }
                output.show(
                    [
                        "keyspace": .text(name), "cleared": .flag(clears),
                        "alarms": .texts(alarms.names),
                    ],
                    message: alarms.isEmpty
                        ? "keyspace \(name) has no alarms"
                        : "\(clears ? "cleared" : "would clear") \(subject)"
                )
            }
        }

        /// Throws if the keyspace would still reject writes.
        private func clearable(in name: String, _ client: EtcdClient) async throws -> [AlarmMember]
        {
            let alarms = try await client.alarms()
            let isCorrupt = alarms.contains { $0.alarm == .corrupt }
            guard corrupt || !isCorrupt else {
                throw CommandFailure(
                    failure: "keyspace '\(name)' has the alarm CORRUPT",
                    cause: "its replicas may differ, and clearing the alarm does not repair them",
                    fix: "once they are checked: martlet alarm clear --keyspace \(name) --corrupt"
                )
            }
            guard alarms.contains(where: { $0.alarm == .noSpace }) else { return alarms }
            let status = try await client.status()
            let (size, quota) = (status.dbSize, status.dbSizeQuota)
            guard quota > 0, size > quota / 10 * 9 else { return alarms }
            let use = "it uses \(NumberText.size(size)) of \(NumberText.size(quota))"
            // CORRUPT rejects deletions and compaction too, so it has to go first.
            guard size < quota || isCorrupt else {
                throw CommandFailure(
                    failure: "keyspace '\(name)' is still full",
                    cause: "\(use), so the next put would raise the alarm again",
                    fix:
                        "delete the keys that you do not need, and then run: martlet keyspace compact \(name)"
                )
            }
            Output.warn("keyspace \(name) will soon raise the alarm again: \(use)")
            return alarms
        }
    }
}

private struct AlarmRow {
    static let header = ["KEYSPACE", "ALARM", "SIZE", "QUOTA"]

    let keyspace: KeyspaceSummary

    /// Nil if the keyspace's alarms are unknown.
    let alarm: String?

    var cells: [String] {
        [
            keyspace.name, alarm ?? "unknown", NumberText.size(keyspace.knownBytes),
            NumberText.size(keyspace.knownQuotaBytes),
        ]
    }

    var value: OutputValue {
        [
            "keyspace": .text(keyspace.name), "alarm": .optional(alarm),
            "bytes": .integer(keyspace.knownBytes),
            "quota_bytes": .integer(keyspace.knownQuotaBytes),
        ]
    }
}

extension [AlarmMember] {
    /// etcd's names of the alarms, each once.
    fileprivate var names: [String] { Set(map { "\($0.alarm)".uppercased() }).sorted() }
}

extension EtcdClient {
    func alarms() async throws(ClientError) -> [AlarmMember] {
        let response: AlarmResponse = try await call(.alarm, AlarmRequest(action: .get))
        return response.alarms
    }

    func status() async throws(ClientError) -> StatusResponse {
        try await call(.status, StatusRequest())
    }
}
