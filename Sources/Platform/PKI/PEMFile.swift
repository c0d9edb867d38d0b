public import MartletHost
public import NIOSSL

/// Reads certificates and private keys.
///
/// Every error names the option, the file and what is wrong with it.
public struct PEMFile {
    /// Far above any CA bundle; it stops a mistaken path such as `/dev/zero` from using up memory.
    public static let bytesMax = 64 << 20

    private let path: String
    private let option: String
    private let bytes: [UInt8]
    private let blocks: [PEMBlock]

    /// Returns the file's certificates, of which there is at least one.
    public static func certificates(
        at path: String,
        option: String
    ) throws(CLIError) -> [NIOSSLCertificate] {
        try PEMFile(path, option: option).certificates()
    }

    /// Returns a private key and its certificate chain, leaf first.
    ///
    /// Both may be in the same file.
    ///
    /// `options` are the names of the certificate's option and of the key's.
    public static func identity(
        certificate: String,
        key: String,
        options: (String, String)
    ) throws(CLIError) -> (chain: [NIOSSLCertificate], key: NIOSSLPrivateKey) {
        let chainFile = try PEMFile(certificate, option: options.0)
        // A pipe can be read only once.
        let keyFile = try PEMFile(
            key,
            option: options.1,
            bytes: key == certificate ? chainFile.bytes : nil
        )
        if chainFile.hasKey, !chainFile.hasCertificate, keyFile.hasCertificate, !keyFile.hasKey {
            throw CLIError(
                failure: "\(options.0) and \(options.1) are swapped",
                cause: "\(certificate) contains a private key and \(key) contains a certificate",
                fix: "\(options.0) \(key) \(options.1) \(certificate)"
            )
        }
        var chain = try chainFile.certificates()
        let privateKey = try keyFile.privateKey()
        guard let leaf = chain.firstIndex(where: { matches($0, privateKey) }) else {
            throw CLIError(
                failure: "\(options.1) \(key) does not match \(options.0) \(certificate)",
                cause: "the certificate was issued for a different private key",
                fix: "use the pair for which these print the same: "
                    + "openssl x509 -noout -pubkey -in \(certificate); openssl pkey -pubout -in \(key)"
            )
        }
        chain.insert(chain.remove(at: leaf), at: 0)
        return (chain, privateKey)
    }

    /// Returns the file's first private key in strict PEM.
    public static func privateKeyText(at path: String, option: String) throws(CLIError) -> String {
        let file = try PEMFile(path, option: option)
        _ = try file.privateKey()
        let block = file.blocks.first(where: \.isPrivateKey)
        return String(decoding: block?.canonical ?? [], as: UTF8.self)
    }

    /// Returns the lists in a PEM file, or the one in a DER file.
    public static func revocationLists(
        at path: String,
        option: String
    ) throws(CLIError) -> [RevocationList] {
        let file = try PEMFile(path, option: option)
        let lists: [[UInt8]] = file.blocks.filter { $0.label == "X509 CRL" }.map { $0.der ?? [] }
        do {
            return try (lists.isEmpty ? [file.bytes] : lists).map(RevocationList.init(der:))
        } catch {
            throw file.unusable(
                "the file is not a complete certificate revocation list in PEM or DER",
                fix: "check it: openssl crl -noout -text -in \(path)"
            )
        }
    }

    private init(_ path: String, option: String, bytes: [UInt8]? = nil) throws(CLIError) {
        self.path = path
        self.option = option
        let bytes = if let bytes { bytes } else { try Self.read(path, option: option) }
        self.bytes = bytes
        do {
            blocks = try PEMBlock.all(in: bytes)
        } catch {
            throw CLIError(
                failure: "cannot use \(option) \(path)",
                cause: "the file is truncated: a block has no '-----END \(error.label)-----' line",
                fix: "copy the complete file again"
            )
        }
    }

    private var hasCertificate: Bool { blocks.contains(where: \.isCertificate) }
    private var hasKey: Bool { blocks.contains(where: \.isPrivateKey) }

    private func certificates() throws(CLIError) -> [NIOSSLCertificate] {
        var certificates: [NIOSSLCertificate] = []
        for block in blocks {
            // As in OpenSSL's chain files, only the first may have trust settings: system bundles use
            // that form to list distrusted CAs too.
            let hasTrustSettings = block.label == "TRUSTED CERTIFICATE"
            guard block.isCertificate || hasTrustSettings && certificates.isEmpty else { continue }
            guard let certificate = try? NIOSSLCertificate.fromPEMBytes(block.canonical).first
            else {
                throw unusable(
                    "certificate \(certificates.count + 1) in the file is damaged",
                    fix: "copy the file again, or check it: openssl storeutl -noout -text \(path)"
                )
            }
            certificates.append(certificate)
        }
        guard !certificates.isEmpty else { throw missing("certificate", command: "x509") }
        return certificates
    }

