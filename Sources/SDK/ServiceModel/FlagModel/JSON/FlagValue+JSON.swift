package import MartletModel

extension FlagValue {
    /// Keeps `1.0` distinct from `1`, because OpenFeature's providers give them different types.
    package init(parsing json: [UInt8], depthMax: Int = FlagLimits.depthMax) throws(FlagFormatError)
    {
        let byteOrderMark: [UInt8] = [0xef, 0xbb, 0xbf]
        var reader = JSONReader(json.starts(with: byteOrderMark) ? Array(json.dropFirst(3)) : json)
        do {
            self = try Self.read(from: &reader, depthMax: depthMax)
            try reader.finish()
        } catch {
            throw FlagFormatError(at: error.location, error.message)
        }
    }

    private static func read(
        from reader: inout JSONReader,
        depthMax: Int
    ) throws(JSONError) -> FlagValue {
        let token = try reader.nextToken()
        guard reader.depth <= depthMax else {
            throw reader.failure("values are nested more than \(depthMax) deep")
        }
        switch token {
        case .null: return .null
        case .bool(let flag): return .bool(flag)
        case .string(let bytes): return .string(try reader.text(bytes))
        case .number(let text):
            if let integer = Int64(text) { return .integer(integer) }
            if let double = Double(text), double.isFinite { return .double(double) }
            throw reader.failure("the number is out of range")
        case .array:
            var items: [FlagValue] = []
            while try reader.hasElement() {
                items.append(try read(from: &reader, depthMax: depthMax))
            }
            return .array(items)
        case .object:
            var fields: [String: FlagValue] = [:]
            while let bytes = try reader.nextName() {
                let name = try reader.text(bytes)
                guard fields[name] == nil else {
                    throw reader.failure("the name \(name.quoted) appears twice in this object")
                }
                fields[name] = try read(from: &reader, depthMax: depthMax)
            }
            return .object(fields)
        }
    }
}

extension FlagValue: CustomStringConvertible {
    /// The value as compact JSON.
    public var description: String { String(decoding: json(), as: UTF8.self) }

    /// The value with sorted names, so that equal values have equal text.
    package var tree: JSONValue {
        switch self {
        case .null: .null
        case .bool(let flag): .bool(flag)
        case .integer(let number): .integer(number)
        case .double(let number): number.isFinite ? .number(number.description) : .null
        case .string(let text): .string(text)
        case .array(let items): .array(items.map(\.tree))
        case .object(let fields): .fields(fields.mapValues(\.tree))
        }
    }

    /// Stored definitions and ETags depend on these escapes.
    package func json(isIndented: Bool = false) -> [UInt8] {
        var writer = JSONWriter(shortEscapes: "n", alsoEscapes: { $0.value == 0x7f })
        writer.isIndented = isIndented
        return writer.bytes(tree)
    }
}

extension Dictionary where Key == String {
    package var sortedByName: [(key: String, value: Value)] {
        sorted { $0.key.utf8.lexicographicallyPrecedes($1.key.utf8) }
    }
}
