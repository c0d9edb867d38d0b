internal import MartletModel

/// Validates the keywords of a JSON Schema (drafts 4 to 2020-12) and builds its table of subschemas.
///
/// Subschemas are queued instead of loaded recursively, because chains of `$ref` have any length.
struct JSONSchemaLoader {
    private typealias Kind = JSONSchema.Kind

    /// The keywords from which a type is inferred when `type` does not name it.
    private static let keywordsByType: [(type: String, keywords: [String])] = [
        (
            "array",
            [
                "items", "prefixItems", "additionalItems", "unevaluatedItems", "minItems",
                "maxItems", "uniqueItems", "contains", "minContains", "maxContains",
            ]
        ),
        (
            "object",
            [
                "properties", "required", "minProperties", "maxProperties", "dependencies",
                "dependentRequired", "dependentSchemas", "patternProperties",
                "additionalProperties", "unevaluatedProperties", "propertyNames",
            ]
        ),
        ("number", ["minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf"]),
        ("string", ["minLength", "maxLength", "pattern", "format"]),
    ]

    private let documents: JSONDocuments
    private var nodes: [JSONSchema.Node] = []
    private var nodeOfLocation: [Int: Int] = [:]
    private var queue: [(location: Int, node: Int)] = []

    /// The location being loaded, and its keywords.
    private var location = 0
    private var keywords: [String: JSONValue] = [:]

    static func load(_ documents: JSONDocuments) throws -> [JSONSchema.Node] {
        var loader = JSONSchemaLoader(documents: documents)
        _ = loader.node(at: 0)
        while let (location, node) = loader.queue.popLast() {
            try loader.load(location, into: node)
        }
        try loader.shortenReferences()
        return loader.nodes
    }

    private init(documents: JSONDocuments) { self.documents = documents }

    private var isModern: Bool { documents.locations[location].isModern }

    private mutating func node(at location: Int) -> Int {
        if let node = nodeOfLocation[location] { return node }
        nodeOfLocation[location] = nodes.count
        queue.append((location, nodes.count))
        nodes.append(.init())
        return nodes.count - 1
    }

    private mutating func load(_ location: Int, into index: Int) throws {
        self.location = location
        let value = documents.locations[location].value
        if case .bool(let accepts) = value {
            nodes[index].kind = accepts ? .anything : .nothing
            return
        }
        guard let members = value.members else {
            throw SchemaError(
                "\(documents.path(of: location).quoted) must be an object or a boolean"
            )
        }
        keywords = Dictionary(members.map { ($0.key, $0.value) }) { $1 }
        let first = nodes.count
        let kind = combine(.allOf, try kinds()) ?? .anything
        nodes[index].kind = kind
        nodes[index].isConnectBytes = keywords["connect.type"] == .string("bytes")
        for node in [index] + (first..<nodes.count) { nodes[node].weight = nodes[node].kind.weight }
    }

    /// Returns a single kind as it is, and wraps several in a new combination.
    private mutating func combine(_ combinator: JSONSchema.Combinator, _ kinds: [Kind]) -> Kind? {
        guard kinds.count > 1 else { return kinds.first }
        nodes += kinds.map { .init(kind: $0) }
        return .combined(combinator, Array(nodes.indices.suffix(kinds.count)))
    }

    private mutating func kinds() throws -> [Kind] {
        var kinds: [Kind] = []
        for keyword in isModern ? ["$ref", "$dynamicRef", "$recursiveRef"] : ["$ref"] {
            if let uri = try read(keyword, "a string", \.string) {
                kinds.append(try reference(uri))
            }
        }
        // Before draft 2019-09, the keywords beside a reference are ignored.
        if !isModern, !kinds.isEmpty { return kinds }
        if let values = try read("enum", "an array", \.elements) {
            kinds.append(.enumeration(Set(values.map(\.withSortedKeys.text))))
        }
        for combinator in JSONSchema.Combinator.allCases {
            if let branches = try subschemas(in: combinator.rawValue, mergesDuplicates: true) {
                kinds.append(.combined(combinator, branches))
            }
        }
        if let negated = try subschema("not") { kinds.append(.not(negated)) }
        if let value = keywords["const"] { kinds.append(.constant(value.withSortedKeys.text)) }
        let types = try read("type", "a string or an array of strings") {
            $0.strings?.uniqued() ?? $0.string.map { [$0] }
        }
        let typed = try (types ?? []).map { try kind(ofType: $0) }
        if let kind = combine(.anyOf, typed) { kinds.append(kind) }
        let named = Set((types ?? []).map { $0 == "integer" ? "number" : $0 })
        for (type, own) in Self.keywordsByType
        where !named.contains(type) && own.contains(where: { keywords[$0] != nil }) {
            kinds.append(try kind(ofType: type))
        }
        if try !["if", "then", "else"].compactMap({ try subschema($0) }).isEmpty {
            kinds.append(.simple("a conditional"))
        }
        return kinds
    }

