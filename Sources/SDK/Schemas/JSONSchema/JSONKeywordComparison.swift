/// Compares the keywords of two JSON subschemas of the same kind.
///
/// The error types are Confluent's, which name a change from the writer's schema to the reader's.
struct JSONKeywordComparison {
    /// The keywords that limit a value, with the prefix of their error types.
    private static let boundKeywords = [
        ("maxLength", "MAX_LENGTH"), ("minLength", "MIN_LENGTH"), ("maximum", "MAXIMUM"),
        ("minimum", "MINIMUM"), ("exclusiveMaximum", "EXCLUSIVE_MAXIMUM"),
        ("exclusiveMinimum", "EXCLUSIVE_MINIMUM"), ("maxProperties", "MAX_PROPERTIES"),
        ("minProperties", "MIN_PROPERTIES"), ("maxItems", "MAX_ITEMS"), ("minItems", "MIN_ITEMS"),
        ("maxContains", "MAX_CONTAINS"), ("minContains", "MIN_CONTAINS"),
    ]

    /// The comparison steps charged for evaluating one regular expression.
    private static let patternSteps = 100

    /// What a schema says about a property or a tuple item that it does not list.
    private enum ContentModel {
        case open
        case partiallyOpen(Int)
        case closed
    }

    let sides: JSONSchemaSides

    /// Returns false if the kinds differ.
    func compare(
        _ read: JSONSchema.Kind,
        with written: JSONSchema.Kind,
        in result: inout Comparison
    )
        -> Bool
    {
        switch (read, written) {
        case (.simple(let name), .simple(let oldName)): return name == oldName
        case (.object(let object), .object(let old)): compare(object, with: old, in: &result)
        case (.array(let list), .array(let old)): compare(list, with: old, in: &result)
        case (.string(let bounds, let pattern), .string(let oldBounds, let oldPattern)):
            compare(bounds, with: oldBounds, in: &result)
            guard let pattern, pattern != oldPattern else { break }
            result.fail(
                oldPattern == nil ? "PATTERN_ADDED" : "PATTERN_CHANGED",
                at: "/pattern",
                sides.differ("the pattern", pattern.quoted, oldPattern?.quoted ?? "absent")
            )
        case (
            .number(let bounds, let isInteger, let factor),
            .number(let oldBounds, let wasInteger, let oldFactor)
        ):
            compare(bounds, with: oldBounds, in: &result)
            if let factor { compare(multipleOf: factor, with: oldFactor, in: &result) }
            guard isInteger, !wasInteger else { break }
            result.fail("TYPE_NARROWED", sides.differ("the type", "integer", "number"))
        case (.constant(let value), .constant(let old)):
            guard value != old else { break }
            result.fail(
                "ENUM_ARRAY_CHANGED",
                at: "/const",
                sides.differ("the constant", value.abbreviated, old.abbreviated)
            )
        case (.enumeration(let values), .enumeration(let old)):
            guard let missing = old.subtracting(values).min() else { break }
            result.fail(
                values.isSubset(of: old) ? "ENUM_ARRAY_NARROWED" : "ENUM_ARRAY_CHANGED",
                at: "/enum",
                sides.rejects("the value \(missing.abbreviated)")
            )
        default: return false
        }
        return true
    }

    private func compare(
        _ bounds: JSONSchema.Bounds,
        with old: JSONSchema.Bounds,
        in result: inout Comparison
    ) {
        guard !bounds.isEmpty else { return }
        for (keyword, prefix) in Self.boundKeywords {
            guard let limit = bounds[keyword] else { continue }
            let isUpper = prefix.contains("MAX")
            if let before = old[keyword], isUpper ? limit >= before : limit <= before { continue }
            let change = old[keyword] == nil ? "ADDED" : isUpper ? "DECREASED" : "INCREASED"
            result.fail(
                "\(prefix)_\(change)",
                at: "/\(keyword)",
                sides.differ(keyword, Self.text(limit), Self.text(old[keyword]))
            )
        }
    }

    private func compare(multipleOf factor: Double, with old: Double?, in result: inout Comparison)
    {
        // The tolerance covers the rounding of decimal fractions such as 0.1.
        func divides(_ divisor: Double, _ value: Double) -> Bool {
            let quotient = value / divisor
            return divisor == value
                || quotient >= 1 && abs(quotient - quotient.rounded()) <= 4 * quotient.ulp
        }
        if let old, divides(factor, old) { return }
        let change = old.map { divides($0, factor) ? "EXPANDED" : "CHANGED" } ?? "ADDED"
        result.fail(
            "MULTIPLE_OF_\(change)",
            at: "/multipleOf",
            sides.differ("multipleOf", Self.text(factor), Self.text(old))
        )
    }

