public import MartletModel

/// The schema languages, with the names that Confluent's API uses for `schemaType`.
public enum SchemaFormat: String, Codable, Sendable, CaseIterable {
    case avro = "AVRO"
    case protobuf = "PROTOBUF"
    case json = "JSON"
}

/// A parsed and validated schema, together with the schemas that it references.
///
/// Parsing is the expensive step, so callers should cache instances.
public final class Schema: Sendable {
    /// A schema that another schema refers to.
    public struct Reference: Sendable {
        /// The full name of an Avro type, the path of a Protobuf import, or the URI in a `$ref`.
        public let name: String
        public let schema: Schema

        public init(name: String, schema: Schema) {
            self.name = name
            self.schema = schema
        }
    }

    enum Model {
        case avro(AvroSchema)
        case protobuf(ProtobufSchema)
        case json(JSONSchema)
    }

    public let format: SchemaFormat

    /// The text that a registry stores and returns: the input without comments or custom layout.
    ///
    /// For Protobuf it is always .proto text, even if the input was a base64 descriptor.
    public let canonical: String

    /// The text for `normalize=true`, which is equal for schemas that differ only in irrelevant order.
    ///
    /// For Protobuf it is also equal for a .proto file and the descriptor compiled from it.
    public let normalized: String

    let model: Model
    let modelBytes: Int
    let references: [Reference]

    /// Parses a schema.
    ///
    /// Protobuf is accepted as .proto text or as a base64 `FileDescriptorProto`. `references` are the
    /// direct references only, because each carries its own. Nothing is ever fetched.
    public init(
        _ text: String,
        format: SchemaFormat,
        references: [Reference] = []
    )
        throws(SchemaError)
    {
        try SchemaLimits.checkSize(of: text, "the schema")
        if let other = references.first(where: { $0.schema.format != format }) {
            throw SchemaError(
                "reference '\(other.name)' has the type \(other.schema.format.rawValue), "
                    + "not \(format.rawValue)"
            )
        }
        let all = try Self.closure(of: references)
        self.format = format
        self.references = references
        do {
            (model, canonical, normalized) = try Self.parse(text, format: format, references: all)
        } catch {
            throw error as? SchemaError ?? SchemaError("invalid descriptor: \(error)")
        }
        modelBytes = model.heapBytes
        // A registry parses the stored text again, so that has to stay within the limit too.
        try SchemaLimits.checkSize(of: canonical, "the schema's canonical form")
        try SchemaLimits.checkSize(of: normalized, "the schema's normalized form")
    }

    /// Applies the checks that Confluent's registry makes for new schemas but not for imported ones.
    ///
    /// They reject Avro schemas with invalid namespaces or with defaults of the wrong type. It also
    /// rejects a Protobuf descriptor whose message indexes no .proto text can have.
    public func validateAsNew() throws(SchemaError) {
        if case .protobuf(let schema) = model { try schema.checkSubmittedIndexes() }
        guard case .avro(let schema) = model else { return }
        for node in schema.nodes[schema.firstOwnNode...] {
            let namespace = node.name?.namespace ?? ""
            for part in namespace.split(
                separator: ".",
                omittingEmptySubsequences: namespace.isEmpty
            ) {
                try AvroParser.validate(String(part))
            }
        }
        try AvroDefaults.validate(schema)
    }

    /// The base64 `FileDescriptorProto` for `format=serialized`, or nil for Avro and JSON Schema.
    public var serialized: String? {
        if case .protobuf(let schema) = model { Base64.encode(schema.descriptor).text } else { nil }
    }

    /// Whether it was given as a Protobuf descriptor instead of as text.
    public var isDescriptor: Bool {
        if case .protobuf(let schema) = model { schema.submittedIndexes != nil } else { false }
    }

    /// The Avro text with its references written out; nil for other formats, or if it nests too deeply.
    public func resolved(normalized: Bool) -> String? {
        guard case .avro(let schema) = model else { return nil }
        return AvroPrinter.resolvedText(of: schema, normalized: normalized)
    }

    /// The full name of the Avro type or of the first Protobuf message, or the JSON Schema's title.
    public var name: String? {
        switch model {
        case .avro(let schema): schema.nodes[schema.root].name?.full
        case .protobuf(let schema):
            schema.file.messages.first.map { String($0.fullName.dropFirst()) }
        case .json(let schema): schema.document["title"]?.string
        }
    }

