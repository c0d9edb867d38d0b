internal import MartletModel

/// The bytes of an enumeration: each case has a tag, and a layout for each associated value.
struct LayoutCases<Value: Equatable & Sendable, Tag: Equatable & Sendable>: Sendable {
    struct Case: Sendable {
        let tag: Tag
        fileprivate let read: @Sendable (inout ByteReader) throws(DecodeError) -> Value

        /// Nil for a value of another case.
        fileprivate let encode: @Sendable (Value, AssociatedValues) -> ByteSlice?

        /// A case that `make` builds from its associated values, which are stored in their order.
        ///
        /// `make` may leave out the last values, or nest a case that has one value. It then stands only
        /// for the values that it can build.
        static func tag<each Part>(
            _ tag: Tag,
            _ layouts: repeat ByteLayout<each Part>,
            make: @escaping @Sendable (repeat each Part) -> Value
        ) -> Case {
            Case(
                tag: tag,
                read: { (reader) throws(DecodeError) in
                    make(repeat try (each layouts).read(&reader))
                },
                encode: { value, associated in
                    var rest = associated
                    guard let parts = try? (repeat rest.take((each Part).self)),
                        make(repeat each parts) == value
                    else { return nil }
                    var writer = ByteWriter()
                    repeat (each layouts).write(each parts, &writer)
                    return writer.slice
                }
            )
        }

        /// Leaves the values that do not meet the condition to a later case.
        func when(_ applies: @escaping @Sendable (Value) -> Bool) -> Case {
            Case(tag: tag, read: read, encode: { applies($0) ? encode($0, $1) : nil })
        }
    }

    /// The first that fits is used.
    let cases: [Case]

    init(_ cases: Case...) { self.cases = cases }

    func encode(_ value: Value) -> (tag: Tag, body: ByteSlice) {
        let associated = AssociatedValues(of: value)
        for candidate in cases {
            if let body = candidate.encode(value, associated) { return (candidate.tag, body) }
        }
        preconditionFailure("a case of \(Value.self) has no layout")
    }

    func read(_ tag: Tag, from reader: inout ByteReader) throws(DecodeError) -> Value {
        guard let found = cases.first(where: { $0.tag == tag }) else {
            throw .malformed("unknown \(Value.self) \(tag)")
        }
        return try found.read(&reader)
    }
}

extension LayoutCases where Tag == UInt8 {
    /// The tag, and then the associated values.
    var layout: ByteLayout<Value> {
        ByteLayout(
            read: { (reader) throws(DecodeError) in try read(reader.byte(), from: &reader) },
            write: { value, writer in
                let (tag, body) = encode(value)
                writer.byte(tag)
                writer.slice(body)
            }
        )
    }
}

/// The values of an enumeration's case; only reflection gets them without repeating the case as a pattern.
private struct AssociatedValues {
    private struct Mismatch: Error {}

    /// Each value, followed by its own payload if it is a case too.
    private var rest: ArraySlice<[Any]>

    init(of value: Any) {
        let values = Self.children(of: value, if: .enum).flatMap { payload in
            let elements = Self.children(of: payload, if: .tuple)
            return elements.isEmpty ? [payload] : elements
        }
        rest = ArraySlice(values.map { [$0] + Self.children(of: $0, if: .enum) })
    }

    /// Removes the first value, and throws unless it or its payload has the type.
    mutating func take<Part>(_: Part.Type) throws -> Part {
        // Comparing types is much cheaper than a cast that fails.
        guard let value = rest.popFirst()?.first(where: { type(of: $0) == Part.self }),
            let part = value as? Part
        else { throw Mismatch() }
        return part
    }

    private static func children(of value: Any, if style: Mirror.DisplayStyle) -> [Any] {
        let mirror = Mirror(reflecting: value)
        return mirror.displayStyle == style ? mirror.children.map(\.value) : []
    }
}
