internal import MartletModel

/// A linked Protobuf file with the files that it imports.
final class ProtobufSchema: Sendable {
    typealias Import = (path: String, schema: ProtobufSchema)

    let file: ProtobufFile

    /// The linked `FileDescriptorProto`.
    let descriptor: ByteSlice

    /// The direct and indirect imports, each after its own imports.
    let imports: [Import]

    /// The types of the file and its imports.
    let types: ProtobufTypes

    /// The message indexes of the descriptor from which the text was printed; nil if text was given.
    let submittedIndexes: [[Int]: String]?

    /// An import of up to this size is cheap to hash, and no stored reference has a longer name.
    private static let cheapPathBytes = 512

    /// Compiles .proto text or a base64 descriptor, and returns it with its two printed forms.
    ///
    /// The literals of a stored text may have long runs of combining marks, so compare them as bytes.
    static func compile(
        _ input: String,
        references: [Schema.Reference]
    ) throws
        -> (schema: ProtobufSchema, canonical: String, normalized: String)
    {
        var supplied: [String: ProtobufSchema] = [:]
        for reference in references {
            if case .protobuf(let schema) = reference.schema.model {
                supplied[reference.name] = schema
            }
        }
        var text = input
        var indexes: [[Int]: String]?
        // Valid .proto text is never base64. A descriptor is converted to the text that the registry
        // will store, so that the schema behaves the same when it is read back.
        if let bytes = Base64.decode(input.utf8.filter { $0 != 0x0a && $0 != 0x0d }),
            !bytes.isEmpty, (try? ProtobufFields(ByteSlice(bytes))) != nil
        {
            // Unlike those of a text, a descriptor's names can hold any bytes.
            guard !ByteSlice(bytes).hasLongCombiningRun else {
                throw SchemaError("the file has too many combining marks in a row")
            }
            let described = try ProtobufSchema(ByteSlice(bytes), supplied: supplied)
            try described.checkGroups()
            indexes = described.messageIndexes
            text = ProtobufPrinter.text(of: described.file, normalized: false)
            try SchemaLimits.checkSize(of: text, "the descriptor's .proto text")
        }
        let parsed = try LibProtobuf.parse(text)
        let schema = try ProtobufSchema(parsed, supplied: supplied, submittedIndexes: indexes)
        if let field = schema.proto3FieldWithSharedJSONName {
            throw SchemaError("field \(field.quoted) has the same default JSON name as another")
        }
        let canonical = ProtobufPrinter.text(of: try ProtobufFile(parsed), normalized: false)
        let normalized = ProtobufPrinter.text(of: schema.file, normalized: true)
        guard !normalized.isEmpty else { throw SchemaError("the schema is empty") }
        // Printing can add tokens and braces, and the stored text must stay within the parser's limits.
        for printed in [canonical, normalized] where !printed.utf8.elementsEqual(text.utf8) {
            _ = try LibProtobuf.parse(printed)
        }
        return (schema, canonical, normalized)
    }

    /// Links a `FileDescriptorProto`, taking its imports from `supplied` or else the built-in files.
    init(
        _ unlinked: ByteSlice,
        supplied: [String: ProtobufSchema],
        submittedIndexes: [[Int]: String]? = nil
    ) throws {
        let paths = try ProtobufFields(unlinked).slices(3)
        guard !paths.contains(where: { $0.count > Self.cheapPathBytes && $0.hasLongCombiningRun })
        else {
            throw SchemaError("an import has too many combining marks in a row")
        }
        var imports: [Import] = []
        var seen: Set<String> = []
        for path in paths.map(\.text) where !seen.contains(path) {
            guard let schema = try supplied[path] ?? BuiltInProtobufFiles.schema(path) else {
                throw SchemaError(
                    "import \(path.quoted) was not found: add a reference with this name"
                )
            }
            imports += (schema.imports + [(path, schema)]).filter { seen.insert($0.path).inserted }
        }
        let (linked, printable) = try LibProtobuf.link(
            unlinked,
            dependencies: imports.map { ($0.path, $0.schema.descriptor) }
        )
        self.imports = imports
        self.submittedIndexes = submittedIndexes
        descriptor = linked.compacted
        file = try ProtobufFile(printable)
        types = ProtobufTypes(of: file, imports: imports.map(\.schema.file))
    }

