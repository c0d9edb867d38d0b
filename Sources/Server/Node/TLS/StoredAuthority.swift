internal import FoundationEssentials
public import MartletNodeSettings
public import MartletPKI
internal import NIOSSL

/// A CA in the directory of `martlet certs` or `--ca-dir`.
public struct StoredAuthority: Sendable {
    public let role: AuthorityRole
    public let authority: CertificateAuthority

    /// Every certificate in the CA's file, in PEM; during a rotation there are several.
    public let bundle: String

    /// The private key, in PEM.
    public let key: String

    public init(_ role: AuthorityRole, in directory: String) throws(CLIError) {
        self.role = role
        let (path, keyPath) = (role.certificate(in: directory), role.key(in: directory))
        guard try TextFile.isReachable(path) else {
            throw CLIError(
                failure: "there is no \(role.rawValue) CA in \(directory)",
                cause: "\(path) does not exist or cannot be reached",
                fix:
                    "correct the directory, or create the CAs: martlet certs init --dir \(directory)"
            )
        }
        let certificates = try PEMFile.certificates(at: path, option: "the CA certificate")
        key = try PEMFile.privateKeyText(at: keyPath, option: "the CA key")
        do {
            let encoded = try certificates.map { try $0.toDERBytes() }
            authority = try CertificateAuthority(certificates: encoded, key: key)
            bundle = encoded.map(CertificateAuthority.pem(ofCertificate:)).joined()
        } catch {
            let cause =
                switch error as? CertificateAuthority.Problem {
                case .otherKey: "\(keyPath) is not its key"
                case .notAnAuthority: "it is not a CA certificate"
                case .expired(let time):
                    "it expired at \(time.formatted(.iso8601)), unless this machine's clock is wrong"
                case nil: "the certificate or its key has an unsupported form"
                }
            throw CLIError(
                failure: "cannot issue certificates with \(path)",
                cause: cause,
                fix: "restore the CA's files, or create new CAs: martlet certs init --dir DIR"
            )
        }
    }
}
