import ArgumentParser
import MartletCLISupport
import MartletHost
import MartletMirroring

/// The options that all `mirror` commands share.
struct MirrorOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp("The topics, by name or with '*'. Repeatable.", valueName: "pattern,...")
    )
    var topics: [String] = []

    @Option(help: ArgumentHelp("Topics to leave out. Repeatable.", valueName: "pattern,..."))
    var excludeTopics: [String] = []

    @Option(
        help: ArgumentHelp(
            "The consumer groups and share groups to copy. Repeatable. (default: *)",
            valueName: "pattern,..."
        )
    )
    var groups: [String] = []

    @Option(help: ArgumentHelp("Groups to leave out. Repeatable.", valueName: "pattern,..."))
    var excludeGroups: [String] = []

    @Option(
        help: ArgumentHelp(
            "The keyspaces, by name, with '*' or as SOURCE=TARGET; etcd's is 'default'. Repeatable.",
            valueName: "pattern,..."
        )
    )
    var keyspaces: [String] = []

    @Flag(
        help: "Instead, all keys of a Redis or Valkey source, which go to the target's Redis port."
    )
    var redis = false

    @Option(
        help: ArgumentHelp(
            "How long to wait for a response. (default: 30; 10 for the source of a report)",
            valueName: "duration"
        ),
        transform: UnitArgument.seconds
    )
    var timeout: Int?

    @OptionGroup(title: "Source") var source: MirrorSourceOptions
    @OptionGroup(title: "Target") var target: MirrorTargetOptions

    func validate() throws {
        guard (1...1_000_000).contains(timeout ?? 1) else {
            throw ValidationError("--timeout takes a number of seconds from 1 to 1000000.")
        }
        guard !redis || [topics, groups, excludeGroups, keyspaces].allSatisfy(\.isEmpty) else {
            throw ValidationError("--redis cannot be combined with topics, groups or keyspaces.")
        }
        if let invalid = Self.split(keyspaces).first(where: { KeyspaceRule($0) == nil }) {
            throw ValidationError(
                "'\(invalid)' is not a keyspace: expected a pattern, or SOURCE=TARGET without '*'; "
                    + "__martlet_cache stands for the store's partitions."
            )
        }
        if Self.split(topics).isEmpty, !topics.isEmpty || !excludeTopics.isEmpty {
            throw ValidationError("--topics needs a name or a pattern, such as '*'.")
        }
        if Self.split(keyspaces).isEmpty, !keyspaces.isEmpty {
            throw ValidationError("--keyspaces needs a name or a pattern, such as '*'.")
        }
    }

    /// Finds both sides' ports, and checks that the target has those that the selection needs.
    ///
    /// With `waits`, it waits for a side that is down instead of leaving that to the caller.
    func resolve(
        sourceTimeout: Int,
        accepting risks: [String] = [],
        needsKafka: Bool = false,
        waits: Bool = false
    ) async throws -> (settings: MirrorSettings, source: MirrorSide, target: MirrorSide) {
        guard !redis else { throw ValidationError("--redis does not apply to this command.") }
        var from = try source.side(timeoutSeconds: timeout ?? sourceTimeout)
        var to = try target.side(timeoutSeconds: timeout ?? 30)
        var needed: [Service] = keyspaces.isEmpty ? [] : [.etcd]
        if needsKafka || !topics.isEmpty { needed.append(.kafka) }
        try await from.findPorts(needed, waits: waits)
        if waits { try await from.findPortForRegions() }
        try await to.findPorts(needed, waits: waits)
        if !keyspaces.isEmpty { try to.require(.etcd, for: "for keyspaces") }
        if !topics.isEmpty || !to.has(.etcd) { try to.require(.kafka, for: "for topics") }
        if !waits {
            try await from.preferQuorum()
            try await to.preferQuorum()
        }
        var settings = MirrorSettings(source: try from.address(), target: try to.address())
        if !topics.isEmpty {
            settings.topics = NameFilter(Self.split(topics), excluding: Self.split(excludeTopics))
        }
        settings.groups = NameFilter(
            groups.isEmpty ? ["*"] : Self.split(groups),
            excluding: Self.split(excludeGroups)
        )
        settings.keyspaces = Self.split(keyspaces).compactMap { KeyspaceRule($0) }
        settings.acceptedRisks = risks
        return (settings, from, to)
    }

    private static func split(_ values: [String]) -> [String] {
        values.flatMap { $0.split(separator: ",") }.map { String($0.drop { $0 == " " }) }
    }
}

/// The `--accept` of the commands that have no `Confirmation`.
struct AcceptedOmissions: ParsableArguments {
    @Option(
        name: .customLong("accept"),
        help: ArgumentHelp(
            "Do without this, which 'mirror status' names, such as users or wider-access. Repeatable.",
            valueName: "omission"
        )
    )
    var lists: [String] = []

    var names: [String] { lists.flatMap { $0.split(separator: ",").map(String.init) } }
}

/// The connection options of a mirror's source.
struct MirrorSourceOptions: ParsableArguments {
    @Option(
        name: .customLong("source"),
        help: ArgumentHelp("The context of the cluster to copy from.", valueName: "context")
    )
    var sourceContext: String?

    @Option(help: ArgumentHelp("Any client addresses of the source.", valueName: "host:port,..."))
    var sourceEndpoints: String?

    @Option(
        name: .customLong("source-kafka-endpoints"),
        help: ArgumentHelp("The source's Kafka endpoints.", valueName: "host:port,...")
    )
    var sourceKafka: String?

