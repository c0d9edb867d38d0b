internal import MartletModel

/// Builds an `AvroSchema`'s table from JSON, and rejects what Apache Avro's Java parser rejects.
struct AvroParser {
    private typealias Name = AvroSchema.Name

    private(set) var nodes: [AvroSchema.Node] = []
    private var named: [String: Int] = [:]

    private static let typeAttributes: Set<String> = [
        "aliases", "doc", "fields", "items", "name", "namespace", "size", "symbols", "type",
        "values",
    ]

    private static let fieldAttributes: Set<String> = [
        "aliases", "default", "doc", "name", "order", "type",
    ]

    /// Parses a type inside `namespace` and returns its index.
    mutating func type(_ json: JSONValue, in namespace: String) throws(SchemaError) -> Int {
        if let branches = json.elements { return try union(branches, in: namespace) }
        guard let keyword = json.string ?? json["type"]?.string else {
            throw SchemaError(
                "\(json.text.quoted) is not a type: expected a name, an array, "
                    + "or an object whose \"type\" is a string"
            )
        }
        if let primitive = AvroSchema.Primitive(rawValue: keyword) {
            return add(.primitive(primitive), json)
        }
        switch json.string == nil ? keyword : "" {
        case "array": return add(.array(try type(required("items", of: json), in: namespace)), json)
        case "map": return add(.map(try type(required("values", of: json), in: namespace)), json)
        case "record", "error": return try record(json, in: namespace)
        case "enum": return try define(enumeration(json), json, in: namespace)
        case "fixed": return try define(fixed(json), json, in: namespace)
        default: return try lookUp(keyword, in: namespace)
        }
    }

    private func lookUp(_ name: String, in namespace: String) throws(SchemaError) -> Int {
        guard let index = named[Name(name, in: namespace).full] ?? named[name] else {
            throw SchemaError(
                "unknown type \(name.quoted): define it before this use, or add a reference"
            )
        }
        return index
    }

    private mutating func union(
        _ branches: [JSONValue],
        in namespace: String
    )
        throws(SchemaError) -> Int
    {
        var indexes: [Int] = []
        var labels: Set<String> = []
        for branch in branches {
            guard branch.elements == nil else {
                throw SchemaError("a union cannot directly contain another union")
            }
            let index = try type(branch, in: namespace)
            guard labels.insert(nodes[index].label).inserted else {
                throw SchemaError("a union contains \(nodes[index].label.quoted) twice")
            }
            indexes.append(index)
        }
        return add(.union(indexes), .null)
    }

    private mutating func record(_ json: JSONValue, in outer: String) throws(SchemaError) -> Int {
        let isError = json["type"] == .string("error")
        // The name is defined first, so that the fields can refer to it.
        let index = try define(.record([], isError: isError), json, in: outer)
        let (label, namespace) = (nodes[index].label, nodes[index].name?.namespace ?? "")
        guard let elements = json["fields"]?.elements else {
            throw SchemaError("record \(label.quoted) needs an array of \"fields\"")
        }
        var fields: [AvroSchema.Field] = []
        var names: Set<String> = []
        for element in elements {
            let field = try field(element, in: namespace)
            guard names.insert(field.name).inserted else {
                throw SchemaError(
                    "record \(label.quoted) has two fields named \(field.name.quoted)"
                )
            }
            fields.append(field)
        }
        nodes[index].kind = .record(fields, isError: isError)
        return index
    }

    private mutating func field(
        _ json: JSONValue,
        in namespace: String
    ) throws(SchemaError)
        -> AvroSchema.Field
    {
        let name = try name(of: json)
        try Self.validate(name)
        let order = json["order"].map { $0.string?.lowercased() ?? "" } ?? "ascending"
        guard ["ascending", "descending", "ignore"].contains(order) else {
            throw SchemaError(
                "the order of field \(name.quoted) must be ascending, descending or ignore"
            )
        }
        return AvroSchema.Field(
            name: name,
            type: try type(required("type", of: json), in: namespace),
            doc: json["doc"]?.string,
            defaultValue: json["default"],
            order: order,
            aliases: try aliases(of: json),
            properties: (json.members ?? []).filter { !Self.fieldAttributes.contains($0.key) }
        )
    }

