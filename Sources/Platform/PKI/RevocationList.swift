internal import SwiftASN1
internal import X509

/// The serial numbers in a certificate revocation list (RFC 5280, section 5.1).
///
/// As in etcd, the list is trusted like the CA file beside it: its signature and dates are not checked.
public struct RevocationList: Sendable, Equatable {
    fileprivate let issuer: String
    fileprivate var serials: Set<ArraySlice<UInt8>> = []

    private struct Malformed: Error {}

    public init(pem: String) throws { try self.init(der: PEMDocument(pemString: pem).derBytes) }

    public init(der: [UInt8]) throws {
        guard let content = try Self.fields(of: DER.parse(der)).first else { throw Malformed() }
        // After the optional version: the algorithm, the issuer, one or two times, and the entries.
        let fields = Array(try Self.fields(of: content).drop { $0.identifier == .integer })
        guard fields.count >= 3, [.utcTime, .generalizedTime].contains(fields[2].identifier)
        else { throw Malformed() }
        issuer = try DistinguishedName(derEncoded: fields[1]).description
        guard let entries = fields[3...].first(where: { $0.identifier == .sequence }) else {
            return
        }
        for entry in try Self.fields(of: entries) {
            guard let serial = try Self.fields(of: entry).first, serial.identifier == .integer,
                case .primitive(let bytes) = serial.content
            else { throw Malformed() }
            serials.insert(bytes.drop { $0 == 0 })
        }
    }

    private static func fields(of node: ASN1Node) throws -> [ASN1Node] {
        guard node.identifier == .sequence, case .constructed(let children) = node.content else {
            throw Malformed()
        }
        return Array(children)
    }

    fileprivate func lists(_ certificate: Certificate) -> Bool {
        serials.contains(certificate.serialNumber.bytes.drop { $0 == 0 })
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
    private var issuers: [Certificate]

    /// `authorities` are in DER.
    public init(_ lists: [RevocationList], authorities: [[UInt8]]) {
        self.lists = lists
        issuers = authorities.compactMap { try? Certificate(derEncoded: $0) }
        knownIssuers = Set(issuers.flatMap { [$0.subject.description, $0.issuer.description] })
        var revoked = issuers.filter { $0.subject != $0.issuer && isListed($0) }
        while let authority = revoked.popLast() {
            issuers.removeAll { $0 == authority }
            revoked += issuers.filter { authority.hasSigned($0) }
        }
    }

    /// Returns why a certificate in DER must be rejected, or nil.
    public func problem(with der: [UInt8]) -> String? {
        guard let certificate = try? Certificate(derEncoded: der) else {
            return "cannot check the certificate for revocation: unsupported encoding or algorithm"
        }
        if isListed(certificate) { return "the certificate of '\(certificate.subject)' is revoked" }
        guard !issuers.contains(where: { $0 == certificate || $0.hasSigned(certificate) }) else {
            return nil
        }
        return
            "the CA '\(certificate.issuer)' is revoked, or must be added to the CA file to be checked"
    }

    /// Serial numbers are unique only within a CA; a list from an unknown CA applies to all, as in etcd.
    private func isListed(_ certificate: Certificate) -> Bool {
        let issuer = certificate.issuer.description
        return lists.contains { list in
            list.lists(certificate)
                && (list.issuer == issuer || !knownIssuers.isSuperset(of: [issuer, list.issuer]))
        }
    }
}

extension Certificate {
    fileprivate func hasSigned(_ other: Certificate) -> Bool {
        subject.description == other.issuer.description
            && publicKey.isValidSignature(other.signature, for: other)
    }
}
