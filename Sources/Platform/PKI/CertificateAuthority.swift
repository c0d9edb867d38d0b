internal import Crypto
public import FoundationEssentials
internal import Glibc
internal import SwiftASN1
internal import X509

/// A certificate and its private key, in PEM.
public struct IssuedCertificate: Sendable {
    public let certificate: String

    /// An unencrypted P-256 key in PKCS#8, which every supported client reads.
    public let key: String
    public let expiry: Date

    fileprivate init(_ certificate: Certificate, key: P256.Signing.PrivateKey) throws {
        self.certificate = try certificate.serializeAsPEM().pemString + "\n"
        self.key = key.pemRepresentation + "\n"
        expiry = certificate.notValidAfter
    }
}

/// A CA that issues the certificates of nodes and clients.
public struct CertificateAuthority: Sendable {
    /// What a certificate may be used for.
    ///
    /// The extended key usage keeps a server's certificate from logging in as a client, and the reverse.
    public enum Purpose: Sendable {
        /// Dials and accepts peer connections, as the member that the URI names.
        case peer(hosts: [String], uri: String)
        case server(hosts: [String])
        case client

        /// Dials and accepts connections between services, under a SPIFFE ID (an X.509-SVID).
        case workload(uri: String)
    }

    /// Why a certificate cannot serve as a CA.
    public enum Problem: Error, Equatable {
        case otherKey
        case notAnAuthority
        case expired(Date)
    }

    /// Certificates are valid from before their creation, for machines whose clocks are behind.
    private static let backdating: TimeInterval = 3_600

    private let certificate: Certificate
    private let key: Certificate.PrivateKey

    /// Loads the CA that a PEM key belongs to, from among certificates in DER.
    public init(certificates: [[UInt8]], key pem: String, now: Date = Date()) throws {
        let key = try Certificate.PrivateKey(pemEncoded: pem)
        let matching = try certificates.map { try Certificate(derEncoded: $0) }
            .filter { $0.publicKey == key.publicKey }
        guard let certificate = matching.max(by: { $0.notValidAfter < $1.notValidAfter }) else {
            throw Problem.otherKey
        }
        self.certificate = certificate
        self.key = key
        guard case .isCertificateAuthority = try certificate.extensions.basicConstraints else {
            throw Problem.notAnAuthority
        }
        guard now < certificate.notValidAfter else {
            throw Problem.expired(certificate.notValidAfter)
        }
    }

    /// Loads a CA from a PEM text with its key, and returns all of the text's certificates with it.
    public static func load(
        pem: String,
        now: Date = Date()
    ) throws -> (authority: CertificateAuthority, certificates: String) {
        let blocks = try PEMDocument.parseMultiple(pemString: pem)
        let certificates = blocks.filter { $0.discriminator == "CERTIFICATE" }.map(\.derBytes)
        guard let key = blocks.first(where: { $0.discriminator.hasSuffix("PRIVATE KEY") }) else {
            throw Problem.otherKey
        }
        let authority = try CertificateAuthority(
            certificates: certificates,
            key: key.pemString,
            now: now
        )
        return (authority, certificates.map(Self.pem(ofCertificate:)).joined())
    }

    /// Creates a self-signed CA that cannot sign other CAs.
    ///
    /// Its name gets a random suffix, so that an old and a new CA can share a file during a rotation.
    /// With `hosts`, it can also serve as their certificate.
    public static func create(
        name: String,
        hosts: [String] = [],
        days: Int,
        now: Date = Date()
    ) throws -> IssuedCertificate {
        let key = P256.Signing.PrivateKey()
        let publicKey = Certificate.PublicKey(key.publicKey)
        let suffix = String(UInt32.random(in: 0x1000_0000 ... .max), radix: 16)
        let subject = try DistinguishedName { CommonName("\(name) \(suffix)") }
        let certificate = try Certificate(
            version: .v3,
            serialNumber: Certificate.SerialNumber(),
            publicKey: publicKey,
            notValidBefore: now - backdating,
            notValidAfter: now + Double(days) * 86_400,
            issuer: subject,
            subject: subject,
            extensions: try Certificate.Extensions {
                Critical(BasicConstraints.isCertificateAuthority(maxPathLength: 0))
                Critical(
                    KeyUsage(digitalSignature: !hosts.isEmpty, keyCertSign: true, cRLSign: true)
                )
                if !hosts.isEmpty {
                    SubjectAlternativeNames(Purpose.server(hosts: hosts).alternativeNames)
                }
                SubjectKeyIdentifier(hash: publicKey)
            },
            issuerPrivateKey: Certificate.PrivateKey(key)
        )
        return try IssuedCertificate(certificate, key: key)
    }

