import ArgumentParser
import MartletCLISupport
import MartletHost
import MartletResources
import NIOSSL

struct Contexts: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "context",
        abstract: "Save the endpoints and credentials of clusters under a name.",
        discussion: """
            Client commands use the context named by --context, or else by MARTLET_CONTEXT, or else \
            the current one. Flags override its fields. Contexts are stored in \
            ~/.config/martlet/contexts.yaml, or in the file named by MARTLET_CONTEXTS.

            Examples:
              martlet context create prod --endpoints n1:2379,n2:2379 --cacert ca.pem \\
                --user alice --password-file alice.txt
              martlet context create old --properties client.properties
              martlet context use prod
              martlet topic list --context staging
            """,
        subcommands: [
            Create.self, Change.self, Use.self, List.self, Current.self, Show.self, Delete.self,
        ]
    )

    struct Create: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "create",
            abstract: "Create a context. The first one becomes the current context."
        )

        @Argument(help: "The context's name.")
        var name: String

        @Option(
            help: ArgumentHelp(
                "Take the brokers, TLS files and login from a Java or librdkafka client's properties.",
                valueName: "file"
            ),
            completion: .file()
        )
        var properties: String?

        @Option(
            help: ArgumentHelp("Skip this setting of --properties. Repeatable.", valueName: "name")
        )
        var ignoreProperty: [String] = []

        @OptionGroup var fields: ContextFields
        @OptionGroup var output: OutputOptions

        func validate() throws {
            guard !name.isEmpty, name.utf8.count <= 253, TerminalText.escape(name) == name else {
                throw ValidationError("A context's name has 1 to 253 printable characters.")
            }
            if properties == nil, !ignoreProperty.isEmpty {
                throw ValidationError("--ignore-property needs --properties.")
            }
        }

        func run() throws {
            try Context.checkNoneIsEmpty(fields.given, replacing: nil)
            let store = ContextStore()
            guard let properties else { return try create(fields.given, in: store) }
            let settings = try KafkaClientSettings(
                path: properties,
                ignoring: ignoreProperty,
                options: fields.given
            )
            var given = settings.fields
            do {
                for (field, text) in settings.contents {
                    given[field] = try store.saveImported(text, as: field)
                }
                let tls = ClientTLS(cacert: given[.cacert], cert: given[.cert], key: given[.key])
                _ = try tls.configuration(protocols: [])
                try create(given, in: store)
            } catch {
                store.removeImported(among: settings.contents.keys.compactMap { given[$0] })
                throw error
            }
            if case let names = settings.unusedNames, !names.isEmpty {
                Output.note("a context does not use \(names.joined(separator: ", "))")
            }
        }

        private func create(_ given: [Context.Field: String], in store: ContextStore) throws {
            var context = Context(name: name)
            try ContextFields.apply(given, to: &context, in: store)
            var isCurrent = false
            try store.update { list in
                guard !list.contexts.contains(where: { $0.name == name }) else {
                    throw CommandFailure(
                        failure: "context '\(name)' already exists",
                        cause: "'create' does not overwrite a context",
                        fix: "change it with: martlet context set \(name) --endpoints HOST:PORT"
                    )
                }
                isCurrent = list.contexts.isEmpty
                if isCurrent { list.current = name }
                list.contexts.append(context)
            }
            let hint =
                isCurrent
                ? "it is now the current context" : "to switch: martlet context use \(name)"
            output.show(
                context.summary(isCurrent: isCurrent),
                message: "created context \(name); \(hint)"
            )
        }
    }

    struct Change: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "set",
            abstract: "Change fields of a context. An empty value removes a field."
        )

        @Argument(help: "The context's name. (default: the current context)")
        var name: String?

        @OptionGroup var fields: ContextFields
        @OptionGroup var output: OutputOptions

        func validate() throws {
            if fields.given.isEmpty { throw ValidationError("Give at least one field to change.") }
        }

        func run() throws {
            let store = ContextStore()
            var context = Context(name: "")
            var isCurrent = false
            try store.update { list in
                context = try store.context(name, in: list)
                isCurrent = store.currentName(in: list) == context.name
                try ContextFields.apply(fields.given, to: &context, in: store)
                list.contexts = list.contexts.map { $0.name == context.name ? context : $0 }
            }
            output.show(
                context.summary(isCurrent: isCurrent),
                message: "changed context \(context.name)"
            )
        }
    }

    struct Use: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "use",
            abstract: "Set the current context."
        )

        @Argument(help: "The context's name.")
        var name: String?

        @Flag(name: .customLong("none"), help: "Use no context.")
        var clears = false

        @OptionGroup var output: OutputOptions

        func validate() throws {
            if (name == nil) != clears { throw ValidationError("Give either a name or --none.") }
        }

        func run() throws {
            let store = ContextStore()
            try store.update { list in list.current = try name.map(list.context)?.name }
            output.show(
                ["name": .optional(name)],
                message: name.map { "using context \($0)" } ?? "using no context"
            )
            if let other = store.environment["MARTLET_CONTEXT"], other != name {
                Output.warn("MARTLET_CONTEXT=\(other) takes precedence in this shell")
            }
            if store.environment["MARTLET_ENDPOINTS"] != nil {
                Output.warn("MARTLET_ENDPOINTS takes precedence in this shell")
            }
        }
    }

    struct List: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "List the contexts."
        )

        @OptionGroup var output: OutputOptions

        func run() throws {
            let store = ContextStore()
            let list = try store.load()
            let current = store.currentName(in: list)
            let shown: [Context.Field] = [
                .etcdEndpoints, .kafkaEndpoints, .user, .keyspace, .endpoints,
            ]
            let rows = list.contexts.map { context in
                [context.name == current ? "*" : "", context.name]
                    + shown.map { context.redacted[$0] ?? "-" }
            }
            output.show(
                .list(list.contexts.map { $0.summary(isCurrent: $0.name == current) }),
                table: [["CURRENT", "NAME", "ETCD", "KAFKA", "USER", "KEYSPACE", "ENDPOINTS"]]
                    + rows
            )
        }
    }

    struct Current: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "current",
            abstract: "Print the name of the current context."
        )

        @OptionGroup var output: OutputOptions

        func run() throws {
            let store = ContextStore()
            let name = try store.context(nil, in: store.load()).name
            output.show(["name": .text(name)], message: name)
        }
    }

    struct Show: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "show",
            abstract: "Print the fields of a context."
        )

        @Argument(help: "The context's name. (default: the current context)")
        var name: String?

        @OptionGroup var output: OutputOptions

        func run() throws {
            let store = ContextStore()
            let list = try store.load()
            let context = try store.context(name, in: list)
            output.show(
                context.summary(isCurrent: store.currentName(in: list) == context.name),
                table: [["FIELD", "VALUE"], ["name", context.name]]
                    + Context.Field.allCases.map { [$0.rawValue, context.redacted[$0] ?? "-"] }
            )
        }
    }

    struct Delete: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "delete",
            abstract:
                "Delete a context and the secrets imported for it. The cluster and your own files are not affected."
        )

        @Argument(help: "The context's name.")
        var name: String

        @OptionGroup var confirmation: Confirmation
        @OptionGroup var output: OutputOptions

        func run() throws {
            let store = ContextStore()
            _ = try store.load().context(named: name)
            let plan = LossPlan(
                "delete context \(name)",
                effects: ["its settings and any secrets imported for it are deleted"]
            )
            if try confirmation.approve(plan) {
                try store.update { list in
                    list.contexts.removeAll { $0.name == name }
                    if list.current == name { list.current = nil }
                }
            }
            output.show(
                ["name": .text(name), "deleted": .flag(!confirmation.dryRun)],
                message: "\(confirmation.dryRun ? "would delete" : "deleted") context \(name)"
            )
        }
    }
}

extension Context {
    fileprivate func summary(isCurrent: Bool) -> OutputValue {
        let own = redacted.fields.map {
            OutputValue.Field(name: $0.name.replacing("-", with: "_"), value: $0.value)
        }
        let head: OutputValue = ["name": .text(name), "current": .flag(isCurrent)]
        return head.appending(own)
    }
}

extension ContextStore {
    /// The named or else the current context, as it is stored.
    fileprivate func context(_ name: String?, in list: ContextList) throws -> Context {
        guard let name = name ?? currentName(in: list) else {
            throw CommandFailure(
                failure: "there is no current context",
                cause: list.contexts.isEmpty ? "no contexts are saved" : "none was selected",
                fix: list.contexts.isEmpty
                    ? "martlet context create NAME --endpoints HOST:PORT"
                    : "martlet context use NAME"
            )
        }
        return try list.context(named: name)
    }
}
