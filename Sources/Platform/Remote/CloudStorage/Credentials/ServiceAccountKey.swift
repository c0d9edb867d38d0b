internal import Crypto
internal import CryptoExtras
internal import FoundationEssentials
internal import MartletHost
internal import MartletModel

/// The JSON key file of a Google service account, whose errors quote nothing from it.
struct ServiceAccountKey: Sendable {
    private static let scope = "https://www.googleapis.com/auth/devstorage.read_write"
    private static let audience = "https://oauth2.googleapis.com/token"

    /// The longest that Google accepts.
    private static let lifetimeSeconds: Int64 = 3_600

    let tokenURL: String
    private let path: String
    private let email: String
    private let keyID: String?
    private let key: _RSA.Signing.PrivateKey

    init(path: String) throws(CLIError) {
        let text = try TextFile.read(path)
        let fields = try? BoundedDecoder().parse(text.utf8)
        guard let fields, fields["type"]?.string == "service_account",
            let email = fields["client_email"]?.string, let url = fields["token_uri"]?.string,
            let pem = fields["private_key"]?.string,
            let key = try? _RSA.Signing.PrivateKey(pemRepresentation: pem)
        else {
            throw CLIError(
                failure: "\(path) is not a valid key of a Google service account",
                cause: "expected JSON with client_email, private_key, token_uri and the type "
                    + "service_account; other types are not supported",
                fix: "create a JSON key, or use --object-store-auth workload|instance"
            )
        }
        tokenURL = try TokenService.secureURL(url, label: "token_uri of \(path)")
        keyID = fields["private_key_id"]?.string
        self.path = path
        self.email = email
        self.key = key
    }

    /// Signs a JWT that `tokenURL` exchanges for an access token (RFC 7523).
    ///
    /// It reads the file again, in case the key was rotated, unless that is a pipe.
    func assertion() throws(CLIError) -> String {
        let current = try TextFile.isSpecial(path) ? self : Self(path: path)
        let now = Date.now.milliseconds / 1_000
        let header: JSONValue = [
            "alg": "RS256", "typ": "JWT", "kid": current.keyID.map(JSONValue.string),
        ]
        let claims: JSONValue = [
            "iss": .string(current.email), "scope": .string(Self.scope),
            "aud": .string(Self.audience),
            "iat": .integer(now), "exp": .integer(now + Self.lifetimeSeconds),
        ]
        let signed = [header, claims].map { Self.encode(JSONWriter().bytes($0)) }.joined(
            separator: "."
        )
        guard
            let signature = try? current.key.signature(
                for: Data(signed.utf8),
                padding: .insecurePKCS1v1_5
            )
        else {
            throw CLIError(
                failure: "cannot sign with the key in \(path)",
                cause: "it is damaged",
                fix: "create a new key"
            )
        }
        return "\(signed).\(Self.encode(Array(signature.rawRepresentation)))"
    }

    private static func encode(_ bytes: [UInt8]) -> String {
        Base64.encode(ByteSlice(bytes)).text.replacing("+", with: "-").replacing("/", with: "_")
            .replacing("=", with: "")
    }
}
