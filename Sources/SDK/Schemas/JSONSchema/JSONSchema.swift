internal import MartletModel

/// A JSON Schema as a table of subschemas that refer to each other by index.
///
/// It has the shape in which Confluent's registry compares schemas: each subschema has one kind, a list
/// of types is an `anyOf`, and keywords of different kinds form an `allOf`.
struct JSONSchema: Sendable {
    enum Combinator: String, CaseIterable {
        case allOf, anyOf, oneOf
    }

    /// The limits on a number, a length or a count, by keyword.
    typealias Bounds = [String: Double]

    /// What an object or an array allows beyond the properties or items that it lists.
    struct Remainder {
        /// Whether `additionalProperties` or `additionalItems` is `false`.
        var isForbidden = false
        var additional: Int?
        var unevaluated: Int?
    }

    struct Object {
        var properties: [(name: String, schema: Int, hasDefault: Bool)] = []
        var patterns: [(pattern: String, schema: Int)] = []
        var required: Set<String> = []
        var requiredDependencies: [(name: String, names: Set<String>)] = []
        var schemaDependencies: [(name: String, schema: Int)] = []
        var remainder = Remainder()
        var bounds = Bounds()
    }

    struct List {
        var items: Int?
        var tuple: [Int] = []
        var isUnique = false
        var remainder = Remainder()
        var bounds = Bounds()
    }

    enum Kind {
        case anything
        case nothing

        /// A kind without comparable content: null, boolean, a conditional or a meta-schema.
        case simple(String)
        case string(Bounds, pattern: String?)
        case number(Bounds, isInteger: Bool, multipleOf: Double?)

        /// The values as normalized JSON text.
        case constant(String)
        case enumeration(Set<String>)
        case not(Int)
        case combined(Combinator, [Int])
        indirect case object(Object)
        indirect case array(List)

        /// A `$ref`; after loading, its target is never another reference.
        case reference(Int)
    }

    struct Node {
        var kind = Kind.anything

        /// The comparison steps that reading this node's own keywords costs.
        var weight = 1

        /// Whether it has `"connect.type": "bytes"`, which Kafka Connect writes for decimals.
        var isConnectBytes = false
    }

    let document: JSONValue

    /// The root is the first node.
    let nodes: [Node]

    init(_ text: String, references: [Schema.Reference]) throws {
        document = try JSONValue(schemaText: text.utf8)
        let referenced = references.compactMap { reference -> (String, JSONValue)? in
            guard case .json(let schema) = reference.schema.model else { return nil }
            return (reference.name, schema.document)
        }
        nodes = try JSONSchemaLoader.load(JSONDocuments(root: document, referenced: referenced))
    }

    /// Follows a `$ref`.
    func resolve(_ index: Int) -> Int {
        if case .reference(let target) = nodes[index].kind { target } else { index }
    }

    func kind(_ index: Int) -> Kind { nodes[resolve(index)].kind }

    func acceptsAnything(_ index: Int) -> Bool {
        if case .anything = kind(index) { true } else { false }
    }

    func acceptsNothing(_ index: Int) -> Bool {
        if case .nothing = kind(index) { true } else { false }
    }
}
