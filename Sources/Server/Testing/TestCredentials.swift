internal import FoundationEssentials
internal import MartletClient
internal import MartletHost
internal import MartletPKI
internal import NIOSSL

/// What a client needs to connect to a secured ``TestCluster``.
public struct TestCredentials: Sendable, CustomStringConvertible, CustomReflectable {
    /// The path of the PEM certificate of the CA that signed the nodes' certificates.
    public let caFile: String

    /// The name of the cluster's administrator.
    public let user = "root"

    /// The administrator's password, which is random for each cluster.
    public let password = UUID().uuidString

    /// The flags that give a node its certificate, which all nodes share.
    let nodeSettings: [String: String]

    /// Writes a new CA and a node certificate to `directory`.
    init(in directory: String, host: String) throws {
        func write(_ text: String, to name: String) throws -> String {
            let path = "\(directory)/\(name)"
            try FileSystem.create(path, contents: Array(text.utf8), permissions: 0o600)
            return path
        }
        let days = 30
        let root = try CertificateAuthority.create(name: "Martlet test CA", days: days)
        let node = try CertificateAuthority(root).issue(
            commonName: "node",
            for: .peer(hosts: [host, "localhost"], uri: "urn:martlet:test"),
            days: days
        )
        caFile = try write(root.certificate, to: "ca.pem")
        let certificate = try write(node.certificate, to: "node.pem")
        let key = try write(node.key, to: "node-key.pem")
        nodeSettings = [
            "cert-file": certificate, "key-file": key, "kafka-auth": "password",
            "peer-cert-file": certificate, "peer-key-file": key, "peer-ca-file": caFile,
        ]
    }

    /// A description without the password.
    public var description: String { "user \(user), CA \(caFile)" }

    /// A mirror without the password.
    public var customMirror: Mirror { Mirror(self, children: ["user": user, "caFile": caFile]) }
}

extension CertificateAuthority {
    fileprivate init(_ root: IssuedCertificate) throws {
        let certificate = try NIOSSLCertificate(bytes: Array(root.certificate.utf8), format: .pem)
        try self.init(certificates: [certificate.toDERBytes()], key: root.key)
    }
}

extension ClientConfiguration {
    init(endpoints: [String], _ credentials: TestCredentials?) {
        self.init(
            endpoints: endpoints,
            tls: credentials.map { .files(ca: $0.caFile) },
            credentials: credentials.map { .password(user: $0.user, password: $0.password) }
        )
    }
}
