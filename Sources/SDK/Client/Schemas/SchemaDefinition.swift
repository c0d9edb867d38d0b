package import MartletModel

/// A schema's text, its language, and the schemas that it references.
public struct SchemaDefinition: Sendable, Hashable {
    /// The languages of schemas.
    public enum Format: String, Sendable, Codable, CaseIterable {
        /// Apache Avro.
        case avro = "AVRO"

        /// A .proto file, or a `FileDescriptorProto` in base64.
        case protobuf = "PROTOBUF"

        /// JSON Schema.
        case json = "JSON"
    }

    /// A version of a subject that a schema refers to.
    public struct Reference: Sendable, Hashable, Codable {
        /// The full name of an Avro type, the path of a Protobuf import, or the URI in a `$ref`.
        public var name: String

        /// The subject of the referenced schema.
        public var subject: String

        /// Its version; -1 is the latest at the time of registration.
        public var version: Int32

        /// Creates a reference.
        ///
        /// - Parameters:
        ///   - name: The name by which the schema refers to the other one.
        ///   - subject: The subject of the referenced schema.
        ///   - version: Its version.
        public init(name: String, subject: String, version: Int32) {
            self.name = name
            self.subject = subject
            self.version = version
        }
    }

    /// The language of ``text``.
    public var format: Format

    /// The schema itself.
    public var text: String

    /// The schemas that it refers to directly.
    public var references: [Reference]

    /// Creates a definition; the registry validates it when it is registered.
    ///
    /// - Parameters:
    ///   - format: The language of the text.
    ///   - text: The schema itself.
    ///   - references: The schemas that it refers to directly.
    public init(_ format: Format, _ text: String, references: [Reference] = []) {
        self.format = format
        self.text = text
        self.references = references
    }
}

/// One version of a subject.
public struct SchemaVersion: Sendable, Hashable {
    /// The subject's name.
    public let subject: String

    /// The version's number, from 1.
    public let version: Int32

    /// The ID that records carry, which is the same in every subject that has this schema.
    public let id: Int32

    /// The schema in the form in which the registry stores it.
    public let definition: SchemaDefinition

    /// Confluent's `metadata`, which an export copies.
    package let metadata: JSONValue?

    /// Whether the source registry has rules for it, which an export leaves out.
    package let hasRules: Bool
}

/// The rule that a new version of a subject must satisfy.
public enum SchemaCompatibility: String, Sendable, Codable, CaseIterable {
    /// Any valid schema is accepted.
    case unchecked = "NONE"

    /// The new schema can read data of the latest version; this is the default.
    case backward = "BACKWARD"

    /// The new schema can read data of every version.
    case backwardTransitive = "BACKWARD_TRANSITIVE"

    /// The latest version can read data of the new schema.
    case forward = "FORWARD"

    /// Every version can read data of the new schema.
    case forwardTransitive = "FORWARD_TRANSITIVE"

    /// Both ``backward`` and ``forward``.
    case full = "FULL"

    /// Both ``backwardTransitive`` and ``forwardTransitive``.
    case fullTransitive = "FULL_TRANSITIVE"
}