    /// Issues a certificate for a new key; it expires with the CA at the latest.
    public func issue(
        commonName: String,
        for purpose: Purpose,
        days: Int,
        now: Date = Date()
    ) throws -> IssuedCertificate {
        try issue(commonName: commonName, for: purpose, seconds: Double(days) * 86_400, now: now)
    }

    /// Issues a certificate whose lifetime is given in seconds.
    public func issue(
        commonName: String,
        for purpose: Purpose,
        seconds: TimeInterval,
        now: Date = Date()
    ) throws -> IssuedCertificate {
        let leafKey = P256.Signing.PrivateKey()
        let publicKey = Certificate.PublicKey(leafKey.publicKey)
        let issuerID = try certificate.extensions.subjectKeyIdentifier?.keyIdentifier
        let usage = try ExtendedKeyUsage(purpose.usages)
        let names = purpose.alternativeNames
        let leaf = try Certificate(
            version: .v3,
            serialNumber: Self.serialNumber(at: now),
            publicKey: publicKey,
            notValidBefore: now - Self.backdating,
            notValidAfter: min(now + seconds, certificate.notValidAfter),
            issuer: certificate.subject,
            subject: try DistinguishedName { CommonName(commonName) },
            extensions: try Certificate.Extensions {
                Critical(BasicConstraints.notCertificateAuthority)
                Critical(KeyUsage(digitalSignature: true))
                usage
                SubjectKeyIdentifier(hash: publicKey)
                if issuerID != nil { AuthorityKeyIdentifier(keyIdentifier: issuerID) }
                if !names.isEmpty { SubjectAlternativeNames(names) }
            },
            issuerPrivateKey: key
        )
        return try IssuedCertificate(leaf, key: leafKey)
    }

    /// `MRTL`, the time of issue in Unix milliseconds (6 bytes), and 10 random bytes.
    ///
    /// Nodes read the time to tell a deleted user's certificate from that of a new user of the same name.
    private static func serialNumber(at now: Date) -> Certificate.SerialNumber {
        let time = Int64(now.timeIntervalSince1970 * 1_000)
        var bytes = Array("MRTL".utf8)
        for shift in stride(from: 40, through: 0, by: -8) {
            bytes.append(UInt8(truncatingIfNeeded: time >> shift))
        }
        for _ in 0..<10 { bytes.append(UInt8.random(in: .min ... .max)) }
        return Certificate.SerialNumber(bytes: bytes)
    }

    /// Converts a certificate from DER to PEM.
    public static func pem(ofCertificate der: [UInt8]) -> String {
        PEMDocument(type: "CERTIFICATE", derBytes: der).pemString + "\n"
    }

    /// Whether a certificate can name the host: an IP address, or a DNS name with an optional `*.`.
    public static func isValidHost(_ host: String) -> Bool {
        if let address = packedAddress(host) { return address.contains { $0 != 0 } }
        let labels = host.trimmingPrefix("*.").split(
            separator: ".",
            omittingEmptySubsequences: false
        )
        let isWellFormed = labels.allSatisfy { label in
            (1...63).contains(label.count)
                && label.allSatisfy {
                    $0.isASCII && ($0.isLetter || $0.isNumber || "-_".contains($0))
                }
        }
        // A numeric last label is a mistyped IP address.
        return isWellFormed && host.count <= 253 && labels.last?.allSatisfy(\.isNumber) == false
    }

    fileprivate static func packedAddress(_ host: String) -> [UInt8]? {
        var bytes = [UInt8](repeating: 0, count: 16)
        if inet_pton(AF_INET, host, &bytes) == 1 { return Array(bytes.prefix(4)) }
        return inet_pton(AF_INET6, host, &bytes) == 1 ? bytes : nil
    }
}

extension CertificateAuthority.Purpose {
    fileprivate var usages: [ExtendedKeyUsage.Usage] {
        switch self {
        case .peer, .workload: [.serverAuth, .clientAuth]
        case .server: [.serverAuth]
        case .client: [.clientAuth]
        }
    }

    fileprivate var alternativeNames: [GeneralName] {
        switch self {
        case .peer(let hosts, let uri): hosts.map(Self.name) + [.uniformResourceIdentifier(uri)]
        case .server(let hosts): hosts.map(Self.name)
        case .client: []
        case .workload(let uri): [.uniformResourceIdentifier(uri)]
        }
    }

    private static func name(of host: String) -> GeneralName {
        guard let address = CertificateAuthority.packedAddress(host) else {
            return .dnsName(host.lowercased())
        }
        return .ipAddress(ASN1OctetString(contentBytes: address[...]))
    }
}
