public import MartletModel

/// The one message of PLAIN (RFC 4616): for whom, who, and the password itself.
public struct PlainMessage: Sendable, Equatable {
    public var user: String
    public var password: ByteSlice

    public init(user: String, password: ByteSlice) {
        self.user = user
        self.password = password
    }

    public init(decoding message: ByteSlice) throws(SASLError) {
        let parts = message.parts(between: 0)
        guard parts.count == 3, !parts[1].isEmpty, !parts[2].isEmpty else {
            throw .malformed(
                "invalid PLAIN message: expected authzid, user and password separated by NUL"
            )
        }
        guard let user = parts[1].soundText else {
            throw .malformed("the user name is not valid UTF-8")
        }
        guard parts[0].isEmpty || parts[0] == parts[1] else { throw .otherIdentity }
        self.init(user: user, password: parts[2])
    }

    public var encoded: ByteSlice { ByteSlice([0] + Array(user.utf8) + [0] + password.array) }
}

extension ByteSlice {
    /// What stands between the separators: one part more than there are separators.
    func parts(between separator: UInt8) -> [ByteSlice] {
        var parts: [ByteSlice] = []
        var start = 0
        for place in 0..<count where self[place] == separator {
            parts.append(self[start..<place])
            start = place + 1
        }
        return parts + [self[start..<count]]
    }

    /// Nil if the bytes are not UTF-8: a repaired name would be another's.
    ///
    /// It is also nil if the name is too costly to compare.
    var soundText: String? { hasLongCombiningRun ? nil : String(validating: array, as: UTF8.self) }
}
