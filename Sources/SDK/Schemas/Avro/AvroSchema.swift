internal import MartletModel

/// An Avro schema as a table of types that refer to each other by index.
struct AvroSchema: Sendable {
    enum Primitive: String {
        case null, boolean, int, long, float, double, bytes, string
    }

    enum Kind {
        case primitive(Primitive)
        case record([Field], isError: Bool)
        case enumeration(symbols: [String], default: String?)
        case fixed(size: Int)
        case array(Int)
        case map(Int)
        case union([Int])
    }

    struct Name: Hashable {
        /// Empty for the null namespace.
        let namespace: String
        let simple: String

        var full: String { namespace.isEmpty ? simple : "\(namespace).\(simple)" }

        /// Resolves a name that is relative to `namespace` unless it contains a dot.
        init(_ text: String, in namespace: String) {
            let bytes = text.utf8
            if let dot = bytes.lastIndex(of: UInt8(ascii: ".")) {
                self.namespace = String(decoding: bytes[..<dot], as: UTF8.self)
                simple = String(decoding: bytes[dot...].dropFirst(), as: UTF8.self)
            } else {
                (self.namespace, simple) = (namespace, text)
            }
        }
    }

    struct Node {
        var kind: Kind
        var name: Name?
        var doc: String?
        var aliases: [Name] = []

        /// The attributes that the specification does not reserve, including `logicalType`.
        var properties: [JSONValue.Member] = []
        var logicalType: AvroLogicalType?

        /// The full name of a named type, or else the keyword; unique among a union's branches.
        var label: String { name?.full ?? keyword }

        var keyword: String {
            switch kind {
            case .primitive(let primitive): primitive.rawValue
            case .record: "record"
            case .enumeration: "enum"
            case .fixed: "fixed"
            case .array: "array"
            case .map: "map"
            case .union: "union"
            }
        }
    }

    struct Field {
        var name: String
        var type: Int
        var doc: String?
        var defaultValue: JSONValue?
        var order: String
        var aliases: [String]
        var properties: [JSONValue.Member]
    }

    /// The parsed text, which a schema that references this one parses again into its own table.
    let document: JSONValue
    let nodes: [Node]
    let root: Int

    /// The nodes before this index are defined by referenced schemas.
    let firstOwnNode: Int

    /// Parses a schema; each of `references` may use the types of those before it.
    init(_ text: String, references: [Schema.Reference]) throws(SchemaError) {
        document = try JSONValue(schemaText: text.utf8, allowsComments: true)
        var parser = AvroParser()
        var parsed: Set<String> = []
        for reference in references where parsed.insert(reference.schema.canonical).inserted {
            if case .avro(let schema) = reference.schema.model {
                _ = try parser.type(schema.document, in: "")
            }
        }
        firstOwnNode = parser.nodes.count
        root = try parser.type(document, in: "")
        nodes = parser.nodes
    }
}
