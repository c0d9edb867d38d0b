import MartletClientCore
import NIOSSL

/// A request that the ACLs did not allow; the program adds what the command needs.
package struct Denial: Sendable {
    /// The login without its tenant; nil for a token, whose claims the nodes interpret.
    package let user: String?

    /// ` --tenant NAME`, or empty in the default tenant.
    package let tenantOption: String

    /// The keyspace that the connection selected.
    package let keyspace: String?

    package init(login: String?, keyspace: String? = nil) {
        let parts: [String] = login?.split(separator: "/", maxSplits: 1).map(String.init) ?? []
        user = parts.last
        tenantOption = parts.count == 2 ? Hints.option("--tenant", parts[0]) : ""
        self.keyspace = keyspace
    }

    /// The command that lists the ACLs that apply to the user.
    package var listCommand: String { "martlet acl list" + tenantOption }
}

extension Connection {
    /// The failure of a request that the ACLs did not allow.
    func denied(_ message: String, cause: String, keyspace: String? = nil) -> CommandFailure {
        let denial = Denial(login: access.token == nil ? loginName : nil, keyspace: keyspace)
        var failure = CommandFailure(
            .denied,
            failure: message,
            cause: cause,
            fix: "use another --user, or ask an admin to check: \(denial.listCommand)"
        )
        failure.denial = denial
        return failure
    }

    private var loginName: String? {
        if let user = access.user { return user.name }
        guard case .certificate(let own)? = tls?.certificateChain.first else { return nil }
        return own.subjectName.first { $0.type == .commonName }?.value
    }
}