    private static func text(_ number: Double?) -> String {
        number.map { Int64(exactly: $0)?.description ?? $0.description } ?? "absent"
    }

    private func compare(
        _ object: JSONSchema.Object,
        with old: JSONSchema.Object,
        in result: inout Comparison
    ) {
        let oldSchemas = Dictionary(old.properties.map { ($0.name, $0.schema) }) { $1 }
        for (name, schema, hasDefault) in object.properties {
            let isRequired = object.required.contains(name) && !hasDefault
            var path: String { "/properties/\(name.abbreviated)" }
            var requires: String {
                "\(sides.readerName) requires the property \(name.quoted), which has no default "
                    + "and may be absent under \(sides.writerName)"
            }
            if let oldSchema = oldSchemas[name] {
                if isRequired, !old.required.contains(name) {
                    result.fail("REQUIRED_ATTRIBUTE_ADDED", at: "/required/\(name)", requires)
                }
                result.require(sides.pair(schema, oldSchema), at: path)
                continue
            }
            let model = contentModel(of: old, for: name, sides.writer, in: &result)
            if case .open = model {
                let prefix =
                    isRequired
                    ? "REQUIRED_PROPERTY"
                    : object.required.contains(name)
                        ? "REQUIRED_PROPERTY_WITH_DEFAULT" : "OPTIONAL_PROPERTY"
                added(schema, prefix, to: model, at: path, in: &result)
            } else {
                added(schema, "PROPERTY", to: model, at: path, in: &result)
                guard isRequired else { continue }
                result.fail("REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL", at: path, requires)
            }
        }
        let names = Set(object.properties.map(\.name))
        for (name, schema, _) in old.properties where !names.contains(name) {
            let model = contentModel(of: object, for: name, sides.reader, in: &result)
            removed(schema, "PROPERTY", from: model, at: "/properties/\(name)", in: &result)
        }
        compareDependencies(of: object, with: old, in: &result)
        compare(object.remainder, with: old.remainder, of: "Properties", in: &result)
        compare(object.bounds, with: old.bounds, in: &result)
    }

    private func compareDependencies(
        of object: JSONSchema.Object,
        with old: JSONSchema.Object,
        in result: inout Comparison
    ) {
        let oldNames = Dictionary(old.requiredDependencies.map { ($0.name, $0.names) }) { $1 }
        for (name, names) in object.requiredDependencies {
            if let before = oldNames[name], names.isSubset(of: before) { continue }
            let change = oldNames[name].map { $0.isSubset(of: names) ? "EXTENDED" : "CHANGED" }
            result.fail(
                "DEPENDENCY_ARRAY_\(change ?? "ADDED")",
                at: "/dependencies/\(name)",
                "\(sides.readerName) requires properties together with \(name.quoted) that "
                    + "\(sides.writerName) does not"
            )
        }
        let oldSchemas = Dictionary(old.schemaDependencies.map { ($0.name, $0.schema) }) { $1 }
        for (name, schema) in object.schemaDependencies {
            if let before = oldSchemas[name] {
                result.require(sides.pair(schema, before), at: "/dependencies/\(name)")
            } else {
                result.fail(
                    "DEPENDENCY_SCHEMA_ADDED",
                    at: "/dependencies/\(name)",
                    sides.differ("the dependent schema", "present", "absent")
                )
            }
        }
    }

    private func compare(
        _ list: JSONSchema.List,
        with old: JSONSchema.List,
        in result: inout Comparison
    ) {
        if let items = list.items, let oldItems = old.items {
            result.require(sides.pair(items, oldItems), at: "/items")
        } else if list.items != nil {
            result.fail("SCHEMA_ADDED", at: "/items", sides.rejects("items"))
        }
        for index in 0..<max(list.tuple.count, old.tuple.count) {
            if index >= old.tuple.count {
                let model = contentModel(of: old.remainder, sides.writer)
                added(list.tuple[index], "ITEM", to: model, at: "/items/\(index)", in: &result)
            } else if index >= list.tuple.count {
                let model = contentModel(of: list.remainder, sides.reader)
                removed(old.tuple[index], "ITEM", from: model, at: "/items/\(index)", in: &result)
            } else {
                result.require(
                    sides.pair(list.tuple[index], old.tuple[index]),
                    at: "/items/\(index)"
                )
            }
        }
        compare(list.remainder, with: old.remainder, of: "Items", in: &result)
        compare(list.bounds, with: old.bounds, in: &result)
        if list.isUnique, !old.isUnique {
            result.fail("UNIQUE_ITEMS_ADDED", at: "/uniqueItems", sides.rejects("duplicate items"))
        }
    }

