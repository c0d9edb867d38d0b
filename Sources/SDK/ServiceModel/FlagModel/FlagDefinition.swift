/// A valid set of flags in flagd's format, ready to be evaluated.
///
/// Nodes and the SDK evaluate flags with this same type, so they give the same results.
public struct FlagDefinition: Sendable {
    /// The metadata that selects an earlier revision of `fractional`.
    private static let hashingKey = "fractionalHashing"

    /// The keys of the flags, sorted.
    public let keys: [String]

    /// The metadata of the whole set.
    public let metadata: [String: FlagValue]

    /// The definition as JSON, with `flags` as an object.
    package let document: FlagValue

    private let flags: [String: Flag]
    private let hashing: Fractional.Hashing

    /// Parses and checks a definition.
    ///
    /// - Parameter json: The text of a flagd definition.
    /// - Throws: ``FlagFormatError`` with the place of the first fault.
    public init(json: String) throws(FlagFormatError) { try self.init(utf8: Array(json.utf8)) }

    package init(utf8: [UInt8]) throws(FlagFormatError) {
        guard utf8.count <= FlagLimits.sourceBytesMax else {
            throw Path.root.fault("the text is larger than \(FlagLimits.sourceBytesMax) bytes")
        }
        try self.init(document: FlagValue(parsing: utf8))
    }

    package init(document: FlagValue) throws(FlagFormatError) {
        let root = Path.root
        var fields = try document.fields(
            at: root,
            among: ["flags", "$evaluators", "metadata", "$schema", "$comment"]
        )
        let sources = try Self.flags(in: fields["flags"] ?? .null, at: root["flags"])
        fields["flags"] = .object(sources)
        self.document = .object(fields)
        guard self.document.json().count <= FlagLimits.definitionBytesMax else {
            throw root.fault(
                "the definition is larger than \(FlagLimits.definitionBytesMax) bytes without white space: "
                    + "split it into several flag sets"
            )
        }
        let metadata = try (fields["metadata"] ?? .null).metadata(at: root["metadata"])
        guard
            let hashing = Fractional.Hashing(rawValue: metadata[Self.hashingKey]?.asString ?? "v3")
        else {
            throw root["metadata"][Self.hashingKey].fault("expected \"v2\" or \"v3\"")
        }
        let evaluators = try (fields["$evaluators"] ?? [:]).fields(at: root["$evaluators"])
        for name in evaluators.keys.sorted() { try name.checkKey(in: root["$evaluators"]) }
        var compiler = try RuleCompiler(evaluators: evaluators)
        let sorted = sources.sortedByName
        var flags: [String: Flag] = [:]
        for (key, source) in sorted {
            try key.checkKey(in: root["flags"])
            flags[key] = try Flag(source, at: root["flags"][key], compiler: &compiler)
        }
        self.flags = flags
        self.metadata = metadata
        self.hashing = hashing
        keys = sorted.map(\.key)
    }

    /// The definition as indented JSON with sorted names.
    public var json: String { String(decoding: document.json(isIndented: true), as: UTF8.self) }

    /// Evaluates one flag.
    ///
    /// - Parameters:
    ///   - key: The flag's key.
    ///   - context: What the targeting rules read.
    ///   - timestamp: The seconds since 1970, which rules read as `$flagd.timestamp`.
    /// - Returns: The variant and the reason for it, or why there is none.
    public func evaluate(_ key: String, context: FlagContext, timestamp: Int64) -> FlagEvaluation {
        var steps = FlagLimits.stepsMax
        return evaluate(key, context: context, timestamp: timestamp, steps: &steps)
    }

    /// Returns nil instead of an error if the evaluation takes `stepsMax` steps or more.
    package func evaluate(
        _ key: String,
        context: FlagContext,
        timestamp: Int64,
        stepsMax: Int
    ) -> FlagEvaluation? {
        var steps = stepsMax
        let result = evaluate(key, context: context, timestamp: timestamp, steps: &steps)
        return steps > 0 ? result : nil
    }

