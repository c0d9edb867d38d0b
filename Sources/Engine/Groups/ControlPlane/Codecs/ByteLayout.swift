internal import MartletModel

/// The bytes of a value, declared once for both reading and writing.
struct ByteLayout<Value>: Sendable {
    let read: @Sendable (inout ByteReader) throws(DecodeError) -> Value
    let write: @Sendable (Value, inout ByteWriter) -> Void

    /// Ignores the bytes that follow the value.
    func decode(_ bytes: ByteSlice) throws(DecodeError) -> Value {
        var reader = ByteReader(bytes)
        return try read(&reader)
    }

    func encode(_ value: Value) -> ByteSlice {
        var writer = ByteWriter()
        write(value, &writer)
        return writer.slice
    }

    /// The layout of another type that is stored as this one.
    func map<Other>(
        _ convert: @escaping @Sendable (Value) throws(DecodeError) -> Other,
        stored: @escaping @Sendable (Other) -> Value
    ) -> ByteLayout<Other> {
        ByteLayout<Other>(
            read: { (reader) throws(DecodeError) in try convert(read(&reader)) },
            write: { write(stored($0), &$1) }
        )
    }

    /// Rejects a value that breaks the rule when it is read.
    func requiring(_ isValid: @escaping @Sendable (Value) -> Bool, else problem: String) -> Self {
        map(
            { (value) throws(DecodeError) in
                guard isValid(value) else { throw .malformed(problem) }
                return value
            },
            stored: { $0 }
        )
    }
}

/// A namespace for the layouts of the cluster's metadata (docs/design/upgrades.md).
///
/// Every layout is frozen, because each release's data must open. A new field goes in `TaggedFields`.
enum MetadataLayouts {
    static let varint = ByteLayout<UInt64>(
        read: { (reader) throws(DecodeError) in try reader.varint() },
        write: { $1.varint($0) }
    )

    /// Copied when read, so that a record does not keep a whole snapshot or log batch in memory.
    static let bytes = ByteLayout<ByteSlice>(
        read: { (reader) throws(DecodeError) in try reader.lengthPrefixed().compacted },
        write: { $1.lengthPrefixed($0) }
    )

    static let text = ByteLayout<String>(
        read: { (reader) throws(DecodeError) in try reader.lengthPrefixed().text },
        write: { $1.lengthPrefixed(ByteSlice($0)) }
    )

    /// The empty string stands for nil.
    static let textOrNil: ByteLayout<String?> = text.map(
        { $0.isEmpty ? nil : $0 },
        stored: { $0 ?? "" }
    )

    static let flag: ByteLayout<Bool> = fixed(UInt8.self).map({ $0 != 0 }, stored: { $0 ? 1 : 0 })

    /// A varint that is clamped when it is read.
    static func natural<Number: FixedWidthInteger & Sendable>(_: Number.Type) -> ByteLayout<Number>
    {
        varint.map({ Number(clamping: $0) }, stored: { UInt64($0) })
    }

    /// A little-endian number.
    static func fixed<Number: FixedWidthInteger & Sendable>(_: Number.Type) -> ByteLayout<Number> {
        ByteLayout(
            read: { (reader) throws(DecodeError) in try reader.integer() },
            write: { $1.integer($0) }
        )
    }

    static func identifier<ID: Identifier>(_: ID.Type) -> ByteLayout<ID> {
        fixed(ID.Number.self).map({ ID($0) }, stored: { $0.number })
    }

    /// A varint of at most `limit`.
    static func count(max limit: Int) -> ByteLayout<Int> {
        varint.map(
            { (count) throws(DecodeError) in
                guard count <= UInt64(limit) else {
                    throw .tooLarge("list length \(count) exceeds the limit of \(limit)")
                }
                return Int(count)
            },
            stored: { UInt64($0) }
        )
    }

    /// An enumeration's raw value.
    static func code<Code: RawRepresentable<UInt8> & Sendable>(_: Code.Type) -> ByteLayout<Code> {
        fixed(UInt8.self).map(
            { (number) throws(DecodeError) in
                guard let code = Code(rawValue: number) else {
                    throw .malformed("unknown \(Code.self) \(number)")
                }
                return code
            },
            stored: { $0.rawValue }
        )
    }

    /// A flag, and the value if there is one.
    static func optional<Value>(_ value: ByteLayout<Value>) -> ByteLayout<Value?> {
        ByteLayout(
            read: { (reader) throws(DecodeError) in
                try flag.read(&reader) ? value.read(&reader) : nil
            },
            write: { wrapped, writer in
                flag.write(wrapped != nil, &writer)
                if let wrapped { value.write(wrapped, &writer) }
            }
        )
    }

    /// A count, and that many elements.
    static func list<Element>(
        _ element: ByteLayout<Element>,
        max limit: Int
    ) -> ByteLayout<[Element]> {
        let length = count(max: limit)
        return ByteLayout(
            read: { (reader) throws(DecodeError) in
                var elements: [Element] = []
                for _ in 0..<(try length.read(&reader)) {
                    elements.append(try element.read(&reader))
                }
                return elements
            },
            write: { elements, writer in
                length.write(elements.count, &writer)
                for value in elements { element.write(value, &writer) }
            }
        )
    }

    static func pair<First, Second>(
        _ first: ByteLayout<First>,
        _ second: ByteLayout<Second>
    ) -> ByteLayout<(First, Second)> {
        ByteLayout(
            read: { (reader) throws(DecodeError) in try (first.read(&reader), second.read(&reader))
            },
            write: { values, writer in
                first.write(values.0, &writer)
                second.write(values.1, &writer)
            }
        )
    }
}
