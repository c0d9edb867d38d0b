import ArgumentParser
import MartletCLISupport
import MartletClient

struct SchemaConfigCommand: AsyncParsableCommand {
    /// A level in either case, with hyphens or underscores.
    struct Level: ExpressibleByArgument {
        static let allValueStrings = SchemaCompatibility.allCases.map { $0.rawValue.lowercased() }

        let value: SchemaCompatibility

        init?(argument: String) {
            let name = argument.uppercased().replacing("-", with: "_")
            guard let value = SchemaCompatibility(rawValue: name) else { return nil }
            self.value = value
        }
    }

    static let configuration = CommandConfiguration(
        commandName: "config",
        abstract:
            "Show or set the compatibility level of a subject, or the default of all subjects."
    )

    @Argument(help: "The subject. (default: the registry, which only tenant admins may change)")
    var subject: String?

    @Option(help: ArgumentHelp("The rule for new versions.", valueName: "level"))
    var compatibility: Level?

    @Flag(
        inversion: .prefixedNo,
        help: "Whether schemas are normalized even if clients do not ask."
    )
    var normalize: Bool?

    @Flag(help: "Remove the settings, so that the defaults apply.")
    var reset = false

    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection") var http: HTTPOptions

    private var changes: SchemaConfig {
        SchemaConfig(compatibility: compatibility?.value, normalize: normalize)
    }

    func validate() throws {
        if reset, changes != SchemaConfig() {
            throw ValidationError("--reset cannot be combined with new settings.")
        }
    }

    func run() async throws {
        let config = try await http.withServices { client in
            if reset || changes != SchemaConfig() {
                try await client.schemas.setConfig(reset ? nil : changes, of: subject)
            }
            return try await client.schemas.config(of: subject, inherited: true)
        }
        let (level, normalizes) = (config.compatibility ?? .backward, config.normalize ?? false)
        output.show(
            [
                "subject": .optional(subject), "compatibility": .text(level.rawValue),
                "normalize": .flag(normalizes),
            ],
            message:
                "\(subject ?? "registry"): compatibility \(level.rawValue), normalize \(normalizes)"
        )
    }
}

struct SchemaModeCommand: AsyncParsableCommand {
    enum Mode: String, ExpressibleByArgument, CaseIterable {
        case readWrite = "readwrite"
        case readOnly = "readonly"
        case readOnlyOverride = "readonly_override"
        case importing = "import"

        init?(argument: String) {
            self.init(rawValue: argument.lowercased().replacing("-", with: "_"))
        }
    }

    static let configuration = CommandConfiguration(
        commandName: "mode",
        abstract: "Show or set whether a subject, or the registry, accepts changes."
    )

    @Argument(help: "The subject. (default: the registry, which only tenant admins may change)")
    var subject: String?

    @Option(name: .customLong("set"), help: "The new mode.")
    var mode: Mode?

    @Flag(help: "Remove the mode, so that the default applies.")
    var reset = false

    @Flag(help: "Set the mode import although schemas exist.")
    var force = false

    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection") var http: HTTPOptions

    func validate() throws {
        if reset, mode != nil { throw ValidationError("--reset and --set cannot be combined.") }
    }

    func run() async throws {
        let current = try await http.withServices { client in
            if reset || mode != nil {
                try await client.schemas.setMode(
                    mode?.rawValue.uppercased(),
                    of: subject,
                    force: force
                )
            }
            return try await client.schemas.mode(of: subject, inherited: true)
        }
        output.show(
            ["subject": .optional(subject), "mode": .optional(current)],
            message: "\(subject ?? "registry"): mode \(current ?? "-")"
        )
    }
}