    /// Evaluates every flag, in the order of the keys, within one limit for all.
    package func evaluateAll(context: FlagContext, timestamp: Int64) -> [FlagEvaluation] {
        var steps = FlagLimits.bulkStepsMax
        return keys.map { evaluate($0, context: context, timestamp: timestamp, steps: &steps) }
    }

    /// Returns the definition with one flag enabled or disabled, or nil if it has no such flag.
    package func setting(_ key: String, isEnabled: Bool) throws(FlagFormatError) -> FlagDefinition?
    {
        guard var root = document.object, var sources = root["flags"]?.object,
            var flag = sources[key]?.object
        else { return nil }
        flag["state"] = isEnabled ? "ENABLED" : "DISABLED"
        sources[key] = .object(flag)
        root["flags"] = .object(sources)
        return try FlagDefinition(document: .object(root))
    }

    private func evaluate(
        _ key: String,
        context: FlagContext,
        timestamp: Int64,
        steps: inout Int
    ) -> FlagEvaluation {
        // A dictionary also finds canonically equivalent keys.
        guard let index = flags.index(forKey: key), flags[index].key.utf8.elementsEqual(key.utf8)
        else { return .notFound(key) }
        let flag = flags[index].value
        func result(
            _ reason: FlagEvaluation.Reason,
            _ variant: String? = nil,
            error: String? = nil
        ) -> FlagEvaluation {
            FlagEvaluation(
                key: key,
                reason: reason,
                variant: variant,
                value: variant.flatMap { flag.variants[$0] },
                errorMessage: error,
                metadata: metadata.merging(flag.metadata) { _, own in own }
            )
        }
        guard flag.isEnabled else { return result(.disabled) }
        guard let rule = flag.targeting else {
            return result(flag.defaultVariant == nil ? .default : .static, flag.defaultVariant)
        }
        let allowed = min(steps, FlagLimits.stepsMax)
        var interpreter = Interpreter(
            context: context,
            flagKey: key,
            timestamp: timestamp,
            hashing: hashing,
            budget: StepBudget(allowed)
        )
        let outcome = try? interpreter.run(rule)
        steps -= allowed - interpreter.budget.remaining
        guard let outcome else {
            let scope = allowed < FlagLimits.stepsMax ? "all flags together" : "the flag"
            return result(
                .error,
                error: "the targeting of \(scope) exceeds the limit on evaluation cost"
            )
        }
        if outcome.isNull { return result(.default, flag.defaultVariant) }
        guard let name = outcome.variantName, name.utf8.count <= FlagLimits.keyBytesMax,
            flag.variants[name] != nil
        else {
            // The value may come from the context, so the message, which may be logged, leaves it out.
            return result(
                .error,
                error: "the targeting returned \(outcome.typeName) that names no variant"
            )
        }
        return result(.targetingMatch, name)
    }

    /// flagd also takes a list of flags that each have a `key`.
    private static func flags(
        in source: FlagValue,
        at path: Path
    ) throws(FlagFormatError) -> [String: FlagValue] {
        guard source.array != nil || source.object != nil else {
            throw path.fault("expected an object with the flags by their keys")
        }
        var flags = source.object ?? [:]
        for (index, item) in (source.array ?? []).enumerated() {
            var fields = try item.fields(at: path[index])
            guard let key = fields.removeValue(forKey: "key")?.string else {
                throw path[index]["key"].fault("expected the flag's key")
            }
            guard flags.updateValue(.object(fields), forKey: key) == nil else {
                throw path[index]["key"].fault("the key \(key.quoted) appears twice")
            }
        }
        guard flags.count <= FlagLimits.flagsMax else {
            throw path.fault(
                "there are more than \(FlagLimits.flagsMax) flags: split them into several flag sets"
            )
        }
        return flags
    }
}
