internal import MartletBytes
internal import MartletCredentials
internal import MartletDigests
internal import MartletModel

/// What a client shows instead of its password: who has logged in, and when.
///
///     login.time.signature, in hexadecimal digits
///
/// It is signed with a key that all nodes have, so each of them can tell that it is sound, and none must
/// remember it (ADR 16).
struct LoginToken: Equatable {
    var login: Login

    /// In the keyspace's own time, which all nodes have, whatever their clocks say.
    var issuedAt: GroupTime

    init(login: Login, issuedAt: GroupTime) {
        self.login = login
        self.issuedAt = issuedAt
    }

    /// Nil if it is none, or was not signed with the key.
    init?(_ text: ByteSlice, signedBy key: ByteSlice) {
        let parts = text.screenedText.split(separator: ".", omittingEmptySubsequences: false)
        guard !key.isEmpty, parts.count == 3, let login = UInt64(parts[0], radix: 16),
            let time = Int64(parts[1], radix: 16)
        else { return nil }
        self.init(login: Login(login), issuedAt: GroupTime(time))
        guard ByteSlice(self.text(signedBy: key)).isSecretlyEqual(to: text) else { return nil }
    }

    func text(signedBy key: ByteSlice) -> String {
        let content = "\(Self.digits(login.number)).\(Self.digits(issuedAt.number))"
        let signature = HashAlgorithm.sha256.hmac(of: ByteSlice(content), key: key)
        return signature[0..<Limits.tokenSignatureBytes].array.reduce(into: content + ".") {
            $0 += Self.digits($1 >> 4) + Self.digits($1 & 15)
        }
    }

    private static func digits(_ number: some BinaryInteger) -> String {
        String(number, radix: 16)
    }
}
