/// Why a client's word in a login is none, or does not let it in.
public enum SASLError: Error, Equatable {
    case malformed(String)

    /// The client binds its login to a TLS connection, which was not offered.
    case channelBindingUnsupported

    /// The client wants to act for somebody else.
    case otherIdentity

    /// The password is wrong, or there is no such user.
    case refused

    /// What its client is told; of a password and a user always the same.
    public var sentence: String {
        switch self {
        case .malformed(let reason): reason
        case .channelBindingUnsupported: "channel binding is not supported: use SCRAM without -PLUS"
        case .otherIdentity:
            "the authorization ID or re-authenticated user must match the user name"
        case .refused: "invalid user name or password"
        }
    }
}
