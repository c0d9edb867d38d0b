import MartletPKI
import MartletResources

/// Creates a cluster's admin password, and the CAs with which its nodes issue their certificates.
///
/// A Secret that someone else created under one of these names is used as it is.
struct ClusterSecrets {
    private static let authorityDays = 3_650

    private let names: ClusterNames
    private let environment: Environment

    init(_ names: ClusterNames, _ environment: Environment) {
        self.names = names
        self.environment = environment
    }

    private var client: KubernetesClient { environment.client }

    func ensure(_ snapshot: ClusterSnapshot) async throws {
        let admin = try await read(names.admin, keys: ["username", "password"])
        for secret in snapshot.certificates.values where !names.isManaged(secret.metadata) {
            try check(secret, keys: ["tls.crt", "tls.key", "ca.crt"])
        }
        if admin == nil {
            guard snapshot.claims.isEmpty else {
                throw Outcome(
                    .secretUnusable,
                    "the cluster has volumes, so a new password would not work: restore the Secret "
                        + "\(names.admin.name), with the username and password of a cluster admin"
                )
            }
            let login = ["username": "admin", "password": UserResource.generatePassword()]
            try await client.create(.secret(names.admin, labels: names.labels, login))
        }
        let used = snapshot.observation.authorities
        guard !used.isEmpty else { return }
        let isTrusted = snapshot.set != nil || used.contains { snapshot.certificates[$0] != nil }
        let files = try await authorities(mayCreate: !isTrusted)
        for authority in used {
            // Clients get the CA without its key. A certificate that is there may still be in use by a Pod.
            let old = snapshot.certificates[authority]
            var data = old?.data?.mapValues { String(decoding: $0, as: UTF8.self) } ?? [:]
            data["ca.crt"] = files["\(authority)-ca.pem"]
            guard data["ca.crt"] != old?["ca.crt"] else { continue }
            try await client.apply(.secret(names.tls(authority), labels: names.labels, data))
        }
    }

    private func read(_ key: ObjectKey, keys: [String]) async throws -> Secret? {
        guard let secret = try await client.get(Secret.self, key) else { return nil }
        try check(secret, keys: keys)
        return secret
    }

    private func check(_ secret: Secret, keys: [String]) throws(Outcome) {
        let name = secret.key.name
        guard
            secret.metadata.labels?[Marks.managedBy] != Marks.manager
                || names.isManaged(secret.metadata)
        else { throw Outcome(.nameConflict, "the Secret \(name) belongs to another resource") }
        if let missing = keys.first(where: { secret[$0]?.isEmpty != false }) {
            throw Outcome(.secretUnusable, "the Secret \(name) lacks the key \(missing)")
        }
    }

    /// Returns the certificates and keys by their file names in `martlet certs`.
    private func authorities(mayCreate: Bool) async throws -> [String: String] {
        let keys = Authority.allCases.flatMap { ["\($0)-ca.pem", "\($0)-ca.key"] }
        if let secret = try await read(names.authorities, keys: keys) {
            return Dictionary(uniqueKeysWithValues: keys.map { ($0, secret[$0] ?? "") })
        }
        guard mayCreate else {
            throw Outcome(
                .secretUnusable,
                "nodes and clients would not trust a new CA: restore the Secret \(names.authorities.name)"
            )
        }
        var files: [String: String] = [:]
        for kind in Authority.allCases {
            let created = try CertificateAuthority.create(
                name: "Martlet \(kind) CA",
                days: Self.authorityDays
            )
            (files["\(kind)-ca.pem"], files["\(kind)-ca.key"]) = (created.certificate, created.key)
        }
        try await client.create(.secret(names.authorities, labels: names.labels, files))
        return files
    }
}
