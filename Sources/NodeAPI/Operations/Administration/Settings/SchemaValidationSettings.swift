public import MartletNodeRuntime
public import MartletStreams

/// A topic's settings for schema ID validation, under the names that Confluent Server gives them.
public struct SchemaValidationSettings: Sendable, Equatable {
    public struct Part: Sendable, Equatable {
        public var isValidated = false
        var strategy = SubjectNameStrategy.topicName
    }

    public var key = Part()
    public var value = Part()

    public var isEnabled: Bool { key.isValidated || value.isValidated }

    public subscript(part: RecordPart) -> Part {
        get { part == .key ? key : value }
        set { if part == .key { key = newValue } else { value = newValue } }
    }

    public func query(for use: SchemaIDUse) -> SchemaIDQuery {
        SchemaIDQuery(id: use.id, isKey: use.part == .key, strategy: self[use.part].strategy)
    }
}

extension TopicSettingDefinition {
    static let ofSchemaValidation = [RecordPart.key, .value].flatMap {
        [schemaValidation(of: $0), subjectNameStrategy(of: $0)]
    }

    private static let strategyPackage = "io.confluent.kafka.serializers.subject."

    private static func schemaValidation(of part: RecordPart) -> TopicSettingDefinition {
        TopicSettingDefinition(
            name: "confluent.\(part).schema.validation",
            kind: .boolean,
            defaultValue: "false",
            documentation:
                "Whether each \(part) that is not null must start with a schema ID that is "
                + "registered for the topic.",
            rule: oneOf("false", "true"),
            apply: { $1.schemas[part].isValidated = $0 == "true" }
        )
    }

    private static func subjectNameStrategy(of part: RecordPart) -> TopicSettingDefinition {
        TopicSettingDefinition(
            name: "confluent.\(part).subject.name.strategy",
            kind: .string,
            defaultValue: strategyPackage + "TopicNameStrategy",
            documentation: "How validation derives the subject of a \(part)'s schema.",
            rule: {
                strategy(named: $0) == nil
                    ? "expected TopicNameStrategy, RecordNameStrategy or TopicRecordNameStrategy"
                    : nil
            },
            apply: { $1.schemas[part].strategy = strategy(named: $0) ?? .topicName }
        )
    }

    /// Accepts the name of Confluent's Java class, with or without its package.
    private static func strategy(named name: String) -> SubjectNameStrategy? {
        let isQualified = name.hasPrefix(strategyPackage)
        switch String(name.dropFirst(isQualified ? strategyPackage.count : 0)) {
        case "TopicNameStrategy": return .topicName
        case "RecordNameStrategy": return .recordName
        case "TopicRecordNameStrategy": return .topicRecordName
        default: return nil
        }
    }
}
