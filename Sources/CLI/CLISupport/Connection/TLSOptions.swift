package import ArgumentParser
import FoundationEssentials
package import MartletHost
import MartletPKI
package import NIOSSL

/// The TLS options of client commands, named like etcdctl's.
package struct TLSOptions: ParsableArguments {
    package init() {}

    @Option(
        help: ArgumentHelp(
            "Use TLS, and trust the CA certificates in this PEM file or directory.",
            valueName: "file"
        ),
        completion: .file()
    )
    package var cacert: String?

    @Option(
        help: ArgumentHelp("The client certificate (PEM).", valueName: "file"),
        completion: .file()
    )
    package var cert: String?

    @Option(
        help: ArgumentHelp("The client certificate's private key (PEM).", valueName: "file"),
        completion: .file()
    )
    package var key: String?
}

/// The TLS files of a connection, from flags or a context.
package struct ClientTLS {
    package var cacert: String?
    package var cert: String?
    package var key: String?

    package init(cacert: String? = nil, cert: String? = nil, key: String? = nil) {
        self.cacert = cacert
        self.cert = cert
        self.key = key
    }

    package var isEnabled: Bool { cacert != nil }

    package func checkCombination() throws(CLIError) {
        let fix = "--cacert ca.pem --cert client.pem --key client.key"
        guard (cert == nil) == (key == nil) else {
            throw CLIError(
                failure: cert == nil ? "--key requires --cert" : "--cert requires --key",
                cause: "--cert is the TLS client certificate, and --key is its private key",
                fix: fix
            )
        }
        guard cacert != nil || cert == nil else {
            throw CLIError(
                failure: "--cert requires --cacert",
                cause: "without --cacert, commands connect in plaintext",
                fix: fix
            )
        }
    }

    /// Returns nil for plaintext.
    ///
    /// `protocols` are offered by ALPN.
    func context(
        _ loaded: TLSConfiguration?,
        protocols: [String]
    ) throws(CLIError) -> NIOSSLContext? {
        guard var configuration = loaded else { return nil }
        configuration.applicationProtocols = protocols
        do {
            return try NIOSSLContext(configuration: configuration)
        } catch {
            throw unusableAuthority(error)
        }
    }

    /// Reads the files; returns nil for plaintext.
    package func configuration(protocols: [String]) throws(CLIError) -> TLSConfiguration? {
        try checkCombination()
        guard let cacert else { return nil }
        var configuration = TLSConfiguration.makeClientConfiguration()
        TLSPolicy.enableKeyTypes(in: &configuration)
        configuration.applicationProtocols = protocols
        let isDirectory = try TextFile.isReachable(cacert + "/.")
        let authorities =
            isDirectory ? nil : try PEMFile.certificates(at: cacert, option: "--cacert")
        if let cert, let key {
            try TextFile.checkSecretPath(key, of: "--key")
            let identity = try PEMFile.identity(
                certificate: cert,
                key: key,
                options: ("--cert", "--key")
            )
            configuration.certificateChain = identity.chain.map { .certificate($0) }
            configuration.privateKey = .privateKey(identity.key)
        }
        do {
            configuration.trustRoots = try authorities.map(TLSPolicy.trustRoots) ?? .file(cacert)
            return configuration
        } catch {
            throw unusableAuthority(error)
        }
    }

    private func unusableAuthority(_ error: any Error) -> CLIError {
        CLIError(
            failure: "cannot use --cacert \(cacert ?? "")",
            cause: "\(error)",
            fix: "pass a PEM file that contains the CA certificate"
        )
    }
}
