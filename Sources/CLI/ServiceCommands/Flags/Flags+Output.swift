import MartletCLISupport
import MartletServiceModel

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
    var output: OutputValue { OutputValue(tree) }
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
