internal import FoundationEssentials
internal import MartletController
internal import MartletModel
internal import MartletOperations
internal import MartletSchemas

// The paths, parameters and bodies of Confluent's API.
extension APIRequest {
    private static let mediaTypes = [
        "application/vnd.schemaregistry.v1+json", "application/vnd.schemaregistry+json",
        "application/json", "application/octet-stream",
    ]

    var subject: SubjectName {
        get throws { SubjectName(try exactName()) }
    }

    /// The version in the path; nil for `latest` and -1.
    var version: Int32? {
        get throws {
            let text = try path("version")
            if text.lowercased() == "latest" || text == "-1" { return nil }
            guard let number = Int32(text), number > 0 else {
                throw RegistryError(
                    .invalidVersion,
                    "The version '\(text)' is not valid: expected 1 to \(Int32.max), or latest"
                )
            }
            return number
        }
    }

    var schemaID: Int32 {
        get throws {
            let text = try path("id")
            guard let id = Int32(text) else { throw RegistryError.schemaNotFound(text) }
            return id
        }
    }

    /// `subjectPrefix`, without the default context or the wildcard for all that Java clients send.
    var subjectPrefix: String {
        String((self["subjectPrefix"] ?? "").trimmingPrefix(":*:").trimmingPrefix(":.:"))
    }

    /// Whether a boolean parameter is set.
    ///
    /// A misspelt value is rejected, because `permanent=ture` must not be taken for false.
    func flag(_ name: String) throws(RegistryError) -> Bool {
        switch self[name]?.lowercased() {
        case "true": return true
        case "false", "", nil: return false
        default: throw RegistryError(.badRequest, "\(name) must be true or false")
        }
    }

    /// The part of a list that `offset` and `limit` select; a limit below 1 is none.
    func page<Item>(of items: [Item]) throws(APIError) -> [Item] {
        let offset = try integer("offset", in: 0...Int(Int32.max)) ?? 0
        let limit = try integer("limit", in: Int(Int32.min)...Int(Int32.max)) ?? -1
        return Array(items.dropFirst(offset).prefix(limit > 0 ? limit : items.count))
    }

    func confluentBody<Body: Decodable>(_ type: Body.Type) async throws -> Body {
        guard Self.mediaTypes.contains(mediaType ?? "") else {
            throw APIError(
                .unsupportedMediaType,
                "send JSON with Content-Type: \(Self.mediaTypes[0])"
            )
        }
        let data = try await bodyBytes(bytesMax: RegistryLimits.bodyBytes)
        do {
            return try Self.decode(type, from: data)
        } catch {
            throw RegistryError(.badRequest, Self.problem(error))
        }
    }

    /// Accepts lone surrogates, but only in fields that the type does not read.
    private static func decode<Body: Decodable>(_ type: Body.Type, from data: Data) throws -> Body {
        var decoder = JSON.requestDecoder(keys: .asWritten)
        do {
            return try decoder.decode(type, from: data)
        } catch let error as JSONError where error.kind == .malformed {
            decoder.options.allowsLoneSurrogates = true
            let value = try decoder.parse(data).withoutRepairedStrings
            guard let body = try? decoder.decode(type, from: value) else { throw error }
            return body
        }
    }

    private static func problem(_ error: any Error) -> String {
        if let error = error as? JSONError {
            return error.kind == .tooLarge
                ? "In the body, \(error.message)" : "The body is \(error)"
        }
        let path: [any CodingKey] =
            switch error as? DecodingError {
            case .keyNotFound(let key, let context): context.codingPath + [key]
            case .typeMismatch(_, let context), .valueNotFound(_, let context),
                .dataCorrupted(let context):
                context.codingPath
            default: []
            }
        guard !path.isEmpty else {
            return "The body is not a JSON object, or has a number that is out of range"
        }
        let name = path.map { $0.intValue.map(String.init) ?? $0.stringValue }.joined(
            separator: "."
        )
        return "The field \(name) is missing or has the wrong type"
    }
}

/// The body of a request to register, look up or check a schema.
struct SchemaBody: Decodable {
    let schema: String?
    let schemaType: String?
    let references: [SchemaReference]?
    var id: Int32?
    var version: Int32?
    var metadata: JSONValue?
    var ruleSet: JSONValue?
    var schemaTagsToAdd: JSONValue?
    var schemaTagsToRemove: JSONValue?
    var propagateSchemaTags: JSONValue?

    /// Checks the fields, and that the caller may read what the schema references.
    func submitted(by access: SubjectAccess) throws(RegistryError) -> StoredSchema {
        // Dropping a rule could leave a field unencrypted.
        guard ruleSet?.isBlank ?? true else {
            throw RegistryError(.invalidRuleSet, "Rule sets are not supported")
        }
        let tagEdits = [schemaTagsToAdd, schemaTagsToRemove, propagateSchemaTags]
        guard tagEdits.allSatisfy({ $0?.isBlank ?? true }) else {
            throw .invalidSchema(
                "editing tags is not supported: put them in the schema or its metadata"
            )
        }
        guard let format = SchemaFormat(rawValue: schemaType ?? "AVRO") else {
            throw .invalidSchema("schemaType must be AVRO, PROTOBUF or JSON")
        }
        guard let schema, !schema.isEmpty else { throw .invalidSchema("the schema is empty") }
        guard schema.utf8.count <= SchemaLimits.textBytes else {
            let message = "The schema is larger than \(SchemaLimits.textBytes) bytes"
            throw RegistryError(.schemaTooLarge, message)
        }
        // The schema's own escapes hide such text from the check of the body.
        guard !JSONReader.containsString(in: schema.utf8, where: \.hasLongCombiningRun) else {
            throw .invalidSchema("it has too many combining marks in a row")
        }
        let references = references ?? []
        guard references.count <= SchemaLimits.references else {
            throw .invalidSchema("it has more than \(SchemaLimits.references) references")
        }
        let names = Set(references.map(\.name))
        guard names.count == references.count,
            names.allSatisfy({ (1...RegistryLimits.nameBytes).contains($0.utf8.count) })
        else {
            throw .invalidSchema(
                "each reference needs a name of its own, of 1 to \(RegistryLimits.nameBytes) bytes"
            )
        }
        for reference in references { try access.require(.read, reference.subject) }
        var stored = StoredSchema(format: format, text: schema, references: references)
        if let metadata, metadata.members != nil || !metadata.isBlank {
            stored.metadata = try SchemaMetadata(parsing: metadata)
        }
        return stored
    }
}

extension JSONValue {
    /// Replaces each string that has U+FFFD by a value that no field of a request accepts.
    fileprivate var withoutRepairedStrings: JSONValue {
        switch self {
        case .string(let text) where text.unicodeScalars.contains("\u{fffd}"): .array([.bool(true)])
        case .array(let items): .array(items.map(\.withoutRepairedStrings))
        case .object(let members):
            .object(members.map { Member($0.key, $0.value.withoutRepairedStrings) })
        default: self
        }
    }

    /// Whether it holds nothing but nulls, false and empty values, which clients send for unused features.
    var isBlank: Bool {
        switch self {
        case .null, .bool(false), .string(""): true
        case .array(let items): items.allSatisfy(\.isBlank)
        case .object(let members): members.allSatisfy(\.value.isBlank)
        default: false
        }
    }
}
