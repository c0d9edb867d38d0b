internal import MartletBytes
internal import MartletCryptography
internal import MartletModel

/// What a client shows instead of its password: who has logged in, and when.
///
///     login.time.signature, in hexadecimal digits; a wall-clock time has the prefix "w"
///
/// It is signed with a key that all nodes have, so each of them can tell that it is sound, and none must
/// remember it (ADR 16).
struct LoginToken: Equatable {
    enum IssueTime: Equatable {
        /// Milliseconds since the Unix epoch.
        case wallClock(Int64)

        /// The form below `FeatureLevel.integrity`. An idle keyspace's time falls back when a node restarts.
        case groupTime(GroupTime)
    }

    var login: Login
    var issuedAt: IssueTime

    init(login: Login, issuedAt: IssueTime) {
        self.login = login
        self.issuedAt = issuedAt
    }

    /// Nil if it is none, or was not signed with the key.
    init?(_ text: ByteSlice, signedBy key: ByteSlice) {
        let parts = text.screenedText.split(separator: ".", omittingEmptySubsequences: false)
        guard !key.isEmpty, parts.count == 3, let login = UInt64(parts[0], radix: 16) else {
            return nil
        }
        let isWallClock = parts[1].first == "w"
        guard let time = Int64(parts[1].dropFirst(isWallClock ? 1 : 0), radix: 16), time >= 0 else {
            return nil
        }
        self.init(
            login: Login(login),
            issuedAt: isWallClock ? .wallClock(time) : .groupTime(GroupTime(time))
        )
        guard ByteSlice(self.text(signedBy: key)).isSecretlyEqual(to: text) else { return nil }
    }

    func text(signedBy key: ByteSlice) -> String {
        let time =
            switch issuedAt {
            case .wallClock(let milliseconds): "w" + Self.digits(milliseconds)
            case .groupTime(let time): Self.digits(time.number)
            }
        let content = "\(Self.digits(login.number)).\(time)"
        let signature = HashAlgorithm.sha256.hmac(of: ByteSlice(content), key: key)
        return signature[0..<Limits.tokenSignatureBytes].array.reduce(into: content + ".") {
            $0 += Self.digits($1 >> 4) + Self.digits($1 & 15)
        }
    }

    private static func digits(_ number: some BinaryInteger) -> String {
        String(number, radix: 16)
    }
}
