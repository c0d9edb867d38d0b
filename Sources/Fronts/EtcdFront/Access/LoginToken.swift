internal import MartletCryptography
internal import MartletModel

/// What a client shows instead of its password: who has logged in, and when.
///
///     LOGIN.wTIME.SIGNATURE, in hexadecimal digits
///
/// It is signed with a key that all nodes have, so each of them can tell that it is sound, and none must
/// remember it (docs/design/keyspace.md).
struct LoginToken: Equatable {
    var login: Login

    /// Milliseconds since the Unix epoch.
    var issuedAt: Int64

    init(login: Login, issuedAt: Int64) {
        self.login = login
        self.issuedAt = issuedAt
    }

    /// Nil if it is none, or was not signed with the key.
    init?(_ text: ByteSlice, signedBy key: ByteSlice) {
        let parts = text.screenedText.split(separator: ".", omittingEmptySubsequences: false)
        guard !key.isEmpty, parts.count == 3, let login = UInt64(parts[0], radix: 16) else {
            return nil
        }
        guard let time = Int64(parts[1].dropFirst(), radix: 16), time >= 0 else { return nil }
        self.init(login: Login(login), issuedAt: time)
        guard ByteSlice(self.text(signedBy: key)).isSecretlyEqual(to: text) else { return nil }
    }

    func text(signedBy key: ByteSlice) -> String {
        let content = "\(Self.digits(login.number)).w\(Self.digits(issuedAt))"
        let signature = HashAlgorithm.sha256.hmac(of: ByteSlice(content), key: key)
        return signature[0..<Limits.tokenSignatureBytes].array.reduce(into: content + ".") {
            $0 += Self.digits($1 >> 4) + Self.digits($1 & 15)
        }
    }

    private static func digits(_ number: some BinaryInteger) -> String {
        String(number, radix: 16)
    }
}
