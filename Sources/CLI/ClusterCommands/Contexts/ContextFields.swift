import ArgumentParser
import FoundationEssentials
import MartletCLISupport
import MartletHost

/// The options of `context create` and `context set`, one per field.
struct ContextFields: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Any client addresses of the nodes. Repeatable.",
            valueName: "host:port,..."
        )
    )
    var endpoints: [String] = []

    @Option(help: ArgumentHelp("The etcd endpoints. Repeatable.", valueName: "host:port,..."))
    var etcdEndpoints: [String] = []

    @Option(help: ArgumentHelp("The Kafka endpoints. Repeatable.", valueName: "host:port,..."))
    var kafkaEndpoints: [String] = []

    @Option(
        help: ArgumentHelp(
            "The HTTP endpoints. Repeatable.",
            valueName: "host:port,..."
        )
    )
    var httpEndpoints: [String] = []

    @Option(help: "The keyspace for kv, snapshot and bench commands.")
    var keyspace: String?

    @Option(help: SASLMechanismName.help)
    var saslMechanism: String?

    @OptionGroup var tls: TLSOptions
    @OptionGroup var login: LoginOptions

    /// The fields that were given.
    ///
    /// Empty text removes a field.
    var given: [Context.Field: String] {
        func list(_ values: [String]) -> String? {
            values.isEmpty ? nil : values.joined(separator: ",")
        }
        let all: [Context.Field: String?] = [
            .etcdEndpoints: list(etcdEndpoints), .kafkaEndpoints: list(kafkaEndpoints),
            .httpEndpoints: list(httpEndpoints), .endpoints: list(endpoints),
            .saslMechanism: saslMechanism,
            .cacert: tls.cacert, .cert: tls.cert, .key: tls.key, .user: login.name,
            .passwordFile: login.passwordFile, .tokenFile: login.tokenFile, .keyspace: keyspace,
        ]
        return all.compactMapValues { $0 }
    }

    /// Sets the given fields, with absolute paths, and checks the result.
    static func apply(
        _ given: [Context.Field: String],
        to context: inout Context,
        in store: ContextStore
    ) throws(CLIError) {
        // The addresses of a single protocol would take precedence.
        if given[.endpoints]?.isEmpty == false {
            for service in Service.allCases { context[service.contextField] = nil }
        }
        for field in Context.Field.allCases {
            guard var text = given[field] else { continue }
            if field.isPath, !text.isEmpty {
                if [.passwordFile, .tokenFile, .key].contains(field) {
                    try TextFile.checkSecretPath(text, of: "--\(field.rawValue)")
                }
                text = try store.absolute(text)
                do throws(FileError) {
                    try FileSystem.checkAccess(to: text)
                } catch {
                    Output.warn("--\(field.rawValue) \(text) does not exist or is not readable")
                }
            }
            context[field] = text
        }
        try Self.check(context)
    }

    private static func check(_ context: Context) throws(CLIError) {
        guard
            context[.endpoints] != nil
                || Service.allCases.contains(where: { context[$0.contextField] != nil })
        else {
            throw CLIError(
                failure: "context '\(context.name)' would have no endpoints",
                cause: "a context needs the address of a node",
                fix: "add --endpoints HOST:PORT"
            )
        }
        guard context[.user] == nil || context[.tokenFile] == nil else {
            throw CLIError(
                failure: "context '\(context.name)' would have both a user and a token file",
                cause: "a connection logs in with only one of them",
                fix: "remove the other: add --user '' or --token-file ''"
            )
        }
        try Password.checkAbsent(from: context[.user], hasFile: context[.passwordFile] != nil)
        let tls = ClientTLS(cacert: context[.cacert], cert: context[.cert], key: context[.key])
        try tls.checkCombination()
        if try context.mechanism() == .plain, !tls.isEnabled {
            Output.warn("PLAIN sends the password unencrypted: use TLS, with --cacert")
        }
        if let text = context[.endpoints] {
            _ = try EndpointList.parse(
                text,
                of: .etcd,
                option: "--endpoints",
                hasTLS: tls.isEnabled
            )
        }
        for service in Service.allCases {
            guard let text = context[service.contextField] else { continue }
            let option = "--\(service.contextField.rawValue)"
            _ = try EndpointList.parse(text, of: service, option: option, hasTLS: tls.isEnabled)
        }
    }
}
