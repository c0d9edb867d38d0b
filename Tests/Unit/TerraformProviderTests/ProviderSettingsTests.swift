import MartletAdminClient
import MartletClientCore
import Testing

@testable import MartletTerraformProvider

@Suite struct ProviderSettingsTests {
    private static let environment = [
        "MARTLET_HTTP_ENDPOINTS": "https://a, https://[::1]:8443/", "MARTLET_USER": "env",
        "MARTLET_PASSWORD": "secret",
    ]

    private func configuration(_ block: Object) throws -> AdminClient.Configuration {
        try ProviderSettings(block: block, environment: Self.environment).configuration()
    }

    @Test func theEnvironmentFillsInWhatTheBlockOmits() throws {
        let defaults = try configuration([:])
        #expect(
            defaults.endpoints == [
                Endpoint(host: "a", port: 443), Endpoint(host: "::1", port: 8443),
            ]
        )
        #expect(defaults.credentials == .password(user: "env", password: "secret"))
        #expect(try configuration(["token": .string("t\n")]).credentials == .token("t"))
        let named = try configuration(["user": .string("own")])
        #expect(named.credentials == .password(user: "own", password: "secret"))
    }

    @Test(arguments: [
        [], ["a:8080"], ["ftp://a"], ["https://"], ["https://a:0"], ["https://a:70000"],
        ["https://a/api"], ["https://root:secret@a"], ["https://a", "http://b"],
    ])
    func invalidEndpointsAreRejectedWithoutBeingQuoted(urls: [String]) {
        let problem = #expect(throws: Problem.self) {
            try configuration(["endpoints": .list(urls.map(Value.string))])
        }
        #expect(problem?.attribute == "endpoints" && problem?.detail.contains("secret") == false)
    }

    @Test(
        arguments: [
            ["user": .string("a"), "token": .string("t")], ["ca_certificate": .string("ca.pem")],
            ["client_key": .string("k")], ["retry_seconds": .integer(-1)],
            ["endpoints": .list([.string("http://a")]), "ca_certificate": .string("pem")],
        ] as [Object]
    )
    func contradictorySettingsAreRejected(block: Object) {
        #expect(throws: Problem.self) { try configuration(block) }
    }
}
