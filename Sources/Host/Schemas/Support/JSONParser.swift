internal import MartletJSONSyntax

/// Parses JSON into an `OrderedJSON`, with limits on nesting and memory.
struct JSONParser {
    private var scanner: JSONScanner<SchemaError>
    private var budget = DecodingBudget()

    /// Parses a whole document; `allowsComments` accepts C and C++ comments, as Apache Avro does.
    static func parse(_ bytes: [UInt8], allowsComments: Bool) throws(SchemaError) -> OrderedJSON {
        var parser = JSONParser(bytes, allowsComments: allowsComments)
        let value = try parser.value(depth: 0)
        try parser.scanner.finish()
        return value
    }

    private init(_ bytes: [UInt8], allowsComments: Bool) {
        scanner = JSONScanner(bytes, allowsComments: allowsComments, allowsLoneSurrogates: true) {
            SchemaError("invalid JSON at \($0): \($1)")
        }
    }

    private mutating func value(depth: Int) throws(SchemaError) -> OrderedJSON {
        try budget.charge(depth: depth)
        switch try scanner.nextToken() {
        case .null: return .null
        case .bool(let flag): return .bool(flag)
        case .number(let text): return .number(text)
        case .string(let text): return .string(text)
        case .array: return try array(depth: depth + 1)
        case .object: return try object(depth: depth + 1)
        }
    }

    private mutating func array(depth: Int) throws(SchemaError) -> OrderedJSON {
        var items: [OrderedJSON] = []
        while try scanner.hasElement(isFirst: items.isEmpty) {
            items.append(try value(depth: depth))
        }
        return .array(items)
    }

    private mutating func object(depth: Int) throws(SchemaError) -> OrderedJSON {
        var members: [OrderedJSON.Member] = []
        var indexes: [String: Int] = [:]
        while let key = try scanner.nextName(isFirst: members.isEmpty) {
            let value = try value(depth: depth)
            // Swift's strings are equal if they are canonically equivalent, but JSON's keys are not.
            if let index = indexes[key], members[index].key.utf8.elementsEqual(key.utf8) {
                members[index].value = value
            } else {
                indexes[key] = members.count
                members.append(.init(key, value))
            }
        }
        return .object(members)
    }
}
