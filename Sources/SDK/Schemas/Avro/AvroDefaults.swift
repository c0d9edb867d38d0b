internal import MartletModel

/// Checks that the default values of an Avro schema's fields match their types.
struct AvroDefaults {
    private let schema: AvroSchema

    /// Unions of recursive records make the search exponential, so it is cut off.
    private var remainingSteps = SchemaLimits.comparisonSteps

    static func validate(_ schema: AvroSchema) throws(SchemaError) {
        var checker = AvroDefaults(schema: schema)
        for node in schema.nodes[schema.firstOwnNode...] {
            guard case .record(let fields, _) = node.kind else { continue }
            for field in fields {
                guard let value = field.defaultValue, !checker.matches(value, field.type) else {
                    continue
                }
                let problem =
                    checker.remainingSteps < 0
                    ? "is too complex to check" : "is not a valid \(schema.nodes[field.type].label)"
                throw SchemaError(
                    "the default \(value.text.abbreviated) of field \(field.name.quoted) \(problem)"
                )
            }
        }
    }

    private init(schema: AvroSchema) { self.schema = schema }

    private mutating func matches(_ value: JSONValue, _ type: Int) -> Bool {
        remainingSteps -= 1
        guard remainingSteps >= 0 else { return false }
        switch schema.nodes[type].kind {
        case .primitive(let primitive):
            if case .number(let text) = value { charge(for: text) }
            if primitive == .float || primitive == .double { charge(for: value.string ?? "") }
            return matches(value, primitive)
        case .enumeration, .fixed: return value.string != nil
        case .union(let branches): return branches.contains { matches(value, $0) }
        case .array(let items): return value.elements?.allSatisfy { matches($0, items) } ?? false
        case .map(let values):
            return value.members?.allSatisfy { matches($0.value, values) } ?? false
        case .record(let fields, _):
            guard let members = value.members else { return false }
            remainingSteps -= fields.count + members.count
            for member in members { charge(for: member.key) }
            let given = Dictionary(members.map { ($0.key, $0.value) }) { $1 }
            return fields.allSatisfy { field in
                given[field.name].map { matches($0, field.type) } ?? (field.defaultValue != nil)
            }
        }
    }

    /// Each branch of a union reads the same text again.
    private mutating func charge(for text: String) { remainingSteps -= text.utf8.count / 16 }

    private func matches(_ value: JSONValue, _ primitive: AvroSchema.Primitive) -> Bool {
        switch primitive {
        case .null: value == .null
        case .boolean: value == .bool(true) || value == .bool(false)
        case .int: value.integer.flatMap { Int32(exactly: $0) } != nil
        case .long: value.integer != nil
        case .float, .double: (value.double ?? value.string.flatMap { Double($0) }) != nil
        case .bytes, .string: value.string != nil
        }
    }
}