    private mutating func reference(_ uri: String) throws -> Kind {
        if let target = documents.target(of: uri, from: location) {
            return .reference(node(at: target))
        }
        if ["http", "https"].contains(where: { uri.hasPrefix("\($0)://json-schema.org/draft") }) {
            return .simple(uri.quoted)
        }
        throw SchemaError(
            "cannot resolve $ref \(uri.quoted) at \(documents.path(of: location).quoted): it must "
                + "point into this schema or one of its references, because nothing is fetched"
        )
    }

    private mutating func kind(ofType type: String) throws -> Kind {
        switch type {
        case "null", "boolean": return .simple(type)
        case "object": return .object(try object())
        case "array": return .array(try array())
        case "string":
            let pattern = try read("pattern", "a regular expression") {
                $0.string.flatMap { RegularExpression.isMalformed($0) ? nil : $0 }
            }
            return .string(try counts("minLength", "maxLength"), pattern: pattern)
        case "number", "integer":
            var bounds = JSONSchema.Bounds()
            for keyword in ["minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum"] {
                // In draft 4, the exclusive keywords are flags on the inclusive ones.
                if case .bool = keywords[keyword], keyword.hasPrefix("exclusive") { continue }
                bounds[keyword] = try read(keyword, "a number", \.double)
            }
            let multipleOf = try read("multipleOf", "a positive number") {
                $0.double.flatMap { $0 > 0 ? $0 : nil }
            }
            return .number(bounds, isInteger: type == "integer", multipleOf: multipleOf)
        default:
            throw invalid("type", "array, boolean, integer, null, number, object or string")
        }
    }

    private mutating func object() throws -> JSONSchema.Object {
        var object = JSONSchema.Object()
        for member in try read("properties", "an object", \.members) ?? [] {
            let schema = try subschema(member.key, in: "properties")
            object.properties.append((member.key, schema, member.value["default"] != nil))
        }
        for member in try read("patternProperties", "an object", \.members) ?? [] {
            guard !RegularExpression.isMalformed(member.key) else {
                throw invalid("patternProperties", "an object with regular expressions as keys")
            }
            object.patterns.append((member.key, try subschema(member.key, in: "patternProperties")))
        }
        object.required = Set(try read("required", "an array of strings", \.strings) ?? [])
        for keyword in ["dependencies", "dependentRequired", "dependentSchemas"] {
            for member in try read(keyword, "an object", \.members) ?? [] {
                if let names = member.value.strings {
                    object.requiredDependencies.append((member.key, Set(names)))
                } else {
                    let schema = try subschema(member.key, in: keyword)
                    object.schemaDependencies.append((member.key, schema))
                }
            }
        }
        object.remainder = try remainder("additionalProperties", "unevaluatedProperties")
        object.bounds = try counts("minProperties", "maxProperties")
        _ = try subschema("propertyNames")
        return object
    }

