internal import MartletModel

/// Writes an Avro schema with the attribute order of Apache Avro's `Schema.toString`.
///
/// This is what Confluent's registry stores. Unlike the specification's Parsing Canonical Form, it keeps
/// documentation, defaults and custom attributes. Normalization also sorts aliases and custom attributes.
struct AvroPrinter {
    private typealias Member = JSONValue.Member

    private let schema: AvroSchema
    private let normalizes: Bool
    private var printed: Set<Int> = []

    /// Whether referenced types are defined at their first use, which can nest them without bound.
    private var resolves = false

    /// The levels of JSON around the type that is being printed.
    private var depth = 0
    private var isTooDeep = false

    static func text(of schema: AvroSchema, normalized: Bool) -> String {
        var printer = AvroPrinter(schema: schema, normalizes: normalized)
        return printer.type(schema.root, in: "").text
    }

    /// The text with its references written out; nil if that exceeds the nesting limit.
    static func resolvedText(of schema: AvroSchema, normalized: Bool) -> String? {
        var printer = AvroPrinter(schema: schema, normalizes: normalized)
        printer.resolves = true
        let value = printer.type(schema.root, in: "")
        return printer.isTooDeep ? nil : value.text
    }

    private init(schema: AvroSchema, normalizes: Bool) {
        self.schema = schema
        self.normalizes = normalizes
    }

    private mutating func type(_ index: Int, in namespace: String) -> JSONValue {
        let node = schema.nodes[index]
        let isReference = !resolves && index < schema.firstOwnNode
        if let name = node.name, isReference || !printed.insert(index).inserted {
            return .string(
                name.namespace == namespace && !isKeyword(name) ? name.simple : name.full
            )
        }
        if resolves, depth > SchemaLimits.nesting {
            isTooDeep = true
            return .null
        }
        let levels = if case .record = node.kind { 3 } else { 1 }
        depth += levels
        defer { depth -= levels }
        var members = head(of: node, in: namespace)
        switch node.kind {
        case .primitive(let primitive):
            if node.properties.isEmpty { return .string(primitive.rawValue) }
        case .union(let branches): return .array(branches.map { type($0, in: namespace) })
        case .array(let items): members.append(Member("items", type(items, in: namespace)))
        case .map(let values): members.append(Member("values", type(values, in: namespace)))
        case .fixed(let size): members.append(Member("size", JSONValue.integer(size)))
        case .enumeration(let symbols, let fallback):
            members.append(Member("symbols", .array(symbols.map { .string($0) })))
            if let fallback { members.append(Member("default", .string(fallback))) }
        case .record(let fields, let isError):
            if isError { members[0].value = .string("error") }
            let inner = node.name?.namespace ?? ""
            members.append(Member("fields", .array(fields.map { field($0, in: inner) })))
        }
        return .object(members + tail(of: node))
    }

    private func isKeyword(_ name: AvroSchema.Name) -> Bool {
        AvroSchema.Primitive(rawValue: name.simple) != nil
    }

    private func head(of node: AvroSchema.Node, in namespace: String) -> [Member] {
        var members = [Member("type", .string(node.keyword))]
        guard let name = node.name else { return members }
        members.append(Member("name", .string(name.simple)))
        if name.namespace != namespace {
            members.append(Member("namespace", .string(name.namespace)))
        }
        if let doc = node.doc, !(normalizes && doc.isEmpty) {
            members.append(Member("doc", .string(doc)))
        }
        return members
    }

    private func tail(of node: AvroSchema.Node) -> [Member] {
        let names = node.aliases.map { alias in
            alias.namespace == node.name?.namespace
                ? alias.simple : "\(alias.namespace).\(alias.simple)"
        }
        var leading: [String] = []
        if node.logicalType != nil { leading = ["logicalType"] }
        if case .decimal(let scale) = node.logicalType {
            leading += scale == 0 ? ["precision"] : ["precision", "scale"]
        }
        return properties(node.properties, leading: leading) + aliases(names)
    }

    private mutating func field(_ field: AvroSchema.Field, in namespace: String) -> JSONValue {
        var members = [
            Member("name", .string(field.name)), Member("type", type(field.type, in: namespace)),
        ]
        if let doc = field.doc { members.append(Member("doc", .string(doc))) }
        if let value = field.defaultValue {
            members.append(Member("default", normalizes ? value.withSortedKeys : value))
        }
        if field.order != "ascending" { members.append(Member("order", .string(field.order))) }
        return .object(members + aliases(field.aliases) + properties(field.properties))
    }

    private func aliases(_ names: [String]) -> [Member] {
        let ordered = normalizes ? names.sorted() : names
        return names.isEmpty ? [] : [Member("aliases", .array(ordered.map { .string($0) }))]
    }

    private func properties(_ members: [Member], leading: [String] = []) -> [Member] {
        guard normalizes, let sorted = JSONValue.object(members).withSortedKeys.members else {
            return members
        }
        return sorted.filter { leading.contains($0.key) }
            + sorted.filter { !leading.contains($0.key) }
    }
}