    /// Every name that a serializer's `RecordNameStrategy` can derive from this schema.
    ///
    /// These are the Avro type or the named branches of a union, all Protobuf messages, or the title.
    public var names: [String] {
        switch model {
        case .avro(let schema):
            guard case .union(let branches) = schema.nodes[schema.root].kind else { break }
            return branches.compactMap { schema.nodes[$0].name?.full }
        case .protobuf(let schema):
            return schema.types.messages.prefix(schema.types.ownMessageCount)
                .filter { !$0.isMapEntry }.map { String($0.fullName.dropFirst()) }
        case .json: break
        }
        return name.map { [$0] } ?? []
    }

    /// Whether records written with this schema can carry the ID of `other`, given equal references.
    ///
    /// Equal normalized forms are not enough for Protobuf: the entry types of maps shift the indexes of
    /// nested messages in a descriptor, but not in .proto text.
    public func isEquivalent(to other: Schema) -> Bool {
        guard format == other.format, ByteSlice(normalized) == ByteSlice(other.normalized) else {
            return false
        }
        guard case .protobuf(let own) = model, case .protobuf(let theirs) = other.model else {
            return true
        }
        return own.messageIndexes == theirs.messageIndexes
    }

    /// Returns the reasons why this schema cannot read data written with `writer`, if there are any.
    ///
    /// `readerIsNew` only decides which of the two the messages call "new" and "old".
    public func incompatibilities(
        reading writer: Schema,
        readerIsNew: Bool = true
    )
        -> [Incompatibility]
    {
        let rules: any CompatibilityRules
        switch (model, writer.model) {
        case (.avro(let reader), .avro(let writer)):
            rules = AvroCompatibility(reader: reader, writer: writer)
        case (.protobuf(let reader), .protobuf(let writer)):
            rules = ProtobufCompatibility(reader: reader, writer: writer)
        case (.json(let reader), .json(let writer)):
            rules = JSONSchemaCompatibility(reader: reader, writer: writer)
        default:
            let message = "Incompatible because of different schema type"
            return [Incompatibility(type: "SCHEMA_TYPE_CHANGED", message: message)]
        }
        return Comparison.run(rules, readerIsNew: readerIsNew)
    }

    /// Decodes the payload of a `WireRecord`, which for Protobuf starts with the message indexes.
    public func decode(_ payload: some Collection<UInt8>) throws(SchemaError) -> JSONValue {
        do {
            switch model {
            case .avro(let schema):
                return try AvroDecoder.decode(ByteSlice(Array(payload)), schema: schema)
            case .protobuf(let schema):
                return try ProtobufDecoder.decode(ByteSlice(Array(payload)), schema: schema)
            case .json: return try JSONValue(schemaText: payload)
            }
        } catch {
            throw error as? SchemaError
                ?? SchemaError("the record does not match its schema: \(error)")
        }
    }

    private static func parse(
        _ text: String,
        format: SchemaFormat,
        references: [Reference]
    ) throws
        -> (model: Model, canonical: String, normalized: String)
    {
        switch format {
        case .avro:
            let schema = try AvroSchema(text, references: references)
            return (
                .avro(schema), AvroPrinter.text(of: schema, normalized: false),
                AvroPrinter.text(of: schema, normalized: true)
            )
        case .protobuf:
            let compiled = try ProtobufSchema.compile(text, references: references)
            return (.protobuf(compiled.schema), compiled.canonical, compiled.normalized)
        case .json:
            let schema = try JSONSchema(text, references: references)
            return (.json(schema), schema.document.text, schema.document.withSortedKeys.text)
        }
    }

    /// Returns the direct and indirect references, each once and after those that it depends on.
    private static func closure(of direct: [Reference]) throws(SchemaError) -> [Reference] {
        var ordered: [Reference] = []
        var seen: Set<String> = []
        var bytes = 0
        var stack = direct.reversed().map { (reference: $0, isExpanded: false) }
        while let (reference, isExpanded) = stack.popLast() {
            if isExpanded {
                ordered.append(reference)
            } else if seen.insert(reference.name).inserted {
                bytes += reference.schema.canonical.utf8.count
                guard seen.count <= SchemaLimits.references, bytes <= SchemaLimits.referencedBytes
                else {
                    throw SchemaError(
                        "a schema can reference at most \(SchemaLimits.references) schemas with "
                            + "\(SchemaLimits.referencedBytes) bytes in total, including indirect ones"
                    )
                }
                stack.append((reference, true))
                stack += reference.schema.references.reversed().map { ($0, false) }
            }
        }
        return ordered
    }
}

/// An invalid schema, or a record that does not match its schema.
public struct SchemaError: Error, Equatable, CustomStringConvertible {
    public let description: String

    init(_ description: String) { self.description = description }
}
