internal import Hummingbird
internal import MartletAPIKit
public import MartletJSON
internal import MartletResources
internal import MartletYAML

/// The API's description, which is served as JSON: `openapi.yaml`, completed with what the code declares.
public enum OpenAPIDocument {
    public static func value() throws -> JSONValue {
        let text = String(decoding: EmbeddedFiles.all["openapi.yaml"] ?? [], as: UTF8.self)
        var document = JSONValue(try YAMLNode.parse(text, depthMax: 32))
        let failure: JSONValue = [
            "responses": ["default": ["$ref": "#/components/responses/Error"]]
        ]
        let paths = document["paths"]?.fields.mapValues { item in
            JSONValue.fields(
                item.fields.filter { $0.key != "parameters" }.mapValues { _ in failure }
            )
        }
        document.fill(from: ["paths": .fields(paths ?? [:]), "components": ["schemas": schemas]])
        return document
    }

    private static let schemas: JSONValue = [
        "ACL": ACLRule.schema,
        "CachePrefixResource": CachePrefixResource.schema,
        "KeyspaceResource": KeyspaceResource.schema,
        "QuotaName": ["enum": .strings(QuotaLimits.names(ofUser: false))],
        "TopicResource": TopicResource.schema,
    ]

    private static let json = Result { try Array(JSON.encode(value())) }

    static func response() throws -> Response { .bytes(try json.get(), type: "application/json") }
}

extension DeclaredResource {
    /// The JSON Schema of the resource in a request.
    static var schema: JSONValue {
        [
            "type": "object", "additionalProperties": false,
            "required": .strings(fields.filter { $0.presence == .required }.map(\.name)),
            "properties": .object(fields.map { JSONValue.Member($0.name, $0.schema) }),
        ]
    }
}
