import MartletNodeSettings
import MartletResources
import Testing

@testable import Martlet
@testable import MartletCLISupport
@testable import MartletClusterCommands

@Suite struct ManifestFileTests {
    private func parse(_ text: String) throws(CLIError) -> [TenantResource] {
        try ManifestFile.parse(text, file: "a.yaml", environment: ["SECRET": "s3"])
    }

    @Test func valuesAreReadAsWritten() throws {
        let tenants = try parse(
            """
            topics: [{name: 007, settings: {retention.ms: -1, unclean: no}}]\r
            tenants:\r
              - name: acme\r
                quotas: {write-rate: 1MiB/s}\r
                users: [{name: ann, password-env: SECRET}]\r
                acls: [{deny: "*", operations: [read, WRITE], transactional-id-prefix: a}]\r
            """
        )
        #expect(tenants.map(\.name) == [nil, "acme"])
        #expect(
            tenants[0].topics == [
                TopicResource(name: "007", settings: ["retention.ms": "-1", "unclean": "no"])
            ]
        )
        #expect(tenants[1].quotas == ["write-rate": 1 << 20])
        #expect(tenants[1].users == [UserResource(name: "ann", password: "s3")])
        #expect(
            tenants[1].acls?.map(\.description) == [
                "*: deny read on transactional-id prefix a",
                "*: deny write on transactional-id prefix a",
            ]
        )
    }

    @Test(arguments: [
        ("", "a.yaml:1: invalid document"),
        ("topics:", "a.yaml:1: invalid topics"),
        ("topics:\n  - name: a\n  - name: a b", "a.yaml:3: invalid topics[1]"),
        ("users: [{name: a, password: b}]", "a.yaml:1: unknown field 'users[0].password'"),
        (
            "users: [{name: a, password-env: UNSET}]",
            "a.yaml:1: invalid users[0].password-env"
        ),
        ("users: [{name: acme/a}]", "a.yaml:1: invalid users[0]"),
        ("quotas:\n  storage: 10Gb", "a.yaml:2: invalid quotas.storage '10Gb'"),
        ("acls: [{allow: a, operations: [read], cluster: false}]", "a.yaml:1: invalid acls[0]"),
        ("acls: [{allow: a, deny: a, operations: [read], topic: t}]", "a.yaml:1: invalid acls[0]"),
    ])
    func mistakesNameTheirPlace(text: String, failure: String) {
        let error = #expect(throws: CLIError.self) { try parse(text) }
        #expect(error?.failure == failure)
    }
}
