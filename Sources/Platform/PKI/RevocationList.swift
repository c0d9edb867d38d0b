internal import SwiftASN1
internal import X509

/// The serial numbers in a certificate revocation list (RFC 5280, section 5.1).
///
/// As in etcd, the list is trusted like the CA file beside it: its signature and dates are not checked.
public struct RevocationList: Sendable, Equatable {
    fileprivate let issuer: String
    fileprivate var serials: Set<ArraySlice<UInt8>> = []

    public init(der: [UInt8]) throws {
        var file = DERReader(der[...])
        var signed = DERReader(try file.read(.sequence).content)
        var fields = DERReader(try signed.read(.sequence).content)
        _ = try signed.read(.sequence)
        _ = try signed.read(.bitString)

        // The version, the algorithm, the issuer, one or two times, the entries and the extensions.
        _ = try fields.readIfPresent(.integer)
        _ = try fields.read(.sequence)
        let name = try DER.parse(fields.read(.sequence).encoded)
        issuer = try DistinguishedName(derEncoded: name).description
        if try fields.readIfPresent(.utcTime) == nil { _ = try fields.read(.generalizedTime) }
        if try fields.readIfPresent(.utcTime) == nil {
            _ = try fields.readIfPresent(.generalizedTime)
        }
        var entries = DERReader(try fields.readIfPresent(.sequence)?.content ?? [])
        _ = try fields.readIfPresent(.explicitZero)
        guard file.isAtEnd, signed.isAtEnd, fields.isAtEnd else { throw MalformedDER() }

        while !entries.isAtEnd {
            var entry = DERReader(try entries.read(.sequence).content)
            serials.insert(try entry.read(.integer).content.drop { $0 == 0 })
            if try entry.readIfPresent(.utcTime) == nil { _ = try entry.read(.generalizedTime) }
            _ = try entry.readIfPresent(.sequence)
            // A damaged length must not hide the entries that follow.
            guard entry.isAtEnd else { throw MalformedDER() }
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
