internal import SwiftASN1
internal import X509

/// The serial numbers in a certificate revocation list (RFC 5280, section 5.1).
///
/// As in etcd, the list is trusted like the CA file beside it: its signature and dates are not checked.
public struct RevocationList: Sendable, Equatable {
    fileprivate let issuer: String
    fileprivate var serials: Set<ArraySlice<UInt8>> = []

    public init(pem: String) throws { try self.init(der: PEMDocument(pemString: pem).derBytes) }

    public init(der: [UInt8]) throws {
        guard let content = try DER.parse(der).fields().first else { throw MalformedDER() }
        // After the optional version: the algorithm, the issuer, one or two times, and the entries.
        let fields = Array(try content.fields().drop { $0.identifier == .integer })
        guard fields.count >= 3, [.utcTime, .generalizedTime].contains(fields[2].identifier)
        else { throw MalformedDER() }
        issuer = try DistinguishedName(derEncoded: fields[1]).description
        guard let entries = fields[3...].first(where: { $0.identifier == .sequence }) else {
            return
        }
        for entry in try entries.fields() {
            guard let serial = try entry.fields().first else { throw MalformedDER() }
            serials.insert(try serial.serialNumber())
        }
    }
}

/// Applies revocation lists to a certificate and to the CAs above it.
///
/// The TLS library does not reveal the intermediate CAs that a client sent. So that a revoked one cannot
/// pass unseen, the CA that issued a certificate must itself be among the authorities.
public struct RevocationPolicy: Sendable {
    private let lists: [RevocationList]
    private let knownIssuers: Set<String>

    /// The authorities that are neither revoked nor beneath a revoked one.
    private var issuers: [SignedCertificate]

    /// `authorities` are in DER.
    public init(_ lists: [RevocationList], authorities: [[UInt8]]) {
        self.lists = lists
        issuers = authorities.compactMap { try? SignedCertificate(der: $0) }
        knownIssuers = Set(issuers.flatMap { [$0.subject, $0.issuer] })
        var revoked = issuers.filter { $0.subject != $0.issuer && isListed($0) }
        while let authority = revoked.popLast() {
            issuers.removeAll { $0 == authority }
            revoked += issuers.filter { $0.mayBeSigned(by: authority) }
        }
    }

    /// Returns why a certificate in DER must be rejected, or nil.
    public func problem(with der: [UInt8]) -> String? {
        guard let certificate = try? SignedCertificate(der: der) else {
            return "cannot check the certificate for revocation: unsupported encoding"
        }
        if isListed(certificate) { return "the certificate of '\(certificate.subject)' is revoked" }
        guard !issuers.contains(where: { $0 == certificate || $0.hasSigned(certificate) }) else {
            return nil
        }
        return
            "the CA '\(certificate.issuer)' is revoked, or must be added to the CA file to be checked"
    }

    /// Serial numbers are unique only within a CA; a list from an unknown CA applies to all, as in etcd.
    private func isListed(_ certificate: SignedCertificate) -> Bool {
        let issuer = certificate.issuer
        return lists.contains { list in
            list.serials.contains(certificate.serial)
                && (list.issuer == issuer || !knownIssuers.isSuperset(of: [issuer, list.issuer]))
        }
    }
}
