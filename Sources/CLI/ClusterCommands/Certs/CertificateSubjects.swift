import MartletCLISupport
import MartletController
import MartletHost
import MartletModel
import MartletNode
import MartletNodeSettings
import MartletOperations
import MartletPKI
import MartletSystemEnvironment
import NIOSSL

/// The validated nodes and clients of `martlet certs issue`.
struct CertificateSubjects {
    struct Node {
        let name: String
        let hosts: [String]
        let memberID: NodeID?

        /// The URI that binds the peer certificate to a member.
        ///
        /// Unless an ID is given, a renewal keeps that of the certificate at `path`, and a new node is a founder.
        func uri(renewing path: String) throws(CommandFailure) -> String {
            if let memberID { return PeerTLS.uri(of: memberID) }
            var former: NIOSSLCertificate?
            do throws(CLIError) {
                if try TextFile.isReachable(path) {
                    former = try PEMFile.certificates(at: path, option: "the former certificate")
                        .first
                }
            } catch {
                throw CommandFailure(
                    failure: error.failure,
                    cause: error.cause,
                    fix:
                        "a renewal keeps its member ID: give --member-id, or delete a founder's file"
                )
            }
            let founder = NodeConfiguration.Member(name: name, peer: nil).id
            let id = former.flatMap { PeerTLS.members(of: $0).first } ?? founder
            return PeerTLS.uri(of: id)
        }
    }

    /// A name becomes a file name, whose limit is 255 bytes with its extensions.
    private static let nameBytesMax = 200

    private(set) var nodes: [Node] = []
    let clients: [String]

    init(nodes: [String], clients: [String], memberID: String?) throws(CLIError) {
        self.clients = clients
        guard !nodes.isEmpty || !clients.isEmpty else {
            throw CLIError(
                failure: "nothing to issue",
                cause: "neither --node nor --client is given",
                fix: "martlet certs issue --node n1=10.0.0.1 --client admin"
            )
        }
        let id = try Self.memberID(memberID, nodeCount: nodes.count)
        for text in nodes { self.nodes.append(try Self.node(text, id: id)) }
        for user in clients { try Self.check(user: user) }
        try Self.requireUnique(self.nodes.map(\.name), option: "--node")
        try Self.requireUnique(clients, option: "--client")
    }

    /// Rejects `NAME:PASSWORD` as a new cluster would, unless a certificate of that name is renewed.
    static func checkHasNoPassword(_ user: String, in directory: String) throws(CLIError) {
        let tenant = String(user.prefix { $0 != "/" && $0 != ":" })
        guard MetadataImage().passwordProblem(inUser: user, ofTenant: tenant) != nil else { return }
        let rejection = CLIError(
            failure: "invalid --client '\(Redaction.user(user))'",
            cause: "a colon may only follow a well-known prefix, as in system:kube-apiserver",
            fix: "name the user without a password"
        )
        do {
            if try TextFile.isReachable("\(directory)/clients/\(user).pem") { return }
        } catch {
            // That error would show the password as part of the path.
            throw rejection
        }
        throw rejection
    }

    private static func memberID(_ text: String?, nodeCount: Int) throws(CLIError) -> NodeID? {
        guard let text else { return nil }
        guard nodeCount == 1, let number = UInt64(text, radix: 16), number != 0 else {
            throw CLIError(
                failure: "invalid --member-id '\(text)'",
                cause: "it takes a hexadecimal ID, and applies to exactly one --node",
                fix: "use the ID from 'martlet cluster add' or 'martlet cluster status'"
            )
        }
        return NodeID(number)
    }

    private static func node(_ text: String, id: NodeID?) throws(CLIError) -> Node {
        func invalid(_ cause: String) -> CLIError {
            CLIError(
                failure: "invalid --node '\(text)'",
                cause: cause,
                fix: "--node n1=10.0.0.1,n1.example.org --node n2=10.0.0.2"
            )
        }
        let parts = text.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
        let items = parts.dropFirst().flatMap { $0.split { $0 == "," || $0.isWhitespace } }
        guard !items.isEmpty, isFileName(parts[0]) else { throw invalid("expected NAME=HOST,...") }
        var hosts: [String] = []
        for item in items {
            // As in --cluster, a host may have a port, and an IPv6 address brackets.
            let bare = String(item.filter { $0 != "[" && $0 != "]" })
            let withPort = item.hasPrefix(":") ? nil : Address(String(item))
            guard
                let host = [bare, withPort?.host ?? ""].first(
                    where: CertificateAuthority.isValidHost
                )
            else {
                throw invalid("'\(item)' is not a host name or an IP address that clients can dial")
            }
            if !hosts.contains(host) { hosts.append(host) }
        }
        return Node(name: String(parts[0]), hosts: hosts, memberID: id)
    }

    private static func check(user: String) throws(CLIError) {
        let parts = user.split(separator: "/", omittingEmptySubsequences: false)
        if parts.count == 2,
            !TenantName.isValid(String(parts[0])) || parts[0] == TenantName.ofDefault
        {
            throw CLIError(
                failure: "invalid tenant in --client '\(user)'",
                cause: "a tenant's name has \(TenantName.rule); users of default have no prefix",
                fix: "--client acme/alice, or --client alice"
            )
        }
        guard parts.count > 2 || !parts.allSatisfy(isFileName) else { return }
        throw CLIError(
            failure: "invalid --client '\(user)'",
            cause: "expected USER or TENANT/USER, each of 1 to \(nameBytesMax) printable bytes, "
                + "without a leading dot or surrounding spaces",
            fix: "--client acme/alice"
        )
    }

    private static func isFileName(_ name: Substring) -> Bool {
        (1...nameBytesMax).contains(name.utf8.count) && name.utf8.first != UInt8(ascii: ".")
            && !name.utf8.contains(UInt8(ascii: "/")) && TerminalText.escape(String(name)) == name
            && name.first?.isWhitespace == false && name.last?.isWhitespace == false
    }

    private static func requireUnique(_ names: [String], option: String) throws(CLIError) {
        var seen: Set<String> = []
        guard let repeated = names.first(where: { !seen.insert($0).inserted }) else { return }
        throw CLIError(
            failure: "\(option) \(repeated) is given twice",
            cause: "both would be written to the same files",
            fix: "give each name once; separate a node's hosts with commas"
        )
    }
}
