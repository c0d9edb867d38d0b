import FoundationEssentials
import Testing

@testable import MartletOperator

@Suite struct ConfigurationTests {
    private func load(user: String, context: String? = nil) throws -> KubernetesConfiguration {
        let file = FileManager.default.temporaryDirectory.appending(path: "kubeconfig-\(UUID())")
        defer { try? FileManager.default.removeItem(at: file) }
        let text = """
            current-context: one
            contexts:
              - {name: one, context: {cluster: c, user: u}}
              - {name: two, context: {cluster: c, user: u, namespace: team}}
            clusters: [{name: c, cluster: {server: "https://api.invalid:6443/"}}]
            users: [{name: u, user: \(user)}]
            """
        try Data(text.replacing("\n", with: "\r\n").utf8).write(to: file)
        return try .kubeconfig(at: file.path(), context: context)
    }

    @Test func aContextSelectsTheServerLoginAndNamespace() throws {
        let current = try load(user: "{token: abc}")
        #expect((current.server, current.namespace) == ("https://api.invalid:6443", "default"))
        #expect(try current.authorization() == "Bearer abc")
        let other = try load(user: "{tokenFile: token}", context: "two")
        #expect(other.namespace == "team")
        let folder = FileManager.default.temporaryDirectory
        #expect(other.token == .file(folder.appending(path: "token").path()))
    }

    @Test(arguments: [
        ("{exec: {command: aws}}", "'exec' is not supported"),
        ("{client-certificate-data: 'secret!'}", "client-certificate-data is not base64"),
        ("{client-certificate-data: c2VjcmV0}", "client-certificate is not a PEM certificate"),
    ])
    func anUnusableLoginIsNamedButNotQuoted(user: String, expected: String) {
        let error = #expect(throws: KubernetesConfiguration.Failure.self) { try load(user: user) }
        #expect(error?.description.contains(expected) == true)
        #expect(error?.description.contains("secret") == false)
    }

    @Test func outsideAPodThereIsNoDefault() {
        #expect(throws: KubernetesConfiguration.Failure.self) {
            try KubernetesConfiguration.inCluster(environment: [:])
        }
    }

    @Test func quantitiesAreWholeNumbers() {
        let valid = ["500", "10Gi", "10GiB", "1.5G", "2 MiB", "5k"].map(Quantity.parse)
        #expect(valid == [500, 10 << 30, 10 << 30, 1_500_000_000, 2 << 20, 5_000])
        let invalid = ["", "-1", "1.5", "100m", "Gi", "1,000", "1ki", "99999999Pi"]
        #expect(invalid.compactMap(Quantity.parse) == [])
    }
}
