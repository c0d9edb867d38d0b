import MartletCLISupport
import MartletHost

/// Rejects TLS files that are not plain PEM, with the command that converts them.
enum KeyStoreConversion {
    /// The magic numbers of JKS and JCEKS.
    private static let javaMagics: [[UInt8]] = [
        [0xfe, 0xed, 0xfe, 0xed], [0xce, 0xce, 0xce, 0xce],
    ]

    /// The content decides, because Java opens a store of either type whatever the properties say.
    static func requirePEM(
        at path: String,
        for field: Context.Field,
        namedBy entry: PropertiesFile.Entry
    ) throws(CLIError) {
        guard try !TextFile.isSpecial(path) else { return }
        let bytes = try TextFile.bytes(path)
        let text = TextFile.decode(bytes)
        func convert(_ cause: String, _ command: String, _ options: String) -> CLIError {
            entry.rejected(
                "\(cause); convert it, then repeat this command with \(options)",
                fix: command
            )
        }
        if field == .key, isEncrypted(text) {
            throw convert(
                "the key is encrypted",
                "openssl pkey\(Hints.option("-in", path)) -out converted.key",
                "--key converted.key"
            )
        }
        guard entry.name.hasSuffix("store.location"), !text.contains("-----BEGIN") else { return }
        let cause = "\(path) is not PEM"
        guard field != .cacert else {
            throw convert(
                cause,
                "keytool -list -rfc\(Hints.option("-keystore", path)) > converted-ca.pem",
                "--cacert converted-ca.pem"
            )
        }
        let isJava = javaMagics.contains { bytes.starts(with: $0) }
        let export =
            "keytool -importkeystore\(Hints.option("-srckeystore", path)) -destkeystore converted.p12 -deststoretype PKCS12 && "
        let input = Hints.option("-in", isJava ? "converted.p12" : path)
        // Java 8 encrypts certificates with RC2, which OpenSSL 3 reads only with -legacy.
        let extract = "openssl pkcs12 -legacy -nodes\(input) -out converted.pem"
        throw convert(
            cause,
            isJava ? export + extract : extract,
            "--cert converted.pem --key converted.pem"
        )
    }

    static func isEncrypted(_ pem: String) -> Bool {
        pem.contains("BEGIN ENCRYPTED") || pem.contains("4,ENCRYPTED")
    }
}
