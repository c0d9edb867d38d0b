internal import Hummingbird
internal import MartletAdminAPI
internal import MartletCacheStore
internal import MartletClientCore
internal import MartletController
internal import MartletEtcdFront
internal import MartletEtcdWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletNodeSettings
internal import MartletOperations
internal import MartletServices

/// The tables from which the manual is generated, and which the conformance tests sweep.
///
/// The format is not a public interface.
public enum ProductTables {
    /// The hidden flag that prints them.
    public static let flag = "--dump-tables"

    public static func json() throws -> [UInt8] {
        let admin = try httpServices().compactMap { $0 as? AdminService }.first
        let tables: [String: JSONValue] = [
            "cache_commands": list(Command.allCases.map(\.name)),
            "gateway_routes": .texts(GatewayRoutes.methods.mapValues(\.path)),
            "grpc_methods": list(EtcdMethod.allCases.map(\.path)),
            "http_routes": list(try httpRoutes().sorted()),
            "metrics": .array(Metric.sections.map { section($0.title, of: $0.metrics) }),
            "openapi": try admin?.openAPIDocument() ?? .null,
            "registry_settings": list(SchemaRegistry.settingNames),
            "unsupported_settings": .array(
                UnsupportedBrokerSettings.table.map {
                    .fields(["names": list($0.names), "alternative": .string($0.alternative)])
                }
            ),
        ]
        return JSONWriter().bytes(.fields(tables))
    }

    private static func list(_ texts: [String]) -> JSONValue { .array(texts.map { .string($0) }) }

    private static func section(_ title: String, of metrics: [Metric]) -> JSONValue {
        let rows: [JSONValue] = metrics.map {
            .fields([
                "name": .string($0.name), "kind": .string($0.kind.rawValue),
                "labels": list($0.labels), "help": .string($0.help),
            ])
        }
        return .fields(["title": .string(title), "metrics": .array(rows)])
    }

    private static func httpRoutes() throws -> [String] {
        var routes = HTTPFront.probePaths.map { "GET /\($0)" } + ["GET \(NodeDirectory.path)"]
        let router = Hummingbird.Router(context: HTTPContext.self)
        for service in try httpServices() {
            // The admin API registers each path for every method, in order to answer 405.
            if let admin = service as? AdminService {
                routes += admin.routes.operations
            } else {
                service.addRoutes(to: router)
            }
        }
        return routes + router.routes.filter { $0.method != .head }.map(\.description)
    }

    /// The services of a development node that never starts.
    private static func httpServices() throws -> [any HTTPService] {
        let configuration = try Settings(flags: ["--dev"]).nodeConfiguration()
        let services = NodeServices(
            configuration,
            node: LocalNode { _ in },
            runtime: NodeRuntime(configuration.runtimeSettings, shardCount: 1, fronts: []) { _ in },
            cache: configuration.cacheNode(shardCount: 1),
            log: configuration.log.open(node: configuration.name)
        )
        return configuration.httpServices(services, backups: nil)
    }
}