    private mutating func array() throws -> JSONSchema.List {
        var list = JSONSchema.List()
        if isModern, keywords["prefixItems"] != nil || keywords["items"] == .bool(false) {
            list.tuple = try subschemas(in: "prefixItems") ?? []
            list.remainder = try remainder("items", "unevaluatedItems")
        } else {
            if keywords["items"]?.elements == nil {
                list.items = try subschema("items")
            } else {
                list.tuple = try subschemas(in: "items") ?? []
            }
            list.remainder = try remainder("additionalItems", "unevaluatedItems")
        }
        list.isUnique =
            try read("uniqueItems", "a boolean") {
                if case .bool(let flag) = $0 { flag } else { nil }
            }
            ?? false
        list.bounds = try counts("minItems", "maxItems", "minContains", "maxContains")
        _ = try subschema("contains")
        return list
    }

    private mutating func remainder(
        _ additional: String,
        _ unevaluated: String
    ) throws
        -> JSONSchema.Remainder
    {
        var remainder = JSONSchema.Remainder()
        if case .bool(let isAllowed) = keywords[additional] {
            remainder.isForbidden = !isAllowed
        } else {
            remainder.additional = try subschema(additional)
        }
        if isModern { remainder.unevaluated = try subschema(unevaluated) }
        return remainder
    }

    private func counts(_ names: String...) throws -> JSONSchema.Bounds {
        var bounds = JSONSchema.Bounds()
        for name in names {
            bounds[name] = try read(name, "a non-negative integer") {
                $0.double.flatMap { $0 >= 0 && $0 == $0.rounded() ? $0 : nil }
            }
        }
        return bounds
    }

    private mutating func subschema(_ keyword: String) throws -> Int? {
        guard keywords[keyword] != nil else { return nil }
        guard let child = documents.locations[location].children[keyword] else {
            throw invalid(keyword, "an object or a boolean")
        }
        return node(at: child)
    }

    private mutating func subschema(_ key: String, in keyword: String) throws -> Int {
        guard let container = documents.locations[location].children[keyword],
            let child = documents.locations[container].children[key]
        else { throw invalid("\(keyword)/\(key)", "an object or a boolean") }
        return node(at: child)
    }

    private mutating func subschemas(
        in keyword: String,
        mergesDuplicates: Bool = false
    ) throws
        -> [Int]?
    {
        guard let elements = try read(keyword, "an array", \.elements) else { return nil }
        var seen: Set<JSONValue> = []
        return try elements.indices.filter {
            !mergesDuplicates || seen.insert(elements[$0]).inserted
        }
        .map { try subschema(String($0), in: keyword) }
    }

    /// Returns nil if the keyword is absent, and throws if `convert` rejects its value.
    private func read<Value>(
        _ keyword: String,
        _ expected: String,
        _ convert: (JSONValue) -> Value?
    )
        throws -> Value?
    {
        guard let json = keywords[keyword] else { return nil }
        guard let value = convert(json) else { throw invalid(keyword, expected) }
        return value
    }

    private func invalid(_ keyword: String, _ expected: String) -> SchemaError {
        SchemaError("\("\(documents.path(of: location))/\(keyword)".quoted) must be \(expected)")
    }

    /// Makes each reference point at the end of its chain.
    private mutating func shortenReferences() throws {
        for start in nodes.indices {
            var chain: [Int] = []
            var end = start
            while case .reference(let next) = nodes[end].kind {
                guard chain.count < nodes.count else {
                    throw SchemaError("a $ref refers to itself without any schema in between")
                }
                chain.append(end)
                end = next
            }
            for node in chain { nodes[node].kind = .reference(end) }
        }
    }
}

extension JSONSchema.Kind {
    /// One step for each name, value and branch, and more for long ones.
    fileprivate var weight: Int {
        func weight(_ texts: some Sequence<String>) -> Int {
            texts.reduce(0) { $0 + 1 + $1.utf8.count / 64 }
        }
        switch self {
        case .anything, .nothing, .simple, .number, .not, .reference: return 1
        case .string(_, let pattern): return weight([pattern ?? ""])
        case .constant(let value): return weight([value])
        case .enumeration(let values): return weight(values)
        case .combined(_, let branches): return branches.count
        case .array(let list): return 1 + list.tuple.count
        case .object(let object):
            return 1 + weight(object.properties.map(\.name)) + weight(object.required)
                + weight(object.schemaDependencies.map(\.name))
                + weight(object.requiredDependencies.flatMap { [$0.name] + $0.names })
        }
    }
}
