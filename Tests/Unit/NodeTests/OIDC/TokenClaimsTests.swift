import MartletModel
import MartletNodeRuntime
import MartletNodeSettings
import Testing

@testable import MartletNode

struct TokenClaimsTests {
    /// Swift's `String` takes the Kelvin sign, U+212A, for a K.
    @Test(arguments: [
        (#""quota":100000000000000000000,"other":[1e999]"#, "ann 2000"),
        (#""exp":1e308,"nbf":-1e308"#, "ann 7258118400000"), (#""exp":-1e308"#, "expired"),
        (#""exp":1e999"#, "not a number"), (#""nbf":18446744073709551616"#, "not valid yet"),
        (#""iss":"\u212a""#, "another issuer"), (#""aud":["\u212a"]"#, "another audience"),
        (#""\u212a":"root""#, "ann 2000"),
    ])
    func claimsAreExact(_ change: String, expected: String) throws {
        var settings = OIDCSettings(issuer: "K", audiences: ["K"], keySource: .file(""))
        settings.userClaim = "K"
        let values = try JSONValue(
            parsing: #"{"iss":"K","aud":"K","K":"ann","exp":2,\#(change)}"#.utf8
        )
        let outcome: String
        do {
            let token = try TokenClaims(values: values).accept(under: settings, at: 1)
            outcome = "\(token.user) \(token.expiresAt)"
        } catch {
            outcome = "\(error)"
        }
        #expect(outcome.contains(expected))
    }
}
