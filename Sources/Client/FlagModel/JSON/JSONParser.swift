internal import MartletJSONSyntax

/// Parses JSON into a `FlagValue`.
///
/// `JSONDecoder` cannot tell `1.0` from `1`, which OpenFeature's providers treat as different types, and
/// silently drops one of two flags with the same key.
struct JSONParser {
    private var scanner: JSONScanner<FlagFormatError>
    private let depthMax: Int

    static func parse(_ bytes: [UInt8], depthMax: Int) throws(FlagFormatError) -> FlagValue {
        let byteOrderMark: [UInt8] = [0xef, 0xbb, 0xbf]
        let text = bytes.starts(with: byteOrderMark) ? Array(bytes.dropFirst(3)) : bytes
        let scanner = JSONScanner(text) { FlagFormatError(at: $0, $1) }
        var parser = JSONParser(scanner: scanner, depthMax: depthMax)
        let value = try parser.value(depth: 0)
        try parser.scanner.finish()
        return value
    }

    private mutating func value(depth: Int) throws(FlagFormatError) -> FlagValue {
        switch try scanner.nextToken() {
        case .null: return .null
        case .bool(let flag): return .bool(flag)
        case .number(let text): return try number(text)
        case .string(let text): return .string(text)
        case .array where depth < depthMax: return try array(depth: depth + 1)
        case .object where depth < depthMax: return try object(depth: depth + 1)
        case .array, .object: throw scanner.failure("values are nested more than \(depthMax) deep")
        }
    }

    private mutating func object(depth: Int) throws(FlagFormatError) -> FlagValue {
        var fields: [String: FlagValue] = [:]
        while let name = try scanner.nextName(isFirst: fields.isEmpty) {
            guard fields[name] == nil else {
                throw scanner.failure("the name \(name.quoted) appears twice in this object")
            }
            fields[name] = try value(depth: depth)
        }
        return .object(fields)
    }

    private mutating func array(depth: Int) throws(FlagFormatError) -> FlagValue {
        var items: [FlagValue] = []
        while try scanner.hasElement(isFirst: items.isEmpty) {
            items.append(try value(depth: depth))
        }
        return .array(items)
    }

    private func number(_ text: String) throws(FlagFormatError) -> FlagValue {
        if let integer = Int64(text) { return .integer(integer) }
        guard let double = Double(text), double.isFinite else {
            throw scanner.failure("the number is out of range")
        }
        return .double(double)
    }
}

extension FlagValue {
    package init(parsing json: [UInt8], depthMax: Int = FlagLimits.depthMax) throws(FlagFormatError)
    {
        self = try JSONParser.parse(json, depthMax: depthMax)
    }
}