    private func enumeration(_ json: JSONValue) throws(SchemaError) -> AvroSchema.Kind {
        let name = try name(of: json).quoted
        guard let symbols = json["symbols"]?.strings else {
            throw SchemaError("enum \(name) needs an array of strings as its \"symbols\"")
        }
        var seen: Set<String> = []
        for symbol in symbols {
            try Self.validate(symbol)
            guard seen.insert(symbol).inserted else {
                throw SchemaError("enum \(name) contains \(symbol.quoted) twice")
            }
        }
        let fallback = json["default"]?.string
        if let fallback, !seen.contains(fallback) {
            throw SchemaError(
                "the default \(fallback.quoted) of enum \(name) is not a symbol of it"
            )
        }
        return .enumeration(symbols: symbols, default: fallback)
    }

    private func fixed(_ json: JSONValue) throws(SchemaError) -> AvroSchema.Kind {
        guard let size = json["size"]?.integer, (0...Int64(Int32.max)).contains(size) else {
            throw SchemaError(
                "fixed type \(try name(of: json).quoted) needs a non-negative integer \"size\""
            )
        }
        return .fixed(size: Int(size))
    }

    private mutating func define(
        _ kind: AvroSchema.Kind,
        _ json: JSONValue,
        in outer: String
    )
        throws(SchemaError) -> Int
    {
        // Namespaces are checked only for new schemas, because older registries stored invalid ones.
        let name = Name(try name(of: json), in: json["namespace"]?.string ?? outer)
        try Self.validate(name.simple)
        try Self.checkLength(name.full)
        guard AvroSchema.Primitive(rawValue: name.full) == nil else {
            throw SchemaError("a type cannot be named after the primitive type \(name.full.quoted)")
        }
        guard named[name.full] == nil else {
            throw SchemaError("type \(name.full.quoted) is defined twice")
        }
        let index = add(kind, json)
        named[name.full] = index
        nodes[index].name = name
        nodes[index].doc = json["doc"]?.string
        nodes[index].aliases = try aliases(of: json).map { Name($0, in: name.namespace) }.uniqued()
        if case .enumeration = kind { nodes[index].properties.removeAll { $0.key == "default" } }
        return index
    }

    private mutating func add(_ kind: AvroSchema.Kind, _ json: JSONValue) -> Int {
        let properties = (json.members ?? []).filter { !Self.typeAttributes.contains($0.key) }
        nodes.append(
            .init(kind: kind, properties: properties, logicalType: AvroLogicalType(json, on: kind))
        )
        return nodes.count - 1
    }

    private func required(_ key: String, of json: JSONValue) throws(SchemaError) -> JSONValue {
        guard let value = json[key] else {
            throw SchemaError("\"\(key)\" is missing in \(json.text.quoted)")
        }
        return value
    }

    private func name(of json: JSONValue) throws(SchemaError) -> String {
        guard let name = try required("name", of: json).string else {
            throw SchemaError("\"name\" must be a string in \(json.text.quoted)")
        }
        return name
    }

    private func aliases(of json: JSONValue) throws(SchemaError) -> [String] {
        guard let value = json["aliases"] else { return [] }
        guard let aliases = value.strings else {
            throw SchemaError("\"aliases\" must be an array of strings, not \(value.text.quoted)")
        }
        for alias in aliases { try Self.checkLength(alias) }
        return aliases.uniqued()
    }

    static func validate(_ name: String) throws(SchemaError) {
        try Self.checkLength(name)
        guard name.first?.isNumber == false,
            name.allSatisfy({ $0 == "_" || $0.isLetter || $0.isNumber })
        else {
            throw SchemaError(
                "invalid name \(name.quoted): use letters, digits and underscores, "
                    + "and do not start with a digit"
            )
        }
    }

    private static func checkLength(_ name: String) throws(SchemaError) {
        guard name.utf8.count <= SchemaLimits.nameBytes else {
            throw SchemaError("name \(name.quoted) is longer than \(SchemaLimits.nameBytes) bytes")
        }
    }
}

extension Array where Element: Hashable {
    /// Returns the first occurrence of each element, in order.
    func uniqued() -> [Element] {
        var seen: Set<Element> = []
        return filter { seen.insert($0).inserted }
    }
}
