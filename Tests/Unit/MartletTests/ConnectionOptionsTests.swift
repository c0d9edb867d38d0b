import ArgumentParser
import MartletClientCore
import MartletNodeSettings
import Foundation
import Testing

@testable import Martlet
@testable import MartletCLISupport

final class ConnectionOptionsTests {
    private let folder = FileManager.default.temporaryDirectory.appending(path: UUID().uuidString)
        .path
    private var file: String { "\(folder)/contexts.yaml" }

    private static let saved = """
        current-context: prod
        contexts:
          prod:
            etcd-endpoints: [a:1, "https://b:1"]
            cacert: ca.pem
            cert: ~/me.pem
            key: /me.key
            user: alice
            password-file: /alice
            keyspace: orders
          test:
            kafka-endpoints: k:1,k:2
        """

    init() throws {
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        try Self.saved.write(toFile: file, atomically: false, encoding: .utf8)
    }

    deinit { try? FileManager.default.removeItem(atPath: folder) }

    private func settings(
        _ line: String,
        _ service: Service = .etcd,
        environment: [String: String] = [:]
    ) throws -> ConnectionSettings {
        let options = try EtcdOptions.parse(line.split(separator: " ").map(String.init))
        let all = ["MARTLET_CONTEXTS": file, "HOME": "/home/me"].merging(environment) { $1 }
        return try options.shared.settings(
            for: service,
            endpoints: options.endpoints,
            store: ContextStore(environment: all)
        )
    }

    @Test func theCurrentContextProvidesEverything() throws {
        let found = try settings("")
        #expect(try found.addresses().map(\.description) == ["a:1", "b:1"])
        #expect([found.tls.cacert, found.tls.cert] == ["\(folder)/ca.pem", "/home/me/me.pem"])
        #expect([found.user, found.keyspace, found.note] == ["alice", "orders", nil])
        #expect(found.password == .file("/alice"))
    }

    @Test func theFlagOverridesTheVariableWhichOverridesTheFile() throws {
        let environment = ["MARTLET_CONTEXT": "test"]
        #expect(try settings("", .kafka, environment: environment).endpoints == "k:1,k:2")
        #expect(try settings("--context prod", environment: environment).user == "alice")
    }

    @Test func withoutAFileTheDefaultsApply() throws {
        let found = try settings("", .kafka, environment: ["MARTLET_CONTEXTS": "\(folder)/none"])
        #expect([found.endpoints, found.user, found.tls.cacert] == ["127.0.0.1:9092", nil, nil])
    }

    @Test func credentialsGoToTheContextsOwnEndpoints() throws {
        let found = try settings("--endpoints B:1")
        #expect([found.endpoints, found.user, found.note] == ["B:1", "alice", nil])
    }

    @Test(
        arguments: ["--endpoints c:1", "--endpoints a:1 --endpoints c:1", "--endpoints a:2"],
        [true, false]
    )
    func credentialsGoNowhereElse(_ endpoints: String, isNamed: Bool) throws {
        let found = try settings(endpoints + (isNamed ? " --context prod" : ""))
        #expect([found.user, found.tls.cert, found.tls.key] == [nil, nil, nil])
        #expect(found.password == .prompt)
        #expect((found.tls.cacert != nil) == isNamed)
        #expect(found.note?.contains("cert, user") == true)
        #expect(try settings("\(endpoints) --user alice").password == .prompt)
    }

    @Test func anotherUserDoesNotGetTheSavedPassword() throws {
        #expect(try settings("--user bob").password == .prompt)
    }

    @Test(arguments: [
        ("--context prd", "there is no context 'prd'"), ("--timeout 0", "invalid --timeout 0"),
        ("--timeout 9223372036854775807", "invalid --timeout 9223372036854775807"),
    ])
    func invalidSelections(_ line: String, failure: String) {
        #expect(#expect(throws: CLIError.self) { try self.settings(line) }?.failure == failure)
    }

    @Test func theFileSurvivesARoundTrip() throws {
        var list = try ContextList(yaml: Self.saved, path: "f")
        var odd = Context(name: "no: #1")
        odd[.etcdEndpoints] = "[::1]:2379"
        odd[.user] = "null"
        list.contexts.append(odd)
        #expect(try ContextList(yaml: list.yaml, path: "f") == list)
        #expect(try ContextList(yaml: ContextList().yaml, path: "f") == ContextList())
    }

    @Test(arguments: [
        ("contexts:\n  a:\n    usr: x", 3), ("context: {}", 1), ("contexts:\n  - a", 2),
        ("contexts:\n  a:\n    user: [x]", 3), ("contexts:\n\ta: b", 2),
    ])
    func errorsInTheFileHaveALine(_ text: String, line: Int) {
        let error = #expect(throws: CLIError.self) { try ContextList(yaml: text, path: "f") }
        #expect(error?.failure == "invalid contexts file f:\(line)")
    }

    private func endpoints(_ text: String) throws -> [String] {
        try EndpointList.parse(text, of: .etcd, option: "-e", hasTLS: false).map(\.description)
    }

    @Test func endpointsMayBeURLs() throws {
        #expect(
            try endpoints("http://10.0.0.1:2379/, [::1]:1,:2379")
                == ["10.0.0.1:2379", "[::1]:1", "127.0.0.1:2379"]
        )
    }

    @Test(arguments: [
        ("", "'' is not an address"), ("a", "'a' is not an address"),
        ("a:0", "'a:0' is not an address"), ("a:65536", "'a:65536' is not an address"),
        ("a:+1", "'a:+1' is not an address"), ("http://a:1/b", "'a:1/b' is not an address"),
        ("https://a:1", "'https://a:1' asks for TLS"),
    ])
    func invalidEndpoints(_ text: String, failure: String) {
        #expect(#expect(throws: CLIError.self) { try self.endpoints(text) }?.failure == failure)
    }
}
