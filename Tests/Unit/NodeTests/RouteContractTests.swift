import HTTPTypes
import MartletAPIKit
import MartletJSON
import MartletNodeClient
import MartletNodeRuntime
import MartletNodeSettings
import Testing

@testable import MartletAdminAPI
@testable import MartletNode

@Suite struct RouteContractTests {
    private let document: JSONValue

    init() throws { document = try OpenAPIDocument.value() }

    private func queryNames(_ item: JSONValue?) -> [String] {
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
        var described = ["get /openapi.json []"]
        for (path, item) in document["paths"]?.fields ?? [:] {
            for (method, operation) in item.fields where method != "parameters" {
                described.append(
                    "\(method) \(path) \((queryNames(item) + queryNames(operation)).sorted())"
                )
            }
        }
        #expect(Set(served).symmetricDifference(described) == [])
    }
}
