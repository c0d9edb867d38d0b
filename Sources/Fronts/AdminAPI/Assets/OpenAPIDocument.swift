internal import Hummingbird
internal import MartletAPIKit
public import MartletJSON
internal import MartletYAML

/// The API's description, which is written in YAML and served as JSON.
public enum OpenAPIDocument {
    public static func value() throws -> JSONValue {
        let text = String(decoding: EmbeddedFiles.all["openapi.yaml"] ?? [], as: UTF8.self)
        return JSONValue(try YAMLNode.parse(text, depthMax: 32))
    }

    private static let json = Result { try Array(JSON.encode(value())) }

    static func response() throws -> Response { .bytes(try json.get(), type: "application/json") }
}
