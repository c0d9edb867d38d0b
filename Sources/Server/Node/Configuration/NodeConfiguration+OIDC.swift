internal import MartletNodeRuntime
internal import MartletNodeSettings
internal import MartletPKI
internal import NIOSSL

extension NodeConfiguration {
    /// Returns nil unless the node accepts OIDC tokens.
    func startTokenVerifier(log: Log) async throws(CLIError) -> OIDCVerifier? {
        guard let oidc else { return nil }
        let authorities = try oidc.authorityFile.map { (path) throws(CLIError) in
            try PEMFile.certificates(at: path, option: "--oidc-ca-file")
        }
        return try await OIDCVerifier.start(oidc, authorities: authorities, log: log)
    }
}
