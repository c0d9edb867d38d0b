extension JSONValue {
    /// Parses a whole UTF-8 text, in time and memory that are linear in its size.
    public init(
        parsing bytes: some Sequence<UInt8>,
        options: JSONOptions = JSONOptions()
    ) throws(JSONError) {
        var reader = JSONReader(Array(bytes), options: options)
        self = try reader.value()
        try reader.finish()
    }
}

extension JSONReader {
    fileprivate mutating func value() throws(JSONError) -> JSONValue {
        switch try nextToken() {
        case .null: .null
        case .bool(let flag): .bool(flag)
        case .number(let text): .number(text)
        case .string(let bytes): .string(try text(bytes))
        case .array: .array(try elements())
        case .object: .object(try members())
        }
    }

    private mutating func elements() throws(JSONError) -> [JSONValue] {
        var items: [JSONValue] = []
        while try hasElement() {
            if depth > options.keptDepthMax { try skipValue() } else { items.append(try value()) }
        }
        return items
    }

    private mutating func members() throws(JSONError) -> [JSONValue.Member] {
        var table = MemberTable([])
        while let name = try nextName() {
            if depth > options.keptDepthMax {
                try skipValue()
            } else {
                table.add(try .init(text(name), value()), replacing: !options.keepsFirstDuplicate)
            }
        }
        return table.members
    }
}
