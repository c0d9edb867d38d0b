public import MartletModel

/// The text of schemas and of decoded records.
extension JSONValue {
    /// Parses UTF-8 text within `SchemaLimits`; Apache Avro accepts comments.
    public init(
        schemaText bytes: some Sequence<UInt8>,
        allowsComments: Bool = false
    ) throws(SchemaError) {
        var options = JSONOptions()
        options.depthMax = SchemaLimits.nesting
        options.valuesMax = SchemaLimits.decodedBytes / DecodingBudget.bytesPerValue
        options.allowsComments = allowsComments
        options.allowsLoneSurrogates = true
        do {
            self = try JSONValue(parsing: bytes, options: options)
        } catch {
            throw SchemaError(error.kind == .tooLarge ? error.message : error.description)
        }
    }

    /// Compact JSON text, with the escapes that stored canonical schemas have.
    public var text: String { String(decoding: utf8, as: UTF8.self) }

    /// The same text as UTF-8.
    public var utf8: [UInt8] { JSONWriter(isHexUppercase: true).bytes(self) }

    /// The elements of an array that contains only strings.
    var strings: [String]? {
        guard let elements else { return nil }
        let strings = elements.compactMap(\.string)
        return strings.count == elements.count ? strings : nil
    }

    var withSortedKeys: JSONValue {
        switch self {
        case .array(let items): .array(items.map(\.withSortedKeys))
        case .object(let members):
            .object(
                members.map { Member($0.key, $0.value.withSortedKeys) }.sorted { $0.key < $1.key }
            )
        case .null, .bool, .number, .string: self
        }
    }
}
