import ArgumentParser
import MartletCLISupport
import MartletClient
import MartletHost
import MartletResources

struct SchemaCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "schema",
        abstract: "Register, inspect and copy the schemas of the schema registry.",
        discussion: """
            Examples:
              martlet schema register orders-value order.avsc
              martlet schema check orders-value order.avsc        would it be accepted?
              martlet schema get orders-value --at 1
              martlet schema config orders-value --compatibility full
              martlet schema export --endpoints old-registry:8081 | martlet schema import -
            """,
        subcommands: [
            Register.self, Check.self, List.self, Describe.self, Get.self, Delete.self,
            SchemaConfigCommand.self, SchemaModeCommand.self, SchemaExport.self, SchemaImport.self,
        ]
    )

    struct Register: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "register",
            abstract: "Add a schema to a subject, unless the subject has it already."
        )

        @OptionGroup var input: SchemaFileOptions

        @Flag(help: "Treat schemas that differ only in irrelevant order as the same.")
        var normalize = false

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        func run() async throws {
            let (message, subject) = (SchemaMessage(try input.definition()), input.subject)
            let registered = try await http.withServices { client in
                do {
                    return try await client.schemas.register(
                        message,
                        under: subject,
                        normalize: normalize
                    )
                } catch {
                    guard let failure = error as? MartletError, failure.code == .conflict else {
                        throw error
                    }
                    throw CommandFailure(
                        failure: "the schema is incompatible with subject \(subject)",
                        cause: failure.message,
                        fix: "change the schema, or the level: martlet schema config \(subject) "
                            + "--compatibility LEVEL"
                    )
                }
            }
            let version = registered.version.map { " version \($0)" } ?? ""
            output.show(
                [
                    "subject": .text(subject), "version": .integer(registered.version),
                    "id": .integer(registered.id),
                ],
                message: "\(subject)\(version) has schema ID \(registered.id)"
            )
        }
    }

    struct Check: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "check",
            abstract: "Check a schema against a subject's versions, and change nothing.",
            discussion: "The exit code is 2 if the schema is invalid or incompatible."
        )

        @OptionGroup var input: SchemaFileOptions
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        func run() async throws {
            let definition = try input.definition()
            let reasons = try await http.withServices {
                try await $0.schemas.incompatibilities(of: definition, with: input.subject)
            }
            let value: OutputValue = [
                "compatible": .flag(reasons.isEmpty), "reasons": .texts(reasons),
            ]
            value.show(as: output.format) {
                Output.message("\(reasons.isEmpty ? "" : "not ")compatible with \(input.subject)")
                for reason in reasons { Output.message("  " + reason) }
            }
            if !reasons.isEmpty { throw ExitCode.differs }
        }
    }

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "List the subjects."
        )

        @Flag(help: "Include soft-deleted subjects.")
        var deleted = false

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        func run() async throws {
            let names = try await http.withServices {
                try await $0.schemas.subjects(includingDeleted: deleted)
            }
            output.show(.texts(names), table: [["SUBJECT"]] + names.map { [$0] })
        }
    }

    struct Describe: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "describe",
            abstract: "Show a subject's settings and versions, including soft-deleted ones."
        )

        @Argument(help: "The subject.")
        var subject: String

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        func run() async throws {
            let (history, level, mode) = try await http.withServices { client in
                let history = try await client.schemas.history(of: subject)
                let level = try await client.schemas.compatibility(of: subject)
                let mode = try await client.schemas.mode(of: subject, inherited: true)
                return (history, level, mode)
            }
            let versions = history.map {
                $0.version.summary.appending([.init(name: "deleted", value: .flag($0.isDeleted))])
            }
            let value: OutputValue = [
                "subject": .text(subject), "compatibility": .text(level.rawValue),
                "mode": .optional(mode), "versions": .list(versions),
            ]
            value.show(as: output.format) {
                Output.message("\(subject): compatibility \(level.rawValue), mode \(mode ?? "-")")
                let rows = history.map { version, isDeleted in
                    let references = version.definition.references.map {
                        "\($0.subject):\($0.version)"
                    }
                    return [
                        "\(version.version)", "\(version.id)", version.definition.format.rawValue,
                        isDeleted ? "deleted" : "active", references.joined(separator: ","),
                    ]
                }
                Table.showSection(["VERSION", "ID", "TYPE", "STATE", "REFERENCES"], rows)
            }
        }
    }

    struct Get: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "get",
            abstract: "Print a subject's schema, or the schema with an ID."
        )

        @Argument(help: "The subject.")
        var subject: String?

        @Option(
            help: ArgumentHelp("The subject's version. (default: the latest)", valueName: "version")
        )
        var at: Int32?

        @Option(help: "The schema's ID, instead of a subject.")
        var id: Int32?

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        func validate() throws {
            guard (subject == nil) != (id == nil), id == nil || at == nil else {
                throw ValidationError("Give either a subject, optionally with --at, or --id.")
            }
        }

        func run() async throws {
            let (summary, definition): (OutputValue, SchemaDefinition) = try await http.withServices
            {
                guard let subject else {
                    let definition = try await $0.schemas.schema(id: id ?? 0)
                    let summary: OutputValue = ["id": .integer(id)]
                    return (summary.appending(definition.fields), definition)
                }
                let found = try await $0.schemas.version(
                    at,
                    of: subject,
                    includingDeleted: at != nil
                )
                return (found.summary, found.definition)
            }
            summary.appending([.init(name: "schema", value: .text(definition.text))])
                .show(as: output.format) {
                    let end = definition.text.utf8.last == 0x0a ? "" : "\n"
                    print(definition.text, terminator: end)
                }
        }
    }

    struct Delete: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "delete",
            abstract: "Delete a subject, or one of its versions.",
            discussion: """
                A deleted version's schema stays readable by its ID, so that existing records can be \
                decoded. Repeat the command with --permanent to remove that too.
                """
        )

        @Argument(help: "The subject.")
        var subject: String

        @Option(help: ArgumentHelp("Delete only this version.", valueName: "version"))
        var at: Int32?

        @Flag(help: "Remove what has been soft-deleted; its records can no longer be decoded.")
        var permanent = false

        @OptionGroup var confirmation: Confirmation
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        func validate() throws {
            if at ?? 1 < 1 { throw ValidationError("--at must be at least 1.") }
        }

        func run() async throws {
            let numbers: [Int32] = try await http.withServices { client in
                let isApproved = try await confirmation.approve { try await plan(client.schemas) }
                guard isApproved else { return try await affected(client.schemas) }
                return try await client.schemas.delete(subject, version: at, permanently: permanent)
            }
            let verb = confirmation.dryRun ? "would delete" : "deleted"
            output.show(
                [
                    "subject": .text(subject), "versions": .list(numbers.map { .integer($0) }),
                    "deleted": .flag(!confirmation.dryRun), "permanent": .flag(permanent),
                ],
                message: "\(verb) \(Count.of(numbers.count, "version")) of \(subject)"
                    + (permanent ? " permanently" : "")
            )
        }

        /// A soft deletion discards nothing.
        private func plan(_ schemas: SchemaRegistryClient) async throws -> LossPlan {
            var plan = LossPlan(
                "delete " + (at.map { "version \($0) of " } ?? "") + "subject \(subject)"
            )
            guard permanent else { return plan }
            let count = at == nil ? try await affected(schemas).count : 1
            plan.effects = [
                "this permanently deletes \(Count.of(count, "version")), whose records can then be "
                    + "decoded only if another subject has the same schema"
            ]
            return plan
        }

        private func affected(_ schemas: SchemaRegistryClient) async throws -> [Int32] {
            guard let at else {
                return try await schemas.versions(of: subject, includingDeleted: permanent)
            }
            return [try await schemas.version(at, of: subject, includingDeleted: permanent).version]
        }
    }
}

extension SchemaRegistryClient {
    /// All versions of a subject, oldest first.
    func history(of subject: String) async throws -> [(version: SchemaVersion, isDeleted: Bool)] {
        let all = try await versions(of: subject, includingDeleted: true)
        let live = try await MartletError.unlessNotFound { try await versions(of: subject) } ?? []
        var history: [(version: SchemaVersion, isDeleted: Bool)] = []
        for number in all.sorted() {
            let found = try await version(number, of: subject, includingDeleted: true)
            history.append((found, !live.contains(number)))
        }
        return history
    }
}

extension SchemaVersion {
    fileprivate var summary: OutputValue {
        let place: OutputValue = ["version": .integer(version), "id": .integer(id)]
        return place.appending(definition.fields)
    }
}

extension SchemaDefinition {
    fileprivate var fields: [OutputValue.Field] {
        let list: [OutputValue] = references.map {
            ["name": .text($0.name), "subject": .text($0.subject), "version": .integer($0.version)]
        }
        return [
            OutputValue.Field(name: "type", value: .text(format.rawValue)),
            OutputValue.Field(name: "references", value: .list(list)),
        ]
    }
}
