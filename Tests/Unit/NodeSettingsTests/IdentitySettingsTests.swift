import MartletNodeSettings
import Testing

@Suite struct IdentitySettingsTests {
    private let oidc = "--dev --oidc-issuer i --oidc-audience a,b"
    private let tls = "--cert-file c --key-file k"

    @Test(arguments: ["https://example.org/k", "http://127.0.0.1:1/k", "http://[::1]/k"])
    func keysComeByHTTPSOrFromLoopback(url: String) throws {
        let expected = OIDCSettings(issuer: "i", audiences: ["a", "b"], keySource: .url(url))
        #expect(try node("\(oidc) --oidc-jwks \(url)").oidc == expected)
    }

    @Test(arguments: [
        ("", "requires --oidc-jwks"), ("--oidc-jwks http://example.org/k", "only on loopback"),
        ("--oidc-jwks http://127.example.org/k", "only on loopback"),
        ("--oidc-jwks https://u:p@example.org/k", "user name or password"),
        ("--oidc-jwks ftp://example.org/k", "expected https://"),
        ("--oidc-jwks f --oidc-tenant-claim=", "is empty"),
        ("--oidc-jwks f --oidc-jwks-refresh 1ms", "at least 1s"),
    ])
    func invalidOIDCSettingsAreExplained(flags: String, fragment: String) {
        expectError(fragment, "\(oidc) \(flags)")
    }

    @Test func memberIDsCannotBeVerifiedWithoutPeerTLS() {
        expectError("--peer-cert-file", "--dev --peer-verify-member-id")
    }

    @Test(arguments: [
        ("", "default=password", "default=password"),
        ("--kafka-auth none", "default=password", "default=none"),
        ("", "default=none,default=password", "default=password"),
        ("", "default=none,external=password", "default=none"),
        ("", "internal=none,external=password", "default=password"),
        ("--client-ca-file a", "default=none", "default=certificate"),
        ("--client-ca-file a", "default=password", "default=password"),
        ("--listener protocol=kafka,address=h:1,auth=none", "default=password", "default=none"),
        ("--listener protocol=kafka,address=h:1,name=x", "x=password,y=none", "x=password"),
    ])
    func aListenerWithoutAModeInheritsOne(flags: String, cluster: String, expected: String) throws {
        let modes = try #require(KafkaAuthModes(cluster))
        let joined = try node("--dev \(tls) \(flags)").inheriting(modes)
        #expect(KafkaAuthModes(of: joined).text == expected)
    }

    @Test func certificatesCannotBeInheritedWithoutACA() throws {
        let modes = try #require(KafkaAuthModes("default=certificate"))
        let error = #expect(throws: CLIError.self) { try node("--dev \(tls)").inheriting(modes) }
        #expect(error?.fix.contains("--client-ca-file") == true)
    }

    @Test func theStrictestModesSurviveTheLimit() {
        let text = (0..<100).map { "a\($0)=none," }.joined() + "z=password"
        #expect(KafkaAuthModes(text)?.text.hasSuffix("z=password") == true)
        #expect(KafkaAuthModes("default=unknown") == nil)
    }
}