    private func privateKey() throws(CLIError) -> NIOSSLPrivateKey {
        guard let block = blocks.first(where: \.isPrivateKey) else {
            throw missing("private key", command: "pkey")
        }
        guard !block.isEncrypted else {
            throw unusable(
                "the private key is encrypted, and passphrases are not supported",
                fix: "decrypt it: openssl pkey -in \(path) -out decrypted.key"
            )
        }
        guard let key = try? NIOSSLPrivateKey(bytes: block.canonical, format: .pem) else {
            throw unusable(
                block.label.hasPrefix("OPENSSH")
                    ? "the file contains an SSH key, not a TLS private key"
                    : "the private key is damaged or of an unsupported type",
                fix: "use an RSA, ECDSA (P-256, P-384, P-521) or Ed25519 key; "
                    + "check it with: openssl pkey -noout -check -in \(path)"
            )
        }
        return key
    }

    /// BoringSSL compares the public keys when a context is built.
    private static func matches(_ certificate: NIOSSLCertificate, _ key: NIOSSLPrivateKey) -> Bool {
        var configuration = TLSConfiguration.makeServerConfiguration(
            certificateChain: [.certificate(certificate)],
            privateKey: .privateKey(key)
        )
        configuration.trustRoots = .certificates([])
        return (try? NIOSSLContext(configuration: configuration)) != nil
    }

    /// Says what the file contains instead of `wanted`.
    ///
    /// `command` is the openssl command for that.
    private func missing(_ wanted: String, command: String) -> CLIError {
        let replace = "pass the PEM file that contains the \(wanted)"
        if blocks.contains(where: { $0.label == "PKCS7" }), command == "x509" {
            return unusable(
                "the file is a PKCS#7 bundle",
                fix: "convert it: openssl pkcs7 -print_certs -in \(path) -out converted.pem"
            )
        }
        if let block = blocks.first(where: { $0.isPrivateKey }) ?? blocks.first {
            return unusable(
                "the file contains \(Self.name(of: block)), not a \(wanted)",
                fix: replace
            )
        }
        if bytes.allSatisfy({ $0 <= UInt8(ascii: " ") || $0 >= 0x80 }), bytes.count < 64 {
            return unusable("the file is empty", fix: replace)
        }
        return otherEncoding()
            ?? unusable("the file is not PEM: it has no '-----BEGIN' line", fix: replace)
    }

    private static func name(of block: PEMBlock) -> String {
        if block.isPrivateKey { return "a private key" }
        if block.isCertificate { return "a certificate" }
        if block.label.hasSuffix("PUBLIC KEY") { return "a public key" }
        if block.label.hasSuffix("CERTIFICATE REQUEST") {
            return "a certificate signing request (CSR)"
        }
        return "a block of type '\(block.label)'"
    }

    private func otherEncoding() -> CLIError? {
        func convert(_ format: String, _ command: String) -> CLIError {
            unusable("the file is \(format), not PEM", fix: "convert it: \(command)")
        }
        let files = "-in \(path) -out converted.pem"
        if (try? NIOSSLCertificate(bytes: bytes, format: .der)) != nil {
            return convert("a DER certificate", "openssl x509 -inform DER \(files)")
        }
        if (try? NIOSSLPrivateKey(bytes: bytes, format: .der)) != nil {
            return convert("a DER private key", "openssl pkey -inform DER \(files)")
        }
        // A SEQUENCE whose first element is version 3 (RFC 7292, section 4).
        if bytes.count > 8, bytes[0] == 0x30, (0x80...0x83).contains(bytes[1]),
            bytes.dropFirst(2 + Int(bytes[1] & 0x7f)).starts(with: [0x02, 0x01, 0x03])
        {
            return convert("a PKCS#12 keystore", "openssl pkcs12 -nodes \(files)")
        }
        if bytes.starts(with: [0xfe, 0xed, 0xfe, 0xed]) {
            return convert(
                "a Java keystore (JKS)",
                "keytool -importkeystore -srckeystore \(path) -destkeystore converted.p12 && "
                    + "openssl pkcs12 -nodes -in converted.p12 -out converted.pem"
            )
        }
        // "-----BEGIN" in base64, as in a kubeconfig or a Kubernetes secret.
        guard bytes.starts(with: "LS0tLS1CRUdJ".utf8) else { return nil }
        return convert("base64-encoded", "base64 -d \(path) > converted.pem")
    }

    private func unusable(_ cause: String, fix: String) -> CLIError {
        CLIError(failure: "cannot use \(option) \(path)", cause: cause, fix: fix)
    }

    private static func read(_ path: String, option: String) throws(CLIError) -> [UInt8] {
        do throws(FileError) {
            return try FileSystem.read(path, bytesMax: bytesMax)
        } catch {
            throw CLIError(
                failure: "cannot read \(option) \(path)",
                cause: error.isTooLarge
                    ? "the file is larger than \(bytesMax >> 20) MiB" : error.reason,
                fix: "check the path and its permissions: ls -ld \(path)"
            )
        }
    }
}