    /// The full names of the messages that records can have as their type, by message indexes.
    var messageIndexes: [[Int]: String] {
        var names: [[Int]: String] = [:]
        var open = [(path: [Int](), messages: file.messages)]
        while let (path, messages) = open.popLast() {
            for (index, message) in messages.enumerated() where !message.isMapEntry {
                names[path + [index]] = message.fullName
                open.append((path + [index], message.messages))
            }
        }
        return names
    }

    /// The first field of a proto3 file that has the default JSON name of another in its message.
    var proto3FieldWithSharedJSONName: String? {
        guard file.syntax == "proto3" else { return nil }
        for message in types.messages.prefix(types.ownMessageCount) {
            var seen: Set<String> = []
            for field in message.fields
            where !seen.insert(ProtobufPrinter.defaultJSONName(field.name)).inserted {
                return "\(message.fullName.dropFirst()).\(field.name)"
            }
        }
        return nil
    }

    /// Rejects a descriptor whose messages have other indexes in its text, where groups do not count.
    func checkSubmittedIndexes() throws(SchemaError) {
        guard let submittedIndexes else { return }
        let fields = types.messages.flatMap { $0.fields + $0.extensions } + file.extensions
        let groups = Set(fields.filter { $0.type == .group }.map(\.typeName))
        let stored = messageIndexes
        let moved = submittedIndexes.filter { stored[$0] != $1 && !groups.contains($1) }
        guard let name = moved.values.min() else { return }
        throw SchemaError(
            "records of \(String(name.dropFirst()).quoted) would be decoded as another message: "
                + "declare groups after the messages and maps beside them"
        )
    }

    /// Rejects two group fields of one type, which a descriptor can express but a .proto text cannot.
    ///
    /// The printer writes a group's body at each such field, so nested ones would grow exponentially.
    private func checkGroups() throws(SchemaError) {
        let own = types.messages.prefix(types.ownMessageCount)
        for fields in own.map({ $0.fields + $0.extensions }) + [file.extensions] {
            var seen: Set<String> = []
            for field in fields where field.type == .group && !seen.insert(field.typeName).inserted
            {
                throw SchemaError("group \(field.typeName.quoted) is the type of several fields")
            }
        }
    }
}

/// The messages, enums and extensions of linked files, by full name with a leading dot.
struct ProtobufTypes: Sendable {
    /// The messages of the main file come first.
    private(set) var messages: [ProtobufFile.Message] = []
    private(set) var ownMessageCount = 0
    private(set) var indexes: [String: Int] = [:]

    /// The names of each enum's constants by number.
    private(set) var enums: [String: [Int: String]] = [:]

    /// The extensions of each message, named as in Protobuf's JSON mapping.
    private(set) var extensions: [String: [ProtobufFile.Field]] = [:]

    init(of file: ProtobufFile, imports: [ProtobufFile]) {
        add(file.messages, file.enums, file.extensions, scope: file.scope)
        ownMessageCount = messages.count
        for file in imports { add(file.messages, file.enums, file.extensions, scope: file.scope) }
    }

    private mutating func add(
        _ declared: [ProtobufFile.Message],
        _ declaredEnums: [ProtobufFile.Enum],
        _ fields: [ProtobufFile.Field],
        scope: String
    ) {
        for type in declaredEnums {
            enums[type.fullName] = Dictionary(type.constants.map { ($0.number, $0.name) }) {
                first,
                _ in first
            }
        }
        for var field in fields {
            field.name = "[\("\(scope).\(field.name)".dropFirst())]"
            extensions[field.extendee ?? "", default: []].append(field)
        }
        for message in declared {
            indexes[message.fullName] = messages.count
            messages.append(message)
            add(message.messages, message.enums, message.extensions, scope: message.fullName)
        }
    }
}