    /// Checks a property or an item that only the reader lists, given the writer's content model.
    private func added(
        _ schema: Int,
        _ noun: String,
        to model: ContentModel,
        at path: @autoclosure () -> String,
        in result: inout Comparison
    ) {
        switch model {
        case .closed: return
        case .open:
            guard !sides.reader.acceptsAnything(schema) else { return }
            result.fail(
                "\(noun)_ADDED_TO_OPEN_CONTENT_MODEL",
                at: path(),
                "\(sides.readerName) restricts a value for which \(sides.writerName) allows anything "
                    + "because its content model is open"
            )
        case .partiallyOpen(let old):
            guard !result.require(sides.pair(schema, old), at: path()) else { return }
            result.fail(
                "\(noun)_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
                at: path(),
                sides.rejects("values") + " as additional content"
            )
        }
    }

    /// Checks a property or an item that only the writer lists, given the reader's content model.
    private func removed(
        _ old: Int,
        _ noun: String,
        from model: ContentModel,
        at path: @autoclosure () -> String,
        in result: inout Comparison
    ) {
        switch model {
        case .open: return
        case .closed:
            guard !sides.writer.acceptsNothing(old) else { return }
            result.fail(
                "\(noun)_REMOVED_FROM_CLOSED_CONTENT_MODEL",
                at: path(),
                sides.rejects("a value") + ", because its content model is closed"
            )
        case .partiallyOpen(let schema):
            guard !result.require(sides.pair(schema, old), at: path()) else { return }
            result.fail(
                "\(noun)_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
                at: path(),
                sides.rejects("values") + ", because it treats them as additional content"
            )
        }
    }

    /// Compares `additional<noun>` and `unevaluated<noun>`.
    private func compare(
        _ remainder: JSONSchema.Remainder,
        with old: JSONSchema.Remainder,
        of noun: String,
        in result: inout Comparison
    ) {
        func fail(_ keyword: String, _ change: String) {
            result.fail(
                "\(keyword)_\(noun)_\(change)".uppercased(),
                at: "/\(keyword)\(noun)",
                sides.rejects("\(keyword) \(noun.lowercased())")
            )
        }
        if remainder.isForbidden, !old.isForbidden {
            fail("additional", "REMOVED")
        } else if let schema = remainder.additional, let before = old.additional {
            result.require(sides.pair(schema, before), at: "/additional\(noun)")
        } else if remainder.additional != nil, !old.isForbidden {
            fail("additional", "NARROWED")
        }
        guard let schema = remainder.unevaluated,
            old.unevaluated.map(sides.writer.acceptsNothing) != true
        else { return }
        if sides.reader.acceptsNothing(schema) {
            fail("unevaluated", "REMOVED")
        } else if let before = old.unevaluated,
            !sides.writer.acceptsAnything(before) || sides.reader.acceptsAnything(schema)
        {
            result.require(sides.pair(schema, before), at: "/unevaluated\(noun)")
        } else {
            fail("unevaluated", "NARROWED")
        }
    }

    private func contentModel(
        of remainder: JSONSchema.Remainder,
        _ schema: JSONSchema
    )
        -> ContentModel
    {
        if remainder.isForbidden { return .closed }
        if let additional = remainder.additional { return .partiallyOpen(additional) }
        guard let rest = remainder.unevaluated, !schema.acceptsAnything(rest) else { return .open }
        return schema.acceptsNothing(rest) ? .closed : .partiallyOpen(rest)
    }

    private func contentModel(
        of object: JSONSchema.Object,
        for name: String,
        _ schema: JSONSchema,
        in result: inout Comparison
    ) -> ContentModel {
        for (pattern, subschema) in object.patterns {
            guard result.charge(Self.patternSteps) else { break }
            guard let isMatch = RegularExpression.search(pattern, in: name) else {
                result.fail(
                    "PATTERN_NOT_EVALUATED",
                    at: "/patternProperties",
                    "the pattern \(pattern.quoted) is unsupported or too costly to match against "
                        + name.quoted
                )
                break
            }
            if isMatch { return .partiallyOpen(subschema) }
        }
        let model = contentModel(of: object.remainder, schema)
        // Confluent's registry never counts an object with pattern properties as open.
        if case .open = model, !object.patterns.isEmpty { return .closed }
        return model
    }
}
