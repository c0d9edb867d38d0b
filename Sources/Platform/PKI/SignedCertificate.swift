internal import Crypto
internal import CryptoExtras
internal import FoundationEssentials
internal import SwiftASN1
internal import X509

/// The fields that link a certificate to its issuer (RFC 5280, section 4.1).
///
/// `Certificate` alone would not do: it rejects RSA-PSS signatures, which the TLS library accepts.
struct SignedCertificate: Sendable, Equatable {
    let serial: ArraySlice<UInt8>
    let issuer: String
    let subject: String

    private let parsed: Certificate?
    private let keyInfo: ArraySlice<UInt8>
    private let signedBytes: [UInt8]
    private let signature: [UInt8]

    init(der: [UInt8]) throws {
        let parts = try DER.parse(der).fields()
        guard parts.count == 3 else { throw MalformedDER() }
        // After the optional version: the serial number, algorithm, issuer, validity, subject and key.
        let fields = Array(try parts[0].fields().drop { $0.identifier != .integer })
        guard fields.count >= 6 else { throw MalformedDER() }
        serial = try fields[0].serialNumber()
        issuer = try DistinguishedName(derEncoded: fields[2]).description
        subject = try DistinguishedName(derEncoded: fields[4]).description
        parsed = try? Certificate(derEncoded: der)
        keyInfo = fields[5].encodedBytes
        signedBytes = Array(parts[0].encodedBytes)
        signature = Array(try ASN1BitString(derEncoded: parts[2]).bytes)
    }

    /// Also true if the names match and the signature may be of a kind that cannot be verified.
    func mayBeSigned(by authority: Self) -> Bool {
        parsed == nil ? issuer == authority.subject : authority.hasSigned(self)
    }

    func hasSigned(_ other: Self) -> Bool {
        guard subject == other.issuer else { return false }
        if let parsed = other.parsed {
            let key = try? Certificate.PublicKey(derEncoded: keyInfo)
            return key?.isValidSignature(parsed.signature, for: parsed) == true
        }
        guard let key = try? _RSA.Signing.PublicKey(derRepresentation: Array(keyInfo)) else {
            return false
        }
        let signature = _RSA.Signing.RSASignature(rawRepresentation: other.signature)
        func verifies<Hash: HashFunction>(_: Hash.Type) -> Bool {
            key.isValidSignature(signature, for: Hash.hash(data: other.signedBytes), padding: .PSS)
        }
        return verifies(SHA256.self) || verifies(SHA384.self) || verifies(SHA512.self)
    }
}

extension ASN1Node {
    func fields() throws -> [ASN1Node] {
        guard identifier == .sequence, case .constructed(let children) = content else {
            throw MalformedDER()
        }
        return Array(children)
    }

    func serialNumber() throws -> ArraySlice<UInt8> {
        guard identifier == .integer, case .primitive(let bytes) = content else {
            throw MalformedDER()
        }
        return bytes.drop { $0 == 0 }
    }
}
