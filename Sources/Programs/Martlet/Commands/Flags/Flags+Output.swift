import MartletFlagModel

extension FlagSetVersion {
    var time: String { UTCTime.text(timeMilliseconds) }

    var output: OutputValue {
        [
            "name": .text(name), "version": .number(number), "time": .text(time),
            "user": .optional(user),
            "changes": .text(changes), "comment": .optional(comment), "flags": .integer(flagCount),
        ]
    }
}

extension FlagValue {
    var output: OutputValue {
        switch self {
        case .null: .null
        case .bool(let flag): .flag(flag)
        case .integer(let number): .number(number)
        case .double: .literal(description)
        case .string(let text): .text(text)
        case .array(let items): .list(items.map(\.output))
        case .object(let fields):
            .fields(fields.sortedByName.map { .init(name: $0.key, value: $0.value.output) })
        }
    }
}

extension FlagEvaluation {
    var output: OutputValue {
        [
            "key": .text(key), "value": value?.output ?? .null, "variant": .optional(variant),
            "reason": .text(reason.rawValue), "error": .optional(errorMessage),
            "metadata": FlagValue.object(metadata).output,
        ]
    }
}
