import ArgumentParser
import FoundationEssentials
import MartletCLISupport
import MartletHost
import MartletNode
import MartletNodeSettings
import MartletPKI
import MartletResources

struct Certs: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "certs",
        abstract: "Create certificate authorities, and issue certificates for nodes and clients.",
        discussion: """
            These commands only write files. For three nodes, an administrator and a tenant's user:
              martlet certs init
              martlet certs issue --node n1=10.0.0.1 --node n2=10.0.0.2 --node n3=10.0.0.3
              martlet certs issue --client admin --client acme/alice
            """,
        subcommands: [Initialize.self, Issue.self]
    )

    struct Initialize: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "init",
            abstract:
                "Create one CA for peers and one for clients. An existing CA is never replaced."
        )

        @OptionGroup var location: Location

        @Option(
            help: ArgumentHelp(
                "How many days the CAs are valid. (default: 3650)",
                valueName: "days"
            ),
            transform: UnitArgument.days
        )
        var days = 3_650

        @OptionGroup var output: OutputOptions

        func run() throws {
            try Certs.check(days: days)
            var files = CertificateFiles(directory: location.directory)
            var rows: [Row] = []
            for role in AuthorityRole.allCases {
                let issued = try CertificateAuthority.create(name: role.title, days: days)
                rows.append(Row("ca", role.rawValue, issued, at: files.add(issued, as: role.stem)))
            }
            try files.write(
                replacing: false,
                fix: "issue certificates with the existing CAs, or use another --dir"
            )
            Row.show(rows, with: output)
            Output.note("keep the CA keys secret: whoever has them can act as anyone")
        }
    }

    struct Issue: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "issue",
            abstract: "Issue certificates for nodes and clients.",
            discussion: """
                A node gets the directory nodes/NAME, with a peer certificate, a server certificate and \
                both CA certificates. A client gets clients/NAME.pem and clients/NAME.key.
                """
        )

        @Option(
            name: .customLong("node"),
            help: ArgumentHelp(
                "A node's name, and every host name and IP address that it is reached at. Repeatable.",
                valueName: "name=host,..."
            )
        )
        var nodes: [String] = []

        @Option(
            name: .customLong("client"),
            help: ArgumentHelp("A user, as USER or TENANT/USER. Repeatable.", valueName: "user")
        )
        var clients: [String] = []

        @Option(
            name: .customLong("member-id"),
            help: ArgumentHelp(
                "For a node that joins, the ID that 'cluster add' printed. A founder's follows from its name.",
                valueName: "id"
            )
        )
        var memberID: String?

        @OptionGroup var location: Location

        @Option(
            help: ArgumentHelp(
                "How many days the certificates are valid. (default: 365)",
                valueName: "days"
            ),
            transform: UnitArgument.days
        )
        var days = 365

        @Flag(help: "Replace existing certificates and keys, to renew them.")
        var force = false

        @OptionGroup var confirmation: Confirmation
        @OptionGroup var output: OutputOptions

        func run() throws {
            try Certs.check(days: days)
            for user in clients {
                try CertificateSubjects.checkHasNoPassword(user, in: location.directory)
            }
            let subjects = try CertificateSubjects(
                nodes: nodes,
                clients: clients,
                memberID: memberID
            )
            var files = CertificateFiles(directory: location.directory)
            let clientCA = try location.authority(.client)
            var rows: [Row] = []
            if !subjects.nodes.isEmpty {
                let peerCA = try location.authority(.peer)
                for node in subjects.nodes {
                    rows += try issue(node, peerCA: peerCA, clientCA: clientCA, into: &files)
                }
            }
            for user in subjects.clients {
                let issued = try clientCA.authority.issue(
                    commonName: user,
                    for: .client,
                    days: days
                )
                rows.append(
                    Row("client", user, issued, at: files.add(issued, as: "clients/\(user)"))
                )
            }
            let fix = "to renew the certificate, add --force"
            if !force { try files.requireNew(fix: fix) }
            let replaced = try files.existingPaths()
            let plan = LossPlan(
                "replace \(Count.of(replaced.count, "file"))",
                effects: replaced.isEmpty ? [] : ["this replaces \(LossPlan.excerpt(of: replaced))"]
            )
            if try confirmation.approve(plan) {
                try files.write(replacing: !replaced.isEmpty, fix: fix)
            } else {
                Output.note("dry run: nothing was written")
            }
            Row.show(rows, with: output)
        }

        private func issue(
            _ node: CertificateSubjects.Node,
            peerCA: StoredAuthority,
            clientCA: StoredAuthority,
            into files: inout CertificateFiles
        ) throws -> [Row] {
            let folder = "nodes/\(node.name)"
            let uri = try node.uri(renewing: "\(location.directory)/\(folder)/peer.pem")
            let uses: [(String, StoredAuthority, CertificateAuthority.Purpose)] = [
                ("peer", peerCA, .peer(hosts: node.hosts, uri: uri)),
                ("server", clientCA, .server(hosts: node.hosts)),
            ]
            return try uses.map { kind, stored, purpose in
                let issued = try stored.authority.issue(
                    commonName: node.name,
                    for: purpose,
                    days: days
                )
                files.add(bundle: stored.bundle, as: "\(folder)/\(stored.role.stem).pem")
                return Row(kind, node.name, issued, at: files.add(issued, as: "\(folder)/\(kind)"))
            }
        }
    }

    /// The `--dir` option.
    struct Location: ParsableArguments {
        @Option(
            name: .customLong("dir"),
            help: "The directory of the CAs and certificates.",
            completion: .directory
        )
        var directory = "certs"

        func validate() throws {
            if directory.isEmpty { throw ValidationError("--dir is empty.") }
        }

        func authority(_ role: AuthorityRole) throws(CommandFailure) -> StoredAuthority {
            do {
                return try StoredAuthority(role, in: directory)
            } catch {
                throw CommandFailure(error)
            }
        }
    }

    private static let daysAllowed = 1...36_500

    private static func check(days: Int) throws(CLIError) {
        guard !daysAllowed.contains(days) else { return }
        throw CLIError(
            failure: "invalid --days \(days)",
            cause: "expected \(daysAllowed.lowerBound) to \(daysAllowed.upperBound)",
            fix: "--days 365"
        )
    }

    /// One certificate in the output.
    private struct Row {
        let kind: String
        let name: String
        let paths: CertificateFiles.Paths
        let expiry: String

        init(
            _ kind: String,
            _ name: String,
            _ issued: IssuedCertificate,
            at paths: CertificateFiles.Paths
        ) {
            self.kind = kind
            self.name = name
            self.paths = paths
            expiry = issued.expiry.formatted(.iso8601)
        }

        static func show(_ rows: [Row], with output: OutputOptions) {
            let header = ["KIND", "NAME", "CERTIFICATE", "KEY", "EXPIRES"]
            let cells = rows.map {
                [$0.kind, $0.name, $0.paths.certificate, $0.paths.key, $0.expiry]
            }
            output.show(.list(rows.map(\.value)), table: [header] + cells)
        }

        private var value: OutputValue {
            [
                "kind": .text(kind), "name": .text(name), "certificate": .text(paths.certificate),
                "key": .text(paths.key), "expires": .text(expiry),
            ]
        }
    }
}
