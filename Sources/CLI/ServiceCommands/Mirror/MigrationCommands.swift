import ArgumentParser
import MartletCLISupport
import MartletHost
import MartletMirroring
import MartletResources

/// The options that decide how Kafka's ACLs are translated.
struct ACLImportOptions: ParsableArguments {
    @Option(
        name: .customLong("user"),
        help: ArgumentHelp(
            "Give a user the ACLs of a source principal, as in bob=CN=bob,O=Acme. Repeatable.",
            valueName: "name=principal"
        )
    )
    var users: [SettingAssignment] = []

    @Flag(help: "Include the ACLs that allow altering the cluster, which make a user an admin.")
    var includeAdmins = false

    func validate() throws {
        guard let user = users.first(where: { $0.value == nil || $0.name == "*" }) else { return }
        throw ValidationError("Invalid --user '\(user.name)': expected one user's NAME=PRINCIPAL.")
    }

    var resolved: ACLImport.Options {
        var options = ACLImport.Options()
        options.users = users.map { (String(($0.value ?? "").trimmingPrefix("User:")), $0.name) }
        options.includesAdmins = includeAdmins
        return options
    }
}

struct MirrorPreflight: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "preflight",
        abstract: "List what would behave differently after a move from Kafka.",
        discussion: """
            It checks topics, broker settings, ACLs, users, quotas and groups, and changes nothing.
            Exits with 2 if something blocks the move or could not be checked.
            """
    )

    /// The names of one finding that the table shows.
    private static let namesMax = 3

    @OptionGroup var options: MirrorOptions
    @OptionGroup var acls: ACLImportOptions
    @OptionGroup var output: OutputOptions

    func validate() throws {
        guard options.keyspaces.isEmpty else {
            throw ValidationError("--keyspaces does not apply to a move from Kafka.")
        }
    }

    func run() async throws {
        let (settings, source, target) = try await options.resolve(
            sourceTimeout: 30,
            needsKafka: true
        )
        let (from, to) = try await (source.reachableKafka(), target.reachableKafka())
        let report = await Preflight(settings, from: from, to: to, acls: acls.resolved)
        var values: [OutputValue] = []
        var rows = [["SEVERITY", "KIND", "NAME", "FINDING"]]
        for (finding, names) in report.findings {
            values.append([
                "severity": .text("\(finding.severity)"), "kind": .text(finding.kind),
                "names": .texts(names), "message": .text(finding.message),
            ])
            let shown = names.abridged(to: Self.namesMax)
            rows.append(["\(finding.severity)", finding.kind, shown, finding.message])
        }
        let value: OutputValue = ["ready": .flag(report.isReady), "findings": .list(values)]
        output.show(value, table: values.isEmpty ? [["no differences"]] : rows)
        if !report.isReady { throw ExitCode.differs }
    }
}

struct MirrorImportACLs: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "import-acls",
        abstract: "Add the source's Kafka ACLs to the target.",
        discussion: "It removes no ACL, and can be repeated. Exits with 2 if an ACL is skipped."
    )

    @OptionGroup var options: MirrorOptions
    @OptionGroup var acls: ACLImportOptions
    @OptionGroup var confirmation: Confirmation
    @OptionGroup var output: OutputOptions

    func validate() throws {
        let selections = [options.topics, options.groups, options.excludeGroups, options.keyspaces]
        guard selections.allSatisfy(\.isEmpty) else {
            throw ValidationError("All ACLs are imported: select no topics, groups or keyspaces.")
        }
    }

    func run() async throws {
        let (_, source, target) = try await options.resolve(sourceTimeout: 30, needsKafka: true)
        let (from, to) = try await (source.reachableKafka(), target.reachableKafka())
        var plan = try await source.explaining { try await ACLImport(from: from, acls.resolved) }
        try await target.explaining { try await plan.compare(with: to) }
        var losses = plan.lossPlan
        losses.accept(confirmation.acceptedRisks)
        let isForced = losses.risks.contains(where: \.isAccepted)
        // A refusal prints the rules and exits with 2, like any other skipped rule.
        if confirmation.dryRun || losses.objections == nil, try confirmation.approve(losses) {
            try await target.explaining { try await plan.run(on: to, isForced: isForced) }
        }
        let values = plan.rules.map { rule -> OutputValue in
            [
                "acl": .text("\(rule)"), "state": .text(rule.state.rawValue),
                "reason": .optional(rule.reason),
            ]
        }
        let rows = plan.rules.map { [$0.state.rawValue, "\($0)", $0.reason ?? ""] }
        output.show(
            ["dry_run": .flag(confirmation.dryRun), "acls": .list(values)],
            table: rows.isEmpty
                ? [["the source has no ACLs"]] : [["STATE", "ACL", "REASON"]] + rows
        )
        if plan.lacksDenial, !isForced {
            Output.warn(
                "no allow rule is imported while a deny rule is skipped: correct it, or add --accept \(LossPlan.accessRisk)"
            )
        }
        if plan.rules.contains(where: { $0.state == .skipped }) { throw ExitCode.differs }
    }
}

extension MirrorSide {
    /// The Kafka port, once it has accepted a connection and the login.
    fileprivate func reachableKafka() async throws -> ClusterAddress.Port {
        try require(.kafka, for: "for a move from Kafka")
        guard let port = try address().kafka else { preconditionFailure("the port is required") }
        try await explaining { try await port.withKafka { _ in } }
        return port
    }

    fileprivate func explaining<Value>(_ body: () async throws -> Value) async throws -> Value {
        do {
            return try await body()
        } catch {
            throw try await explain(error)
        }
    }
}
