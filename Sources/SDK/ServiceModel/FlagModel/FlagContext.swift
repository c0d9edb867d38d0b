/// What targeting rules know about the user or request for which a flag is evaluated.
public struct FlagContext: Sendable, Equatable {
    /// Identifies the user, and decides the user's bucket in a percentage rollout.
    public var targetingKey: String?

    /// The values that rules read with `var`.
    public var attributes: [String: FlagValue]

    /// Creates a context.
    ///
    /// - Parameters:
    ///   - targetingKey: Identifies the user; without it, a percentage rollout gives the default variant.
    ///   - attributes: The values that rules read with `var`.
    public init(targetingKey: String? = nil, attributes: [String: FlagValue] = [:]) {
        self.targetingKey = targetingKey
        self.attributes = attributes
    }

    /// Reads OFREP's form, in which the targeting key is one of the attributes.
    package init(json: FlagValue) throws(FlagFormatError) {
        guard var fields = json.isNull ? [:] : json.object else {
            throw FlagFormatError(at: "context", "expected an object, not \(json.typeName)")
        }
        let key = fields.removeValue(forKey: "targetingKey") ?? .null
        guard key.isNull || key.string != nil else {
            throw FlagFormatError(
                at: "context.targetingKey",
                "expected a string, not \(key.typeName)"
            )
        }
        self.init(targetingKey: key.string, attributes: fields)
    }
}
