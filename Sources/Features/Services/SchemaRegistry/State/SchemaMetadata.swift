internal import MartletController
internal import MartletModel

/// Confluent's metadata, which is part of a schema's identity.
///
/// Empty parts are nil, and lists are sorted.
struct SchemaMetadata: Codable, Equatable {
    private static let versionKey = "confluent:version"

    /// The tags of each field path.
    private var tags: [String: [String]]?
    private var properties: [String: String]?

    /// The names of the properties that clients should treat as secret.
    private var sensitive: [String]?

    init() {}

    /// Validates the `metadata` of a request.
    init(parsing json: JSONValue) throws(RegistryError) {
        guard JSONWriter().bytes(json).count <= RegistryLimits.metadataBytes else {
            throw .invalidSchema("its metadata has more than \(RegistryLimits.metadataBytes) bytes")
        }
        let invalid = RegistryError.invalidSchema(
            "metadata takes tags (lists of strings by path), properties (strings by name) and "
                + "sensitive (a list of names); names must differ in more than their Unicode form"
        )
        guard let members = json.members else { throw invalid }
        for member in members
        where ![JSONValue.null, .array([]), .object([])].contains(member.value) {
            switch member.key {
            case "tags":
                tags = member.value.fields.compactMapValues(Self.set)
                guard tags?.count == member.value.members?.count else { throw invalid }
            case "properties":
                properties = member.value.fields.compactMapValues {
                    if case .number(let digits) = $0 { digits } else { $0.scalarText }
                }
                guard properties?.count == member.value.members?.count else { throw invalid }
            case "sensitive":
                sensitive = Self.set(member.value)
                guard sensitive != nil else { throw invalid }
            default: throw invalid
            }
        }
    }

    var isEmpty: Bool { tags == nil && properties == nil && sensitive == nil }

    /// The property that, if present, holds the number of the version.
    var version: String? {
        get { properties?[Self.versionKey] }
        set {
            var changed = properties ?? [:]
            changed[Self.versionKey] = newValue
            properties = changed.isEmpty ? nil : changed
        }
    }

    func has(_ key: String, _ value: String) -> Bool {
        guard let properties, let index = properties.index(forKey: key) else { return false }
        let found = properties[index]
        return ExactName(found.key) == ExactName(key) && ExactName(found.value) == ExactName(value)
    }

    /// Whether a request with this metadata means version `number`, which has `stored`.
    func finds(_ stored: SchemaMetadata?, at number: Int32) -> Bool {
        var other = stored ?? SchemaMetadata()
        other.version = version == nil ? nil : other.version ?? String(number)
        return self == other
    }

    /// Compares bytes, like a schema's fingerprint.
    static func == (one: Self, other: Self) -> Bool {
        if one.isEmpty || other.isEmpty { return one.isEmpty && other.isEmpty }
        return StoredJSON.encode(one) == StoredJSON.encode(other)
    }

    private static func set(_ list: JSONValue) -> [String]? {
        guard let items = list.elements, items.allSatisfy({ $0.string != nil }) else { return nil }
        return Set(items.compactMap(\.string).map { ExactName($0) }).sorted().map(\.text)
    }
}
