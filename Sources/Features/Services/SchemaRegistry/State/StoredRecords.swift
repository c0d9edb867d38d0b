internal import FoundationEssentials
internal import MartletCryptography
internal import MartletModel
internal import MartletSchemas

/// The keys of `__martlet_schemas`; docs/design/upgrades.md describes the format.
enum RegistryKey: Equatable {
    /// A `RegistryRecord`.
    case registry

    /// A `SubjectRecord`.
    case subject(SubjectName)

    /// A `StoredSchema`.
    case schema(Int32)

    var bytes: ByteSlice {
        switch self {
        case .registry: "registry"
        case .subject(let name): ByteSlice("subjects/\(name)")
        case .schema(let id): ByteSlice("schemas/\(id)")
        }
    }

    init?(_ bytes: ByteSlice) {
        let rest = String(decoding: bytes.array.drop { $0 != 0x2f }.dropFirst(), as: UTF8.self)
        let candidates: [RegistryKey?] = [
            .registry, .subject(SubjectName(rest)), Int32(rest).map(Self.schema),
        ]
        guard let key = candidates.compactMap(\.self).first(where: { $0.bytes == bytes }) else {
            return nil
        }
        self = key
    }
}

/// Whether a registry or a subject accepts changes.
enum RegistryMode: String, Codable, CaseIterable {
    case readWrite = "READWRITE"
    case readOnly = "READONLY"

    /// Read-only; as the registry's mode, it also overrides those of the subjects.
    case readOnlyOverride = "READONLY_OVERRIDE"

    /// Registrations name their IDs and versions, and are not checked for compatibility.
    case importing = "IMPORT"
}

/// The settings of a subject or of the registry; nil inherits the registry's, or the default.
struct RegistrySettings: Codable, Equatable {
    var compatibility: CompatibilityLevel?
    var normalize: Bool?
    var validateNewSchemas: Bool?
    var mode: RegistryMode?

    /// Whether anything that `/config` shows is set.
    var hasConfig: Bool { self != RegistrySettings(mode: mode) }
}

extension SchemaRegistry {
    /// The names of the settings that a registry or a subject stores.
    public static var settingNames: [String] {
        Mirror(reflecting: RegistrySettings()).children.compactMap(\.label)
    }
}

/// The record that every change compares and rewrites, which makes a tenant's changes serial.
struct RegistryRecord: Codable, Equatable {
    /// The highest ID so far, which keeps the IDs of deleted schemas from being assigned again.
    var lastID: Int32 = 0
    var settings = RegistrySettings()
}

struct SubjectRecord: Codable, Equatable {
    struct Version: Codable, Equatable {
        let version: Int32
        let id: Int32
        var deleted = false
    }

    /// In ascending order, including those that are soft-deleted.
    var versions: [Version] = []
    var settings = RegistrySettings()

    var live: [Version] { versions.filter { !$0.deleted } }

    func versions(includingDeleted: Bool) -> [Version] { includingDeleted ? versions : live }
}

struct SubjectVersion: Hashable, Codable {
    let subject: SubjectName
    let version: Int32
}

struct SchemaReference: Codable, Equatable {
    /// The name by which the schema refers to the other one.
    let name: String
    let subject: SubjectName
    var version: Int32

    var target: SubjectVersion { SubjectVersion(subject: subject, version: version) }
}

/// A schema's text, references and metadata, which never change under its ID.
struct StoredSchema: Equatable {
    private struct Header: Codable {
        let format: SchemaFormat
        let references: [SchemaReference]
        let metadata: SchemaMetadata?
    }

    var format: SchemaFormat
    var text: String
    var references: [SchemaReference] = []

    /// Empty only in a request, where nil inherits that of the latest version.
    var metadata: SchemaMetadata?

    /// A line of JSON, and then the text, which JSON escapes could enlarge beyond the limit of a value.
    var encoded: ByteSlice {
        let header = StoredJSON.encode(
            Header(format: format, references: references, metadata: metadata)
        )
        return ByteSlice(header.array + [0x0a] + text.utf8)
    }

    var fingerprint: ByteSlice { SHA256.of(encoded) }

    /// Compares the texts as bytes, like the fingerprint.
    static func == (one: Self, other: Self) -> Bool {
        one.format == other.format && one.references == other.references
            && one.metadata == other.metadata
            && one.text.utf8.elementsEqual(other.text.utf8)
    }
}

extension StoredSchema {
    init?(decoding value: ByteSlice) {
        let bytes = value.array
        guard let end = bytes.firstIndex(of: 0x0a),
            let header = StoredJSON.decode(Header.self, from: value[0..<end]),
            let text = String(validating: bytes[(end + 1)...], as: UTF8.self)
        else { return nil }
        self.init(
            format: header.format,
            text: text,
            references: header.references,
            metadata: header.metadata
        )
    }
}

enum StoredJSON {
    static func encode(_ value: some Encodable) -> ByteSlice {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        guard let data = try? encoder.encode(value) else {
            preconditionFailure("records hold only strings, integers and flags")
        }
        return ByteSlice([UInt8](data))
    }

    static func decode<Value: Decodable>(_ type: Value.Type, from bytes: ByteSlice) -> Value? {
        try? BoundedDecoder().decode(type, from: bytes.array)
    }
}
