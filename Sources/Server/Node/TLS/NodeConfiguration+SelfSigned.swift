internal import FoundationEssentials
internal import Glibc
internal import MartletNodeRuntime
internal import MartletNodeSettings
internal import MartletPKI
internal import MartletSystemEnvironment
internal import NIOSSL

extension NodeConfiguration {
    /// Creates the certificates of `--auto-tls` and `--peer-auto-tls`, unless they exist and have not expired.
    func createSelfSignedFiles(log: Log) throws(CLIError) {
        if let files = listeners.compactMap({ $0.tls?.selfSigned }).first {
            let own = listeners.filter { $0.tls?.selfSigned != nil }
            try create(files, for: clientAddresses(of: own), log: log)
        }
        if let files = peerTLS?.selfSigned {
            try create(files, for: ownPeerAddresses, log: log)
        }
    }

    private func create(
        _ files: SelfSignedFiles,
        for addresses: [Address],
        log: Log
    ) throws(CLIError) {
        if try TextFile.isReachable(files.certificate), try TextFile.isReachable(files.key) {
            let chain = try PEMFile.certificates(
                at: files.certificate,
                option: "the self-signed certificate"
            )
            if chain[0].notValidAfter > time(nil) { return }
        }
        do {
            let issued = try CertificateAuthority.create(
                name: "Martlet",
                hosts: Self.certifiable(addresses),
                days: files.days
            )
            let contents = [(files.key, issued.key), (files.certificate, issued.certificate)]
            try DataDirectory.replace(contents, in: files.folder, of: dataDirectory)
        } catch {
            throw (error as? DataDirectoryError)?.complaint
                ?? CLIError(
                    failure: "cannot create \(files.certificate)",
                    cause: "\(error)",
                    fix: "create certificates as docs/operations/certificates.md describes"
                )
        }
        log.tell(
            LogRecord(
                .info,
                "created a self-signed certificate",
                [.text("file", files.certificate)]
            )
        )
    }
}
