internal import MartletModel
public import NIOSSL

#if canImport(Glibc)
internal import Glibc
#else
internal import Darwin
#endif

/// The certificate rules shared by listeners, peer connections and the CLI; they follow Go's, as etcd does.
public enum TLSPolicy {
    /// Adds Ed25519 and P-521 to the algorithms that BoringSSL accepts by default.
    public static func enableKeyTypes(in configuration: inout TLSConfiguration) {
        configuration.verifySignatureAlgorithms = [
            .ecdsaSecp256R1Sha256, .ed25519, .rsaPssRsaeSha256, .rsaPkcs1Sha256,
            .ecdsaSecp384R1Sha384, .rsaPssRsaeSha384, .rsaPkcs1Sha384,
            .ecdsaSecp521R1Sha512, .rsaPssRsaeSha512, .rsaPkcs1Sha512, .rsaPkcs1Sha1,
        ]
        // In TLS 1.2 this list also limits the curves of ECDSA certificates (RFC 8422, section 5.1).
        configuration.curves = [.x25519_MLKEM768, .x25519, .secp256r1, .secp384r1, .secp521r1]
    }

    /// Makes every authority a trust anchor, including intermediates whose root is absent.
    ///
    /// BoringSSL ends a chain only at a certificate that is self-signed or explicitly trusted, and NIOSSL
    /// does not expose `X509_V_FLAG_PARTIAL_CHAIN`. BoringSSL skips the validity period of an explicitly
    /// trusted intermediate, so that is checked here.
    public static func trustRoots(_ authorities: [NIOSSLCertificate]) throws -> NIOSSLTrustRoots {
        let now = time(nil)
        var anchors: [NIOSSLCertificate] = []
        for authority in authorities {
            let isValid = authority.notValidBefore <= now && now <= authority.notValidAfter
            anchors += isValid ? try explicitlyTrusted(authority) : [authority]
        }
        return .certificates(anchors)
    }

    /// Does the same as `openssl x509 -addtrust serverAuth -addtrust clientAuth`.
    private static func explicitlyTrusted(
        _ authority: NIOSSLCertificate
    ) throws -> [NIOSSLCertificate] {
        let text = Base64.encode(ByteSlice(try authority.toDERBytes() + trustSettings)).array
        var pem = Array("-----BEGIN TRUSTED CERTIFICATE-----\n".utf8)
        for start in stride(from: 0, to: text.count, by: pemLineLength) {
            pem += text[start...].prefix(pemLineLength)
            pem += "\n".utf8
        }
        pem += "-----END TRUSTED CERTIFICATE-----\n".utf8
        return try NIOSSLCertificate.fromPEMBytes(pem)
    }

    private static let pemLineLength = 64

    /// An `X509_CERT_AUX` in DER: `SEQUENCE { SEQUENCE { serverAuth, clientAuth } }`.
    private static let trustSettings: [UInt8] = [
        0x30, 0x16, 0x30, 0x14,
        0x06, 0x08, 0x2B, 0x06, 0x01, 0x05, 0x05, 0x07, 0x03, 0x01,
        0x06, 0x08, 0x2B, 0x06, 0x01, 0x05, 0x05, 0x07, 0x03, 0x02,
    ]
}
