import ArgumentParser
import MartletAdminClient
import MartletCLISupport
import MartletHost
import MartletResources

/// The options that `apply` and `diff` share.
struct ManifestOptions: ParsableArguments {
    @Option(
        name: [.customShort("f"), .customLong("file")],
        help: ArgumentHelp(
            "A YAML file, a directory of them, or - for standard input. Repeatable.",
            valueName: "file"
        ),
        completion: .file()
    )
    var files: [String]

    @Flag(
        help:
            "Delete the keyspaces, topics, cache prefixes, users and ACLs that a list in the file lacks."
    )
    var prune = false

    func request() throws(CLIError) -> ApplyRequest {
        ApplyRequest(try ManifestSources.read(files, prune: prune), prune: prune)
    }
}

struct Apply: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "apply",
        abstract:
            "Make tenants, keyspaces, topics, cache prefixes, users, ACLs and quotas match YAML files.",
        discussion: """
            Without --prune this command deletes no resource. Losing records or durable keys, \
            or a deny rule, quota or region rule that the file omits, needs --accept.

            'martlet export' prints the current state. A file:
              topics:
                - name: orders
                  partitions: 6
                  settings: {retention.ms: 604800000}
              acls:
                - {allow: billing, operations: [read], topic: orders}
            """
    )

    @OptionGroup var manifest: ManifestOptions
    @OptionGroup var confirmation: Confirmation
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection") var http: HTTPOptions

    func run() async throws {
        var request = try manifest.request()
        try await http.withClient { client in
            request.dryRun = true
            let preview = try await client.apply(request)
            let plan = preview.plan
            let report = ChangeReport(preview.changes, isApplied: false)
            if confirmation.isInteractive, !confirmation.dryRun, !plan.isEmpty {
                for line in report.lines { Output.note(line) }
            }
            guard try confirmation.approve(plan) else { return report.show(output) }
            request.dryRun = false
            // Nothing that the user has not seen or accepted may be deleted.
            if confirmation.isInteractive || !plan.risks.isEmpty { request.confirm(preview) }
            let result = try await client.apply(request)
            ChangeReport(result.changes, isApplied: true).show(output)
        }
    }
}

struct Diff: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "diff",
        abstract: "Show what 'martlet apply' would change.",
        discussion: "Exits with 2 if the cluster differs from the file."
    )

    @OptionGroup var manifest: ManifestOptions
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection") var http: HTTPOptions

    func run() async throws {
        var request = try manifest.request()
        request.dryRun = true
        try await http.withClient { client in
            let plan = try await client.apply(request)
            ChangeReport(plan.changes, isApplied: false).show(output)
            if !plan.changes.isEmpty { throw ExitCode.differs }
        }
    }
}
