import HTTPTypes
import MartletModel
import MartletNodeRuntime
import MartletNodeSettings
import MartletOperations
import Testing

@testable import MartletAdminAPI
@testable import MartletNode

@Suite struct RouteContractTests {
    private func queryNames(_ item: JSONValue?, in document: JSONValue) -> [String] {
        (item?["parameters"]?.elements ?? []).compactMap { parameter in
            let name = parameter["$ref"]?.string?.split(separator: "/").last
            let resolved =
                name.flatMap { document["components"]?["parameters"]?[String($0)] } ?? parameter
            return resolved["in"]?.string == "query" ? resolved["name"]?.string : nil
        }
    }

    @Test func theRoutesAndTheirParametersAreThoseOfTheDocument() throws {
        let node = LocalNode { _ in preconditionFailure() }
        let configuration = try Settings(flags: ["--dev"]).nodeConfiguration()
        let runtime = NodeRuntime(configuration.runtimeSettings, shardCount: 1, fronts: []) { _ in }
        let log = configuration.log.open(node: "n1")
        let services = NodeServices(
            configuration,
            node: node,
            runtime: runtime,
            cache: configuration.cacheNode(shardCount: 1),
            log: log
        )
        let options = AdminService.Options(nodeName: "", version: "")
        let table = AdminService(
            services.authenticator,
            options,
            largeWork: services.largeWork,
            services: services.routes
        ).routes
        let served = table.routes.flatMap { path, routes in
            routes.map {
                "\($0.key.rawValue.lowercased()) /\(path) \(($0.value.query ?? []).sorted())"
            }
        }
        let document = try OpenAPIDocument(table.routes).value()
        var described = ["get /openapi.json []"]
        for (path, item) in document["paths"]?.fields ?? [:] {
            for (method, operation) in item.fields where method != "parameters" {
                let names = queryNames(item, in: document) + queryNames(operation, in: document)
                described.append("\(method) \(path) \(names.sorted())")
            }
        }
        #expect(Set(served).symmetricDifference(described) == [])
        let schemas = document["components"]?["schemas"]?.fields ?? [:]
        #expect(!schemas.isEmpty && schemas.flatMap { untyped($1, at: $0) } == [])
    }

    /// Finds what is written about a Swift type or property that has been renamed.
    private func untyped(_ schema: JSONValue, at path: String) -> [String] {
        let isTyped = ["type", "$ref", "anyOf", "enum"].contains { schema[$0] != nil }
        var parts = schema["properties"]?.fields ?? [:]
        if let items = schema["items"] { parts["[]"] = items }
        return (isTyped ? [] : [path]) + parts.flatMap { untyped($1, at: "\(path).\($0)") }
    }
}
