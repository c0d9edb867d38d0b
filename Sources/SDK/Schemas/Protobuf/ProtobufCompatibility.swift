/// The changes to a Protobuf file that Confluent's registry rejects.
///
/// Messages are matched by name and fields by number. A pair holds indexes into `types.messages`.
struct ProtobufCompatibility: CompatibilityRules {
    private typealias Field = ProtobufFile.Field
    private typealias Message = ProtobufFile.Message

    let reader: ProtobufSchema
    let writer: ProtobufSchema

    /// The files themselves.
    var root: Comparison.Pair { .init(reader: -1, writer: -1) }
    var rootPath: String { "#" }

    func compare(_ pair: Comparison.Pair, in comparison: inout Comparison) {
        let names = (reader: comparison.reader, writer: comparison.writer)
        guard pair != root else {
            if reader.file.package != writer.file.package {
                comparison.fail(
                    "PACKAGE_CHANGED",
                    "the package is \(reader.file.package.quoted) in \(names.reader) but "
                        + "\(writer.file.package.quoted) in \(names.writer)"
                )
            }
            return compare(reader.file.messages, with: writer.file.messages, in: &comparison)
        }
        let read = reader.types.messages[pair.reader]
        let written = writer.types.messages[pair.writer]
        guard comparison.charge(read.fields.count + written.fields.count) else { return }
        let fields = Dictionary(read.fields.map { ($0.number, $0) }) { $1 }
        let writtenFields = Dictionary(written.fields.map { ($0.number, $0) }) { $1 }
        compareOneofs(of: read, with: writtenFields, in: &comparison)
        // Deleting a whole oneof is allowed, but not deleting only some of its fields.
        let oneofNames = Set(read.fields.compactMap(\.oneof).map { read.oneofs[$0].name })
        let surviving = Set(written.fields.filter { fields[$0.number] != nil }.compactMap(\.oneof))
        for old in written.fields where fields[old.number] == nil {
            if let index = old.oneof,
                surviving.contains(index) || oneofNames.contains(written.oneofs[index].name)
            {
                comparison.fail(
                    "ONEOF_FIELD_REMOVED",
                    at: path(of: old, in: written),
                    "the oneof field \(old.name.quoted) of \(names.writer) is missing in \(names.reader)"
                )
            } else if old.label == .required {
                comparison.fail(
                    "REQUIRED_FIELD_REMOVED",
                    at: path(of: old, in: written),
                    "the required field \(old.name.quoted) of \(names.writer) is missing in \(names.reader)"
                )
            }
        }
        for field in read.fields {
            if let old = writtenFields[field.number] {
                compare(field, with: old, at: path(of: field, in: read), in: &comparison)
            } else if field.label == .required {
                comparison.fail(
                    "REQUIRED_FIELD_ADDED",
                    at: path(of: field, in: read),
                    "the required field \(field.name.quoted) of \(names.reader) is missing in \(names.writer)"
                )
            }
        }
        compare(read.messages, with: written.messages, in: &comparison)
    }

    private func path(of field: Field, in message: Message) -> String {
        (field.oneof.map { "/" + message.oneofs[$0].name.abbreviated } ?? "") + "/\(field.number)"
    }

    private func compare(
        _ read: [Message],
        with written: [Message],
        in comparison: inout Comparison
    ) {
        guard comparison.charge(read.count + written.count) else { return }
        let (readerName, writerName) = (comparison.reader, comparison.writer)
        let indexes = Dictionary(read.map { ($0.name, reader.types.indexes[$0.fullName]) }) { $1 }
        for old in written where !old.isMapEntry {
            if let index = indexes[old.name] ?? nil,
                let oldIndex = writer.types.indexes[old.fullName]
            {
                comparison.require(.init(reader: index, writer: oldIndex), at: "/\(old.name)")
            } else {
                comparison.fail(
                    "MESSAGE_REMOVED",
                    at: "/\(old.name)",
                    "the message \(old.name.quoted) of \(writerName) is missing in \(readerName)"
                )
            }
        }
    }

