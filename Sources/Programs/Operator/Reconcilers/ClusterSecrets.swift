import FoundationEssentials
import MartletPKI
import NIOSSL

/// Creates a cluster's admin password, CAs and certificates, and renews the certificates.
///
/// A Secret that someone else created under one of these names is used as it is.
struct ClusterSecrets {
    private static let authorityDays = 3_650
    private static let certificateDays = 365

    private let names: ClusterNames
    private let environment: Environment

    init(_ names: ClusterNames, _ environment: Environment) {
        self.names = names
        self.environment = environment
    }

    private var client: KubernetesClient { environment.client }

    func ensure(hasData: Bool) async throws {
        let admin = try await read(names.admin, keys: ["username", "password"])
        let keys = ["tls.crt", "tls.key", "ca.crt"]
        let server = try await read(names.serverTLS, keys: keys)
        let peer = try await read(names.peerTLS, keys: keys)
        if admin == nil {
            guard !hasData else {
                throw Outcome(
                    .secretUnusable,
                    "the cluster has volumes, so a new password would not work: restore the Secret "
                        + "\(names.admin.name), with the username and password of a cluster admin"
                )
            }
            let login = ["username": "admin", "password": UserCredentials.generatePassword()]
            try await client.create(.secret(names.admin, labels: names.labels, login))
        }
        guard isDue(server) || isDue(peer) else { return }
        let isTrusted = [server, peer].contains { $0.map { names.isManaged($0.metadata) } == true }
        let authorities = try await authorities(mayCreate: !isTrusted)
        if isDue(server) {
            try await issue(
                names.serverTLS,
                .server(hosts: names.serverHosts),
                "client",
                authorities
            )
        }
        if isDue(peer) {
            let uri = "urn:martlet:cluster:\(names.key.namespace):\(names.key.name)"
            let purpose = CertificateAuthority.Purpose.peer(
                hosts: ["*.\(names.podDomain)"],
                uri: uri
            )
            try await issue(names.peerTLS, purpose, "peer", authorities)
        }
    }

    private func read(_ key: ObjectKey, keys: [String]) async throws -> Secret? {
        guard let secret = try await client.get(Secret.self, key) else { return nil }
        guard
            secret.metadata.labels?[Marks.managedBy] != Marks.manager
                || names.isManaged(secret.metadata)
        else { throw Outcome(.nameConflict, "the Secret \(key.name) belongs to another resource") }
        if let missing = keys.first(where: { secret[$0]?.isEmpty != false }) {
            throw Outcome(.secretUnusable, "the Secret \(key.name) lacks the key \(missing)")
        }
        return secret
    }

    private func isDue(_ secret: Secret?) -> Bool {
        guard let secret else { return true }
        let time = secret.metadata.annotations?[Marks.renewAfter].flatMap {
            try? Date($0, strategy: .iso8601)
        }
        return names.isManaged(secret.metadata) && environment.now >= time ?? .distantPast
    }

    /// Returns the certificates and keys by their file names in `martlet certs`.
    private func authorities(mayCreate: Bool) async throws -> [String: String] {
        let kinds = ["client", "peer"]
        let keys = kinds.flatMap { ["\($0)-ca.pem", "\($0)-ca.key"] }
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
        for kind in kinds {
            let created = try CertificateAuthority.create(
                name: "Martlet \(kind) CA",
                days: Self.authorityDays
            )
            (files["\(kind)-ca.pem"], files["\(kind)-ca.key"]) = (created.certificate, created.key)
        }
        try await client.create(.secret(names.authorities, labels: names.labels, files))
        return files
    }

    /// Nodes reload a renewed certificate without a restart.
    private func issue(
        _ key: ObjectKey,
        _ purpose: CertificateAuthority.Purpose,
        _ kind: String,
        _ files: [String: String]
    ) async throws {
        let pem = files["\(kind)-ca.pem"] ?? ""
        guard let chain = try? NIOSSLCertificate.fromPEMBytes(Array(pem.utf8)),
            let authority = try? CertificateAuthority(
                certificates: chain.map { try $0.toDERBytes() },
                key: files["\(kind)-ca.key"] ?? ""
            )
        else {
            throw Outcome(
                .secretUnusable,
                "\(kind)-ca.pem in the Secret \(names.authorities.name) has expired, or is not the CA of its key"
            )
        }
        let issued = try authority.issue(
            commonName: names.key.name,
            for: purpose,
            days: Self.certificateDays
        )
        let data = ["tls.crt": issued.certificate, "tls.key": issued.key, "ca.crt": pem]
        var secret = ObjectManifest.secret(key, labels: names.labels, data)
        let renewal = environment.now + issued.expiry.timeIntervalSince(environment.now) * 2 / 3
        secret.annotations = [Marks.renewAfter: renewal.ISO8601Format()]
        try await client.apply(secret)
    }
}