    @Option(
        name: .customLong("source-etcd-endpoints"),
        help: ArgumentHelp("The source's etcd endpoints.", valueName: "host:port,...")
    )
    var sourceEtcd: String?

    @Option(
        name: .customLong("source-cacert"),
        help: ArgumentHelp(
            "Use TLS, and trust the CA certificates in this file.",
            valueName: "file"
        ),
        completion: .file()
    )
    var sourceAuthority: String?

    @Option(
        name: .customLong("source-cert"),
        help: ArgumentHelp("The client certificate (PEM).", valueName: "file"),
        completion: .file()
    )
    var sourceCert: String?

    @Option(
        name: .customLong("source-key"),
        help: ArgumentHelp("The client certificate's private key (PEM).", valueName: "file"),
        completion: .file()
    )
    var sourceKey: String?

    @Option(
        name: .customLong("source-user"),
        help: ArgumentHelp("Log in as this user.", valueName: "name")
    )
    var sourceUser: String?

    @Option(
        name: .customLong("source-password-file"),
        help: ArgumentHelp(
            "A file whose first line is the password; or set MARTLET_SOURCE_PASSWORD.",
            valueName: "file"
        ),
        completion: .file()
    )
    var sourcePasswordFile: String?

    @Option(
        name: .customLong("source-token-file"),
        help: ArgumentHelp("Log in with the OIDC token in this file.", valueName: "file"),
        completion: .file()
    )
    var sourceTokenFile: String?

    @Option(name: .customLong("source-sasl-mechanism"), help: SASLMechanismName.help)
    var sourceMechanism: SASLMechanismName?

    func side(timeoutSeconds: Int) throws(CLIError) -> MirrorSide {
        let flags: [Context.Field: String?] = [
            .kafkaEndpoints: sourceKafka, .etcdEndpoints: sourceEtcd, .cacert: sourceAuthority,
            .cert: sourceCert, .key: sourceKey, .user: sourceUser,
            .passwordFile: sourcePasswordFile,
            .tokenFile: sourceTokenFile, .endpoints: sourceEndpoints,
        ]
        return try MirrorSide(
            "source",
            context: sourceContext,
            mechanism: sourceMechanism,
            flags: flags,
            timeoutSeconds: timeoutSeconds
        )
    }
}

/// The connection options of a mirror's target.
struct MirrorTargetOptions: ParsableArguments {
    @Option(
        name: .customLong("target"),
        help: ArgumentHelp("The context of the cluster to copy to.", valueName: "context")
    )
    var targetContext: String?

    @Option(help: ArgumentHelp("Any client addresses of the target.", valueName: "host:port,..."))
    var targetEndpoints: String?

    @Option(
        name: .customLong("target-kafka-endpoints"),
        help: ArgumentHelp("The target's Kafka endpoints.", valueName: "host:port,...")
    )
    var targetKafka: String?

    @Option(
        name: .customLong("target-etcd-endpoints"),
        help: ArgumentHelp("The target's etcd endpoints.", valueName: "host:port,...")
    )
    var targetEtcd: String?

    @Option(
        name: .customLong("target-cacert"),
        help: ArgumentHelp(
            "Use TLS, and trust the CA certificates in this file.",
            valueName: "file"
        ),
        completion: .file()
    )
    var targetAuthority: String?

    @Option(
        name: .customLong("target-cert"),
        help: ArgumentHelp("The client certificate (PEM).", valueName: "file"),
        completion: .file()
    )
    var targetCert: String?

    @Option(
        name: .customLong("target-key"),
        help: ArgumentHelp("The client certificate's private key (PEM).", valueName: "file"),
        completion: .file()
    )
    var targetKey: String?

    @Option(
        name: .customLong("target-user"),
        help: ArgumentHelp("Log in as this user.", valueName: "name")
    )
    var targetUser: String?

    @Option(
        name: .customLong("target-password-file"),
        help: ArgumentHelp(
            "A file whose first line is the password; or set MARTLET_TARGET_PASSWORD.",
            valueName: "file"
        ),
        completion: .file()
    )
    var targetPasswordFile: String?

    @Option(
        name: .customLong("target-token-file"),
        help: ArgumentHelp("Log in with the OIDC token in this file.", valueName: "file"),
        completion: .file()
    )
    var targetTokenFile: String?

    @Option(name: .customLong("target-sasl-mechanism"), help: SASLMechanismName.help)
    var targetMechanism: SASLMechanismName?

    /// Unless a target is named, selects the cluster that any other command would use.
    mutating func useDefaultCluster() throws {
        guard [targetContext, targetEndpoints, targetKafka, targetEtcd].allSatisfy({ $0 == nil })
        else { return }
        let settings = try ConnectionOptions.parse([]).settings(for: .kafka, endpoints: [])
        if case .context(let name) = settings.origin {
            targetContext = name
        } else {
            targetEndpoints = settings.endpoints
        }
    }

    func side(timeoutSeconds: Int) throws(CLIError) -> MirrorSide {
        let flags: [Context.Field: String?] = [
            .kafkaEndpoints: targetKafka, .etcdEndpoints: targetEtcd, .cacert: targetAuthority,
            .cert: targetCert, .key: targetKey, .user: targetUser,
            .passwordFile: targetPasswordFile,
            .tokenFile: targetTokenFile, .endpoints: targetEndpoints,
        ]
        return try MirrorSide(
            "target",
            context: targetContext,
            mechanism: targetMechanism,
            flags: flags,
            timeoutSeconds: timeoutSeconds
        )
    }
}
