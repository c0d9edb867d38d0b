import Configuration
import ArgumentParser
import NIOSSL
import Transport

/// How a command talks to nodes whose clients connect by TLS; named as etcdctl's flags are.
struct TLSOptions: ParsableArguments {
    @Option(help: "PEM authorities that the nodes' certificates are signed by; for TLS.")
    var cacert: String?

    @Option(help: "This client's PEM certificate, if the nodes want one.")
    var cert: String?

    @Option(help: "Its private key, PEM.")
    var key: String?

    /// Nil: in plain text.
    ///
    /// `protocols` are those that the client names when it greets.
    func context(protocols: [String] = ["h2"]) throws(CLIError) -> NIOSSLContext? {
        guard let cacert else {
            guard cert == nil, key == nil else {
                throw complaint("--cacert is missing", "without it commands talk in plain text")
            }
            return nil
        }
        guard (cert == nil) == (key == nil) else {
            throw complaint("--cert and --key go together", "a certificate is shown with its key")
        }
        do {
            var configuration = TLSConfiguration.makeClientConfiguration()
            TLSPolicy.enableKeyTypes(in: &configuration)
            // `.file` also reads a directory of certificates, and reports a file that cannot be read.
            let authorities = try? NIOSSLCertificate.fromPEMFile(cacert)
            configuration.trustRoots = try authorities.map(TLSPolicy.trustRoots) ?? .file(cacert)
            configuration.applicationProtocols = protocols
            if let cert, let key {
                configuration.certificateChain = try NIOSSLCertificate.fromPEMFile(cert)
                    .map { .certificate($0) }
                configuration.privateKey = .privateKey(
                    try NIOSSLPrivateKey(file: key, format: .pem)
                )
            }
            return try NIOSSLContext(configuration: configuration)
        } catch {
            throw complaint("cannot use these files for TLS", "\(error)")
        }
    }

    private func complaint(_ failure: String, _ cause: String) -> CLIError {
        CLIError(
            failure: failure,
            cause: cause,
            fix:
                "--cacert ca.pem   (and, if the nodes want one: --cert client.pem --key client.key)"
        )
    }
}
