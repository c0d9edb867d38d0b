import MartletClientCore
import MartletMirroring
package import MartletModel
import NIOSSL

/// A request that the ACLs did not allow; the program adds what the command needs.
package struct Denial: Sendable {
    /// The login without its tenant; nil for a token, whose claims the nodes interpret.
    package let user: String?

    /// ` --tenant NAME`, or empty in the default tenant.
    package let tenantOption: String

    /// The keyspace that the connection selected.
    package let keyspace: String?

    /// The keyspace behind a cache key, if its ACLs denied the request rather than the cache's.
    package var backingKeyspace: String?

    /// What the command found out that it needs, if its command line does not tell.
    package var needs: [Need] = []

    package init(login: String?, keyspace: String? = nil) {
        let parts: [String] = login?.split(separator: "/", maxSplits: 1).map(String.init) ?? []
        user = parts.last
        tenantOption = parts.count == 2 ? Hints.option("--tenant", parts[0]) : ""
        self.keyspace = keyspace
    }

    /// The command that lists the ACLs that apply to the user.
    package var listCommand: String { "martlet acl list" + tenantOption }
}

extension Denial {
    /// One `martlet acl add`.
    package struct Need: Sendable {
        /// Separated by commas.
        package let operations: String

        /// Each with its option; the cluster has no name.
        package let resources: [(option: String, name: String?)]

        /// Whether the names are prefixes; a keyspace's is then `KEYSPACE:PREFIX`.
        package private(set) var isPrefix = false

        package init(
            _ operations: String,
            on resources: [(option: String, name: String?)],
            isPrefix: Bool = false
        ) {
            (self.operations, self.resources) = (operations, resources)
            self.isPrefix = isPrefix
        }

        /// The narrowest rule for ranges of keys, whose ends are as in etcd's requests.
        ///
        /// It has no resources if only a wider rule could be written.
        package init(
            _ operations: String,
            onKeys ranges: [(key: ByteSlice, end: ByteSlice)],
            in keyspace: String?
        ) {
            let keyspace = keyspace ?? "default"
            let prefixes = Set(ranges.map { Self.prefix(covering: $0.key.array, $0.end.array) })
            self.operations = operations
            isPrefix = !prefixes.contains("")
            let names =
                isPrefix
                ? prefixes.compactMap(\.self).sorted().map { "\(keyspace):\($0)" } : [keyspace]
            resources = prefixes.contains(nil) ? [] : names.map { ("keyspace", $0) }
        }

        /// Nil if it has a character that cannot be printed in a command, or that an ACL's prefix rejects.
        private static func prefix(covering key: [UInt8], _ end: [UInt8]) -> String? {
            var count = end.isEmpty ? key.count : zip(key, end).prefix { $0 == $1 }.count
            if end.count == count + 1, key.count > count, Int(key[count]) + 1 == Int(end[count]) {
                count += 1
            }
            let text = String(validating: key.prefix(count), as: UTF8.self)
            let isUsable = text?.unicodeScalars.allSatisfy {
                $0 != "*" && ![.control, .format].contains($0.properties.generalCategory)
            }
            return isUsable == true ? text : nil
        }
    }
}

extension CommandFailure {
    /// Adds what the command needs, if this is a denial.
    package func needing(_ needs: [Denial.Need]) -> CommandFailure {
        var failure = self
        failure.denial?.needs = needs
        return failure
    }
}

extension Connection {
    /// The failure of a request that the ACLs did not allow.
    package func denied(_ message: String, cause: String, keyspace: String? = nil) -> CommandFailure
    {
        let denial = Denial(login: access.token == nil ? loginName : nil, keyspace: keyspace)
        var failure = CommandFailure(
            .denied,
            failure: message,
            cause: cause,
            fix: "use another --user, or ask an admin to check: \(denial.listCommand)"
        )
        failure.denial = denial
        failure.denial?.backingKeyspace = RedisErrorCode.deniedKeyspace(in: message)
        return failure
    }

    private var loginName: String? {
        if let user = access.user { return user.name }
        guard case .certificate(let own)? = tls?.certificateChain.first else { return nil }
        return own.subjectName.first { $0.type == .commonName }?.value
    }
}
