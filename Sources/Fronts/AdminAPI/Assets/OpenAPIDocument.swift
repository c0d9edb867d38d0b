internal import HTTPTypes
internal import Hummingbird
internal import MartletFormats
public import MartletModel
internal import MartletOperations
internal import MartletResources
internal import Synchronization

/// The API's description, which is served as JSON: `openapi.yaml`, completed with what the routes declare.
final class OpenAPIDocument: Sendable {
    private let routes: [String: [RouteTable.Method: RouteTable.Route]]
    private let json = Mutex<[UInt8]?>(nil)

    init(_ routes: [String: [RouteTable.Method: RouteTable.Route]]) { self.routes = routes }

    /// Throws if a body's type has no schema, such as an enum that is not `CaseIterable`.
    func value() throws -> JSONValue {
        let text = String(decoding: EmbeddedFiles.all["openapi.yaml"] ?? [], as: UTF8.self)
        let written = JSONValue(try YAMLNode.parse(text, depthMax: 32))
        let schemas = BodySchemas(naming: written["components"]?["schemas"] ?? [:])
        let shared = written["components"]?["parameters"] ?? [:]
        var paths = written["paths"]?.members ?? []
        for (index, path) in paths.enumerated() {
            var item = path.value.members ?? []
            for (slot, operation) in item.enumerated() {
                guard let method = RouteTable.Method(operation.key.uppercased()),
                    let route = routes[String(path.key.dropFirst())]?[method]
                else { continue }
                var fields = operation.value.fields
                let listed = fields["parameters"]?.elements ?? []
                let others = Self.parameters(
                    of: route,
                    at: path.key,
                    besides: listed + (path.value["parameters"]?.elements ?? []),
                    among: shared
                )
                fields["parameters"] = .array(listed + others)
                item[slot].value = .fields(fields)
                item[slot].value.fill(from: try Self.bodies(of: route, operation.value, schemas))
            }
            paths[index].value = .object(item)
        }
        var document: JSONValue = ["paths": .object(paths)]
        document.fill(from: written)
        document.fill(from: ["components": ["schemas": schemas.named]])
        return document
    }

    /// The order of a schema's properties is kept, because the console's forms follow it.
    func response() throws -> Response {
        let bytes = try json.withLock { json in
            let bytes = try json ?? JSONWriter().bytes(value())
            json = bytes
            return bytes
        }
        return .bytes(bytes, type: "application/json")
    }

    /// References to the first shared parameter of each name that the route takes and `listed` lacks.
    private static func parameters(
        of route: RouteTable.Route,
        at path: String,
        besides listed: [JSONValue],
        among shared: JSONValue
    ) -> [JSONValue] {
        func label(of parameter: JSONValue) -> String {
            let key = parameter["$ref"]?.string?.split(separator: "/").last
            let resolved = key.flatMap { shared[String($0)] } ?? parameter
            let name = resolved["name"]?.string ?? ""
            return resolved["in"] == "path" ? "{\(name)}" : name
        }
        let variables = path.split(separator: "/").filter { $0.hasPrefix("{") }.map(String.init)
        var missing = Set(variables + (route.query ?? [])).subtracting(listed.map(label))
        return (shared.members ?? []).filter { missing.remove(label(of: $0.value)) != nil }
            .map { .reference(to: "parameters/\($0.key)") }
    }

    /// An operation's request body and responses; a route that declares no result may have a written one.
    private static func bodies(
        of route: RouteTable.Route,
        _ written: JSONValue,
        _ schemas: BodySchemas
    ) throws -> JSONValue {
        func content(_ schema: JSONValue) -> JSONValue { ["application/json": ["schema": schema]] }
        var responses = ["default": JSONValue.reference(to: "responses/Error")]
        let status = ["200", "201"].first { written["responses"]?[$0] != nil }
        let hasDryRun = route.query?.contains("accept") == true
        if let type = route.responseType {
            var result = try schemas.schema(of: type, isRequest: false)
            if hasDryRun { result = ["anyOf": [result, .reference(to: "schemas/DryRun")]] }
            responses[status ?? "200"] = ["description": "The result.", "content": content(result)]
        } else if status == nil {
            if hasDryRun { responses["200"] = .reference(to: "responses/Plan") }
            responses["204"] = ["description": "Done."]
        }
        let request: JSONValue? = try route.requestType.map {
            ["required": true, "content": content(try schemas.schema(of: $0, isRequest: true))]
        }
        return ["requestBody": request, "responses": .fields(responses)]
    }
}

extension AdminService {
    public func openAPIDocument() throws -> JSONValue { try OpenAPIDocument(routes.routes).value() }
}

extension JSONValue {
    static func reference(to component: String) -> JSONValue {
        ["$ref": .string("#/components/" + component)]
    }
}