    /// Rejects a oneof that combines fields which a writer can set together.
    private func compareOneofs(
        of message: Message,
        with writtenFields: [Int: Field],
        in comparison: inout Comparison
    ) {
        let (readerName, writerName) = (comparison.reader, comparison.writer)
        let members = Dictionary(grouping: message.fields, by: \.oneof)
        for (index, oneof) in message.oneofs.enumerated() {
            let old = (members[index] ?? []).compactMap { writtenFields[$0.number] }
            let plainCount = old.count { $0.oneof == nil }
            guard plainCount + Set(old.compactMap(\.oneof)).count > 1 else { continue }
            comparison.fail(
                plainCount > 1 ? "MULTIPLE_FIELDS_MOVED_TO_ONEOF" : "FIELD_MOVED_TO_EXISTING_ONEOF",
                at: "/\(oneof.name)",
                "the oneof \(oneof.name.quoted) of \(readerName) combines fields that "
                    + "\(writerName) can set together"
            )
        }
    }

    private func compare(
        _ field: Field,
        with old: Field,
        at path: String,
        in comparison: inout Comparison
    ) {
        let (readerName, writerName) = (comparison.reader, comparison.writer)
        let (shape, oldShape) = (Shape(field, reader.types), Shape(old, writer.types))
        func fail(_ type: String, _ now: String = shape.name, _ before: String = oldShape.name) {
            comparison.fail(
                type,
                at: path,
                "the field \(field.name.quoted) is \(now) in \(readerName) but \(before) in \(writerName)"
            )
        }
        switch (shape, oldShape) {
        case (.scalar(let type), .scalar(let oldType)):
            if type.wireFamily != oldType.wireFamily {
                fail("FIELD_SCALAR_KIND_CHANGED")
            } else if let label = field.label, let oldLabel = old.label, label != oldLabel,
                type.wireFamily != .bytes
            {
                fail("FIELD_NUMERIC_LABEL_CHANGED", "\(label)", "\(oldLabel)")
            }
        case (.map(let entry), .map(let oldEntry)):
            for (var part, oldPart) in zip(entry, oldEntry) {
                (part.name, part.label) = ("\(field.name).\(part.name)", nil)
                compare(part, with: oldPart, at: path, in: &comparison)
            }
        case (.message(let index, let name), .message(let oldIndex, let oldName))
        where field.type == old.type:
            guard name == oldName else { return fail("FIELD_NAMED_TYPE_CHANGED") }
            // The file's own messages are compared where they are declared.
            if index < reader.types.ownMessageCount, oldIndex < writer.types.ownMessageCount {
                return
            }
            if !comparison.require(.init(reader: index, writer: oldIndex), at: path) {
                fail("FIELD_NAMED_TYPE_CHANGED", shape.name, "an incompatible version of it")
            }
        default: fail("FIELD_KIND_CHANGED")
        }
    }

    private enum Shape {
        case scalar(ProtobufFile.FieldType)
        case map(entry: [Field])

        /// The name is relative to the package.
        case message(index: Int, name: String)

        init(_ field: Field, _ types: ProtobufTypes) {
            guard let index = types.indexes[field.typeName] else {
                self = .scalar(field.type)
                return
            }
            let message = types.messages[index]
            let prefix = message.package.isEmpty ? 1 : message.package.utf8.count + 2
            let name = String(decoding: message.fullName.utf8.dropFirst(prefix), as: UTF8.self)
            // A map's entry can name itself as its value, and must not be followed forever.
            self =
                message.isMapEntry && field.label == .repeated
                ? .map(entry: message.fields) : .message(index: index, name: name)
        }

        var name: String {
            switch self {
            case .scalar(let type): type == .enumeration ? "an enum" : "\(type)"
            case .map: "a map"
            case .message(_, let name): "the message \(name.quoted)"
            }
        }
    }
}

extension ProtobufFile.FieldType {
    /// One representative of the types that can read each other's values.
    fileprivate var wireFamily: Self {
        switch self {
        case .int32, .int64, .uint32, .uint64, .bool, .enumeration: .int64
        case .sint32, .sint64: .sint64
        case .string, .bytes: .bytes
        case .fixed32, .sfixed32: .fixed32
        case .fixed64, .sfixed64: .fixed64
        case .float, .double, .message, .group: self
        }
    }
}
