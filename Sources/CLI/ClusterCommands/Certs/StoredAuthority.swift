import ArgumentParser
import FoundationEssentials
import MartletCLISupport
import MartletHost
import MartletNode
import MartletPKI
import NIOSSL

/// The two CAs of a cluster, which are separate so that no client's key can act as a node.
enum AuthorityRole: String, CaseIterable {
    case peer

    /// Signs the certificates of clients and of the ports that they connect to.
    case client

    var stem: String { "\(rawValue)-ca" }
    var title: String { "Martlet \(rawValue) CA" }
}

/// A CA in the directory of `martlet certs`.
struct StoredAuthority {
    let role: AuthorityRole
    let authority: CertificateAuthority

    /// Every certificate in the CA's file, in PEM; during a rotation there are several.
    let bundle: String

    init(_ role: AuthorityRole, in directory: String) throws(CommandFailure) {
        self.role = role
        let (path, keyPath) = ("\(directory)/\(role.stem).pem", "\(directory)/\(role.stem).key")
        let isReachable: Bool
        do {
            isReachable = try TextFile.isReachable(path)
        } catch {
            throw CommandFailure(error)
        }
        guard isReachable else {
            throw CommandFailure(
                failure: "there is no \(role.rawValue) CA in \(directory)",
                cause: "\(path) does not exist or cannot be reached",
                fix: "correct --dir, or create the CAs: martlet certs init --dir \(directory)"
            )
        }
        do {
            let encoded = try PEMFile.certificates(at: path, option: "the CA certificate")
                .map { try $0.toDERBytes() }
            let key = try PEMFile.privateKeyText(at: keyPath, option: "the CA key")
            authority = try CertificateAuthority(certificates: encoded, key: key)
            bundle = encoded.map(CertificateAuthority.pem(ofCertificate:)).joined()
        } catch let error as CLIError {
            throw CommandFailure(error)
        } catch {
            let cause =
                switch error as? CertificateAuthority.Problem {
                case .otherKey: "\(keyPath) is not its key"
                case .notAnAuthority: "it is not a CA certificate"
                case .expired(let time): "it expired at \(time.formatted(.iso8601))"
                case nil: "the certificate or its key has an unsupported form"
                }
            throw CommandFailure(
                failure: "cannot issue certificates with \(path)",
                cause: cause,
                fix: "restore the CA's files, or create new CAs: martlet certs init --dir DIR"
            )
        }
    }
}
