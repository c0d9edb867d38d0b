import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletController
import MartletHost
import MartletModel
import MartletResources

extension KV {
    struct Revert: AsyncParsableCommand, TakesBytes {
        static let configuration = CommandConfiguration(
            commandName: "revert",
            abstract: "Return keys to the values that they had at a revision or a time.",
            discussion: """
                Deleted keys return, and newer keys are deleted, all in one new revision, which can be \
                undone. If a key changes meanwhile, nothing is reverted. The empty prefix reverts the \
                whole keyspace.
                """
        )

        @OptionGroup var keys: KeySelection

        @Option(
            help: ArgumentHelp(
                "A revision, an age such as 10m, or a time such as 2027-01-31T09:30:00Z.",
                valueName: "point"
            ),
            transform: Self.target
        )
        var to: KeyRevert.Target

        @Option(
            help: ArgumentHelp(
                "Undo only the changes up to this revision. (default: the current one)",
                valueName: "revision"
            )
        )
        var from: Int64?

        @Flag(help: "Leave out the keys that changed after --from, and revert the others.")
        var skipChanged = false

        @Flag(help: "Also restore keys whose lease has ended. They then never expire.")
        var dropEndedLeases = false

        @OptionGroup var confirmation: Confirmation
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        var data: [ByteArgument?] { [keys.key] }

        private static func target(_ text: String) throws -> KeyRevert.Target {
            if let revision = Int64(text), revision > 0 { return .revision(revision) }
            if let time = UTCTime.milliseconds(text) { return .time(milliseconds: time) }
            guard let age = Interval.nanoseconds(in: text) else {
                throw ValidationError(
                    "expected a revision from 1, an age such as 10m, or an RFC 3339 time"
                )
            }
            return .age(milliseconds: Int64(age / 1_000_000))
        }

        func run() async throws {
            if from == nil { try keys.scope.requireConsent(to: "reverting", confirmation) }
            do {
                try await etcd.withClient(.keyspace) { client, target in
                    do {
                        try await revert(on: target, client)
                    } catch RevertError.denied {
                        throw denial(RevertError.denied.cause, on: target)
                    }
                }
            } catch let error as RevertError {
                throw CommandFailure(
                    failure: "cannot revert \(keys.scope)",
                    cause: error.cause,
                    fix: error.fix
                )
            }
        }

        private func denial(_ cause: String, on target: EtcdTarget) -> CommandFailure {
            target.connection.denied(
                "cannot revert \(keys.scope)",
                cause: cause,
                keyspace: target.keyspace
            )
        }

        private func revert(on target: EtcdTarget, _ client: EtcdClient) async throws {
            let keyspace = target.keyspace ?? KeyspaceName.ofDefault
            let revert = try await Progress.during("comparing revisions") {
                try await KeyRevert(
                    keys.scope,
                    in: keyspace,
                    to: to,
                    from: from,
                    skipsChanged: skipChanged,
                    dropsEndedLeases: dropEndedLeases,
                    reading: client.history
                )
            }
            if let time = revert.time {
                Output.note("revision \(revert.toRevision) was current at \(UTCTime.text(time))")
            }
            guard try confirmation.approve(revert.plan) else {
                return show(revert.expected, of: revert)
            }
            let changesLeasedKeys = revert.plan.risks.contains { $0.name == "leased-keys" }
            let done = try await Progress.during("reverting") {
                do {
                    return try await revert.run(in: client.history)
                } catch RevertError.denied where changesLeasedKeys {
                    throw denial("a prefix is not enough for keys with a live lease", on: target)
                        .needing([.init("read,write", on: [("keyspace", keyspace)])])
                }
            }
            if let undo = done.undoRevisions {
                let accepted = revert.plan.risks.map { "--accept \($0.name)" }
                keys.suggestRevert("to undo this", to: undo.to, from: undo.from, options: accepted)
            }
            show(done, of: revert)
        }

        private func show(_ tally: RevertTally, of revert: KeyRevert) {
            let counts = RevertAction.allCases.map {
                OutputValue.Field(name: $0.rawValue, value: .integer(tally[$0]))
            }
            let examples = tally.examples.map { key, action in
                (["action": .text(action.rawValue)] as OutputValue).appending([
                    RecordText.field("key", key)
                ])
            }
            let undo: OutputValue? = tally.undoRevisions.map {
                ["to_revision": .number($0.to), "from_revision": .number($0.from)]
            }
            let value: OutputValue = [
                "to_revision": .number(revert.toRevision),
                "from_revision": .number(revert.fromRevision),
                "time": .integer(revert.time), "undo": undo ?? .null,
                "counts": .fields(counts), "examples": .list(examples),
            ]
            value.show(as: output.format) {
                let rows = tally.examples.map {
                    [$1.rawValue, TerminalText.escape(bytes: $0.array)]
                }
                if !rows.isEmpty { Table.show([["ACTION", "KEY"]] + rows) }
                if tally.count > rows.count {
                    Output.message("and \(tally.count - rows.count) more")
                }
                Output.message(
                    "\(confirmation.dryRun ? "would revert" : "reverted") "
                        + "\(Count.of(tally.writeCount, "key")) to revision \(revert.toRevision)"
                )
            }
        }
    }
}
