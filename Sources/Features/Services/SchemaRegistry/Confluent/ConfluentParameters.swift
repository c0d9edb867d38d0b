internal import MartletOperations

/// The values of the parameter `format`.
///
/// Each changes one schema language and leaves the others as stored.
enum SchemaTextFormat: String {
    case stored = "default"

    /// Protobuf as a descriptor in base64.
    case serialized

    /// Avro with its references written out.
    case resolved

    /// Protobuf without extensions and custom options; a schema that may have some is rejected.
    case withoutExtensions = "ignore_extensions"
}

extension APIRequest {
    /// One list for all routes, because some clients send their options with every request.
    ///
    /// `aliases` adds nothing, because there are none, and browsers add `_` to bypass their cache.
    private static let supportedParameters: Set<String> = [
        "_", "aliases", "contextPrefix", "defaultToGlobal", "deleted", "deletedAsNegative",
        "deletedOnly", "deleted_only", "fetchMaxId", "force", "format", "key", "latestOnly",
        "limit",
        "normalize", "offset", "permanent", "subject", "subjectPrefix", "value", "verbose",
    ]

    /// Rejects the parameters that ask for something that the registry does not do.
    func checkConfluentParameters() throws(RegistryError) {
        var seen: Set<String> = []
        for (name, value) in queryItems {
            guard Self.supportedParameters.contains(name) else {
                if ["", "false"].contains(value.lowercased()) { continue }
                // In the default context, which is the only one, qualifying a subject adds nothing.
                if ["referenceFormat", "reference_format"].contains(name),
                    ["qualified", "default"].contains(value.lowercased())
                {
                    continue
                }
                throw RegistryError(
                    .badRequest,
                    "The parameter '\(name.prefix(64))' is not supported"
                )
            }
            guard seen.insert(name).inserted || name == "key" || name == "value" else {
                throw RegistryError(.badRequest, "The parameter \(name) is given twice")
            }
        }
        // Beside a schema ID, `subject` only selects the context.
        if let subject = self["subject"], subject.hasPrefix(":."), !subject.hasPrefix(":.:") {
            try SubjectName(subject).validate()
        }
        _ = try format
    }

    var format: SchemaTextFormat {
        get throws(RegistryError) {
            guard let text = self["format"], !text.isEmpty else { return .stored }
            guard let format = SchemaTextFormat(rawValue: text.lowercased()) else {
                throw RegistryError(
                    .badRequest,
                    "format must be default, serialized, resolved or ignore_extensions"
                )
            }
            return format
        }
    }

    /// Confluent's Python client uses the second spelling.
    var deletedOnly: Bool {
        get throws { try flag("deletedOnly") || flag("deleted_only") }
    }

    /// The metadata properties that the repeated parameters `key` and `value` name.
    var properties: [(String, String)] {
        get throws {
            let keys = queryItems.filter { $0.name == "key" }.map(\.value)
            let values = queryItems.filter { $0.name == "value" }.map(\.value)
            guard keys.count == values.count else {
                throw RegistryError(.badRequest, "Each key needs one value")
            }
            return Array(zip(keys, values))
        }
    }
}
