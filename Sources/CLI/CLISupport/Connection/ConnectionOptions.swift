package import ArgumentParser
import MartletClientCore
package import MartletHost

/// The options that all client commands share, and how they combine with a context.
package struct ConnectionOptions: ParsableArguments {
    package init() {}

    /// Keeps the timeout within the 32-bit milliseconds of Kafka requests.
    private static let timeoutMax = 1_000_000

    @Option(
        help: ArgumentHelp("Use this context; see 'martlet context --help'.", valueName: "name")
    )
    package var context: String?

    @Option(
        help: ArgumentHelp(
            "How long to wait for a response, rounded up to whole seconds. (default: 5s)",
            valueName: "duration"
        ),
        transform: UnitArgument.seconds
    )
    package var timeout = 5

    @OptionGroup package var tls: TLSOptions
    @OptionGroup package var login: LoginOptions

    /// Combines the selected context with the flags, which take precedence.
    ///
    /// A context's user and certificate go only to its own endpoints. If `--endpoints` names others, a
    /// context named by `--context` still provides its CA and keyspace, and any other is ignored.
    /// `MARTLET_ENDPOINTS` stands for `--endpoints` if neither option is given.
    package func settings(
        for service: Service,
        endpoints flags: [String],
        store: ContextStore = ContextStore()
    ) throws(CLIError) -> ConnectionSettings {
        guard (1...Self.timeoutMax).contains(timeout) else {
            throw CLIError(
                failure: "invalid --timeout \(timeout)",
                cause: "expected a number of seconds from 1 to \(Self.timeoutMax)",
                fix: "--timeout 5"
            )
        }
        var settings = ConnectionSettings(service: service, timeoutSeconds: timeout)
        var saved = try store.select(context)
        try Context.checkNoneIsEmpty(
            [
                .cacert: tls.cacert, .cert: tls.cert, .key: tls.key, .user: login.name,
                .passwordFile: login.passwordFile, .tokenFile: login.tokenFile,
            ],
            replacing: saved
        )
        let variable = context?.isEmpty == false ? "" : store.environment["MARTLET_ENDPOINTS"] ?? ""
        if !flags.isEmpty || !variable.isEmpty {
            settings.endpoints = flags.isEmpty ? variable : flags.joined(separator: ",")
            settings.origin = flags.isEmpty ? .environment : .flag
            settings.takesAnyPort = true
            if let context = saved, !Self.contains(context, settings) {
                guard !flags.isEmpty || store.environment["MARTLET_CONTEXT"] == nil else {
                    throw Self.conflictingVariables(context)
                }
                (saved, settings.note) = restricted(context, by: settings.endpointsOption)
                if flags.isEmpty, settings.note == nil {
                    settings.note = "MARTLET_ENDPOINTS overrides context '\(context.name)'"
                }
            }
        } else if let saved {
            settings.endpoints = try Self.endpoints(of: saved, service)
            settings.origin = .context(saved.name)
            settings.takesAnyPort = service == .redis || saved[service.contextField] == nil
        }
        settings.mechanism = try saved?.mechanism()
        settings.keyspace = saved?[.keyspace]
        settings.tls = ClientTLS(
            cacert: tls.cacert ?? saved?[.cacert],
            cert: tls.cert ?? saved?[.cert],
            key: tls.key ?? saved?[.key]
        )
        // A flag for one kind of login replaces the context's login of the other kind.
        settings.user = login.name ?? (login.tokenFile?.isEmpty == false ? nil : saved?[.user])
        if settings.user?.isEmpty != false {
            settings.tokenFile = login.tokenFile ?? saved?[.tokenFile]
        }
        if let file = login.passwordFile {
            settings.password = .file(file)
        } else if let password = store.environment["MARTLET_PASSWORD"] {
            settings.password = .text(password)
        } else if let file = saved?[.passwordFile], [nil, settings.user].contains(saved?[.user]) {
            settings.password = .file(file)
        }
        return settings
    }

    /// Either variable may be the one that was left over, and the command may delete data.
    private static func conflictingVariables(_ context: Context) -> CLIError {
        CLIError(
            failure: "MARTLET_CONTEXT and MARTLET_ENDPOINTS may name different clusters",
            cause: "the endpoints are not those of context '\(context.name)'",
            fix: "unset one of them, or add --context or --endpoints"
        )
    }

    private static func endpoints(
        of context: Context,
        _ service: Service
    ) throws(CLIError) -> String {
        if let text = context[service.contextField] ?? context.endpointLists.first { return text }
        throw CLIError(
            failure: "context '\(context.name)' has no \(service.rawValue) endpoints",
            cause: "this command connects to the \(service.rawValue) port",
            fix: "martlet context set \(context.name) --endpoints HOST:\(service.defaultPort)"
        )
    }

    /// Whether all the endpoints of `settings` are the context's own.
    private static func contains(_ context: Context, _ settings: ConnectionSettings) -> Bool {
        func addresses(_ text: String) -> Set<String> {
            Set(EndpointList.split(text).map { Address.authority($0.lowercased()[...]) })
        }
        let own = addresses(context.endpointLists.joined(separator: ","))
        return addresses(settings.endpoints).isSubset(of: own)
    }

    /// What remains of a context for other endpoints, and a note if that omits something.
    private func restricted(_ full: Context, by option: String) -> (Context, note: String?) {
        var kept = Context(name: full.name)
        if context != nil {
            kept[.cacert] = full[.cacert]
            kept[.keyspace] = full[.keyspace]
        }
        let overridden: [Context.Field: String?] = [
            .cacert: tls.cacert, .cert: tls.cert, .user: login.name,
            .tokenFile: login.tokenFile ?? login.name, .keyspace: nil,
        ]
        let omitted = Context.Field.allCases.filter { field in
            overridden[field] == .some(nil) && full[field] != nil && kept[field] == nil
        }
        guard !omitted.isEmpty else { return (kept, nil) }
        let names = omitted.map(\.rawValue).joined(separator: ", ")
        return (kept, "\(option) are not those of context '\(full.name)'; ignoring its \(names)")
    }
}

extension Context {
    /// Fails for an empty TLS or login option, whose name starts with `prefix`.
    ///
    /// Only a context's login can be removed that way, which never gains access.
    package static func checkNoneIsEmpty(
        _ options: [Field: String?],
        prefix: String = "",
        replacing saved: Context?
    ) throws(CLIError) {
        let hasLogin = saved?[.user] != nil || saved?[.tokenFile] != nil
        let fields: [Field] =
            [.cacert, .cert, .key, .passwordFile] + (hasLogin ? [] : [.user, .tokenFile])
        guard let empty = fields.first(where: { options[$0] == "" }) else { return }
        throw CLIError(
            failure: "--\(prefix)\(empty.rawValue) is empty",
            cause: "it is a security setting; perhaps a shell variable was not set",
            fix: "give a value, or remove the option"
        )
    }

    /// The fields with addresses that are set, starting with the one for all protocols.
    package var endpointLists: [String] {
        ([.endpoints] + Service.allCases.map(\.contextField)).compactMap { self[$0] }
    }
}
