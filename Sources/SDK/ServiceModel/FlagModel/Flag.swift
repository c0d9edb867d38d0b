/// One flag of a definition, checked and compiled.
struct Flag: Sendable {
    /// flagd adds `source` and `selector` when it serves a definition.
    private static let fields = [
        "state", "variants", "defaultVariant", "targeting", "metadata", "description", "$comment",
        "source", "selector",
    ]

    let isEnabled: Bool
    let variants: [String: FlagValue]
    let defaultVariant: String?
    let targeting: Rule?
    let metadata: [String: FlagValue]

    init(_ source: FlagValue, at path: Path, compiler: inout RuleCompiler) throws(FlagFormatError) {
        let fields = try source.fields(at: path, among: Self.fields)
        guard let state = fields["state"]?.string, state == "ENABLED" || state == "DISABLED" else {
            throw path["state"].fault("expected \"ENABLED\" or \"DISABLED\"")
        }
        isEnabled = state == "ENABLED"
        metadata = try (fields["metadata"] ?? .null).metadata(at: path["metadata"])
        let variants = try Self.variants(fields["variants"] ?? .null, at: path["variants"])
        self.variants = variants

        let named = fields["defaultVariant"] ?? .null
        guard let name = named.isNull ? "" : named.string else {
            throw path["defaultVariant"].fault("expected a variant's name, not \(named.typeName)")
        }
        guard name.isEmpty || variants[name] != nil else {
            throw path["defaultVariant"].fault("the flag has no variant \(name.quoted)")
        }
        defaultVariant = name.isEmpty ? nil : name

        guard let rule = fields["targeting"], !rule.isNull,
            try !rule.fields(at: path["targeting"]).isEmpty
        else {
            targeting = nil
            return
        }
        let compiled = try compiler.compile(rule, at: path["targeting"])
        for (name, location) in compiled.outcomes.sortedByName where variants[name] == nil {
            throw location.fault("\(path) has no variant \(name.quoted)")
        }
        targeting = compiled.rule
    }

    private static func variants(
        _ source: FlagValue,
        at path: Path
    ) throws(FlagFormatError) -> [String: FlagValue] {
        guard let variants = source.object, (1...FlagLimits.variantsMax).contains(variants.count)
        else {
            throw path.fault("expected an object with 1 to \(FlagLimits.variantsMax) variants")
        }
        let sorted = variants.sortedByName
        for (name, value) in sorted {
            try name.checkKey(in: path)
            guard !value.isNull else { throw path[name].fault("a variant cannot be null") }
            guard value.typeName == sorted[0].value.typeName else {
                throw path[name].fault(
                    "it is \(value.typeName), but \(sorted[0].key.quoted) is \(sorted[0].value.typeName): "
                        + "all variants of a flag have one type"
                )
            }
        }
        return variants
    }
}

extension FlagValue {
    /// The fields of an object; unknown ones are rejected, because a misspelt one would have no effect.
    func fields(
        at path: Path,
        among known: [String]? = nil
    ) throws(FlagFormatError) -> [String: FlagValue] {
        guard let fields = object else { throw path.fault("expected an object, not \(typeName)") }
        if let known, let unknown = fields.keys.filter({ !known.contains($0) }).min() {
            throw path.fault(
                "unknown field \(unknown.quoted): expected \(known.joined(separator: ", "))"
            )
        }
        return fields
    }

    func metadata(at path: Path) throws(FlagFormatError) -> [String: FlagValue] {
        guard !isNull else { return [:] }
        let fields = try fields(at: path)
        guard json().count <= FlagLimits.metadataBytesMax else {
            throw path.fault("it is larger than \(FlagLimits.metadataBytesMax) bytes")
        }
        for (name, value) in fields.sortedByName {
            try name.checkKey(in: path)
            guard value.variantName != nil else {
                throw path[name].fault(
                    "expected a string, a number or a boolean, not \(value.typeName)"
                )
            }
        }
        return fields
    }
}

extension String {
    func checkKey(in path: Path) throws(FlagFormatError) {
        guard isEmpty || utf8.count > FlagLimits.keyBytesMax || utf8.contains(where: { $0 < 0x20 })
        else { return }
        throw path.fault(
            "invalid name \(quoted): expected 1 to \(FlagLimits.keyBytesMax) bytes without control characters"
        )
    }
}
