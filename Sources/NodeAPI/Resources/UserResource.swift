internal import MartletController
internal import MartletHost

/// A user that logs in with a password.
public struct UserResource: DeclaredResource, CollectedResource, Equatable, CustomStringConvertible
{
    public static let collection = "users"
    public static let fields: [ResourceField] = [
        .init("name", .string, .required, "The name, without the tenant.", isIdentity: true),
        .init(
            "password",
            .string,
            .optional,
            "A new user needs one. If it is omitted, an existing user keeps its password.",
            isSensitive: true,
            isWriteOnly: true,
            flag: .init(
                name: "new-password-file",
                help: "Read the user's password from the first line of this file.",
                valueName: "file",
                syntax: .secretFile
            )
        ),
    ]

    private static let passwordBytesMax = 1_024

    public var name: String

    /// Nil keeps the password of an existing user.
    public var password: String?

    /// The password with which `apply` creates the user; it never changes an existing user's.
    public var initialPassword: String?

    public init(name: String, password: String? = nil) {
        self.name = name
        self.password = password
    }

    /// Returns 192 random bits in hexadecimal.
    public static func generatePassword() -> String {
        (0..<48).map { _ in String(Int.random(in: 0..<16), radix: 16) }.joined()
    }

    /// Keeps the password out of logs.
    public var description: String { "user \(name)" }

    public func validate() throws(ManifestError) {
        try Self.validate(name: name)
        // With a slash, a cluster admin would change a user of the tenant that the prefix names.
        guard !name.utf8.contains(UInt8(ascii: "/")) else {
            throw ManifestError(
                "invalid user name '\(Redaction.user(name))': declare a user under its tenant, without a prefix"
            )
        }
        for case let password? in [password, initialPassword] {
            try Self.validate(password: password)
        }
    }

    /// SASL/PLAIN separates its fields by NUL.
    public static func validate(password: String) throws(ManifestError) {
        guard (1...passwordBytesMax).contains(password.utf8.count), !password.utf8.contains(0)
        else {
            throw ManifestError("a password has 1 to \(passwordBytesMax) bytes, and no NUL")
        }
    }

    public static func validate(name: String) throws(ManifestError) {
        guard UserRecord.isSound(name) else {
            throw ManifestError("a user name has 1 to 255 bytes, and no control characters")
        }
    }
}
