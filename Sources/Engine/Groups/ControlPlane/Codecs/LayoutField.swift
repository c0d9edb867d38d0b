internal import MartletModel

/// A value that a record's initializer takes.
struct LayoutArgument<Record, Value>: Sendable {
    let value: @Sendable (Record) -> Value
    let layout: ByteLayout<Value>
}

/// One or more properties that are set after a record has been initialized.
struct LayoutField<Record>: Sendable {
    let read: @Sendable (inout Record, inout ByteReader) throws(DecodeError) -> Void
    let write: @Sendable (Record, inout ByteWriter) -> Void
}

extension ByteLayout {
    /// A record that is stored as the arguments of `make`, in their order.
    static func record<each Argument>(
        _ arguments: repeat LayoutArgument<Value, each Argument>,
        make: @escaping @Sendable (repeat each Argument) -> Value
    ) -> Self {
        Self(
            read: { (reader) throws(DecodeError) in
                make(repeat try (each arguments).layout.read(&reader))
            },
            write: { record, writer in
                for argument in repeat each arguments {
                    argument.layout.write(argument.value(record), &writer)
                }
            }
        )
    }

    /// A record that is stored as these fields; the others are those of `make`.
    static func record(
        _ make: @escaping @Sendable () -> Value,
        _ fields: LayoutField<Value>...
    )
        -> Self
    {
        Self(read: { _ in make() }, write: { _, _ in }).then(.all(fields))
    }

    /// The layout with more fields at its end.
    func then(_ fields: LayoutField<Value>...) -> Self {
        let rest = LayoutField.all(fields)
        return Self(
            read: { (reader) throws(DecodeError) in
                var record = try read(&reader)
                try rest.read(&record, &reader)
                return record
            },
            write: { record, writer in
                write(record, &writer)
                rest.write(record, &writer)
            }
        )
    }
}

extension LayoutArgument {
    static func argument(
        _ value: @escaping @Sendable (Record) -> Value,
        _ layout: ByteLayout<Value>
    ) -> Self {
        Self(value: value, layout: layout)
    }
}

extension LayoutField {
    typealias Path<Value> = WritableKeyPath<Record, Value> & Sendable
    typealias Condition = @Sendable (Record) -> Bool

    static func field<Value>(_ path: any Path<Value>, _ layout: ByteLayout<Value>) -> Self {
        Self(
            read: { (record, reader) throws(DecodeError) in
                record[keyPath: path] = try layout.read(&reader)
            },
            write: { layout.write($0[keyPath: path], &$1) }
        )
    }

    static func all(_ fields: [Self]) -> Self {
        Self(
            read: { (record, reader) throws(DecodeError) in
                for field in fields { try field.read(&record, &reader) }
            },
            write: { for field in fields { field.write($0, &$1) } }
        )
    }

    /// Fields that are stored only if the earlier ones meet a condition.
    static func when(_ isStored: @escaping Condition, _ fields: Self...) -> Self {
        let all = all(fields)
        return Self(
            read: { (record, reader) throws(DecodeError) in
                if isStored(record) { try all.read(&record, &reader) }
            },
            write: { if isStored($0) { all.write($0, &$1) } }
        )
    }

    /// More fields of each element of a list that is stored earlier.
    static func forEach<Element>(
        _ path: any Path<[Element]>,
        _ fields: LayoutField<Element>...
    )
        -> Self
    {
        let all = LayoutField<Element>.all(fields)
        return Self(
            read: { (record, reader) throws(DecodeError) in
                for index in record[keyPath: path].indices {
                    try all.read(&record[keyPath: path][index], &reader)
                }
            },
            write: { for element in $0[keyPath: path] { all.write(element, &$1) } }
        )
    }

    /// A list whose length follows from the earlier fields.
    static func repeated<Element>(
        _ path: any Path<[Element]>,
        _ element: ByteLayout<Element>,
        count: @escaping @Sendable (Record) -> Int
    ) -> Self {
        Self(
            read: { (record, reader) throws(DecodeError) in
                for _ in 0..<count(record) {
                    record[keyPath: path].append(try element.read(&reader))
                }
            },
            write: { record, writer in
                precondition(record[keyPath: path].count == count(record), "wrong list length")
                for value in record[keyPath: path] { element.write(value, &writer) }
            }
        )
    }

    /// The sections that releases appended, oldest first; the bytes end with the last one that is used.
    static func appended(_ sections: (isUsed: Condition, fields: Self)...) -> Self {
        Self(
            read: { (record, reader) throws(DecodeError) in
                for section in sections where !reader.isAtEnd {
                    try section.fields.read(&record, &reader)
                    guard section.isUsed(record) || !reader.isAtEnd else {
                        throw .malformed("the last section is unused")
                    }
                }
            },
            write: { record, writer in
                guard let last = sections.lastIndex(where: { $0.isUsed(record) }) else { return }
                for section in sections[...last] { section.fields.write(record, &writer) }
            }
        )
    }
}
