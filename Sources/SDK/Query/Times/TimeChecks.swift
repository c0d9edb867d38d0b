internal import MartletBytes

/// Rejects the uses of times for which SQLite would silently return wrong rows.
///
/// A use is rejected only if it is a mistake for every origin that its values can have. A JSON field has
/// the kinds of the values that the query has read from it, so the checks run again at the end.
final class TimeChecks {
    /// Some producers put seconds in `timestamp`, which then may be compared with seconds.
    var hasReadMilliseconds = false

    private var uses: [ValueFlow.Use] = []
    private var hasBranches = false

    /// By path, for the fields that are compared or calculated with.
    private var fieldKinds: [SQLValue: Set<TimeKind>] = [:]

    /// The origins whose digits become numbers, because they are compared with a numeric time.
    private var numeric: Set<Origin> = []
    private var converted: Set<Origin> = []
    private var numericColumns: [Int: Origin] = [:]

    func start(_ uses: [ValueFlow.Use], hasBranches: Bool) throws(QueryError) {
        (self.uses, self.hasBranches) = (uses, hasBranches)
        var textual: Set<Origin> = []
        for use in uses {
            switch use {
            case .comparison(let left, let right, _, let converts):
                for (own, other) in [(left, right), (right, left)] {
                    let kinds = other.map(\.kind)
                    if !converts, kinds.contains(where: \.isInstant) { numeric.formUnion(own) }
                    if !kinds.contains(where: \.isNumber), other.constant != .text("") {
                        textual.formUnion(own)
                    }
                    for case .field(let path) in own { fieldKinds[path] = [] }
                }
            case .arithmetic(let value):
                for case .field(let path) in value { fieldKinds[path] = [] }
            case .argument(let value, let name) where name.hasPrefix("json") || name == "typeof":
                textual.formUnion(value)
            case .output(let value, _) where value.count > 1: textual.formUnion(value)
            case .output(let value, let column): numericColumns[column] = value.first
            case .argument, .nullTest: break
            }
        }
        numeric = numeric.subtracting(textual).filter { origin in
            switch origin {
            case .field, .epochText: true
            case .constant(let value): Self.number(value) != nil
            default: false
            }
        }
        numericColumns = numericColumns.filter { numeric.contains($1) }
        try verify()
    }

    /// Notes a value of a JSON field, and returns what the statement gets for it.
    func read(_ value: SQLValue, at path: SQLValue) -> SQLValue {
        guard value != .null, let kinds = fieldKinds[path] else { return value }
        let value = convert(value, from: .field(path))
        var kind = TimeKind(value)
        // Names such as `2026-03-02.log` can be compared with a date.
        if kind == .invalid, value.text?.startsWithDate == true { kind = .unknown }
        if !kinds.contains(kind), value != .text("") { fieldKinds[path] = kinds.union([kind]) }
        return value
    }

    func convert(_ value: SQLValue, from origin: Origin) -> SQLValue {
        guard numeric.contains(origin), let number = Self.number(value) else { return value }
        converted.insert(origin)
        return number
    }

    /// Turns the converted digits in a result row back into text.
    func restored(_ row: [SQLValue]) -> [SQLValue] {
        numericColumns.reduce(into: row) { row, column in
            if converted.contains(column.value), let text = row[column.key].text {
                row[column.key] = .text(text)
            }
        }
    }

    /// The number that has exactly this text.
    private static func number(_ value: SQLValue) -> SQLValue? {
        guard case .text(let text) = value, text.count < 30 else { return nil }
        let number =
            Int64(text.text).map(SQLValue.integer)
            ?? Double(text.text).flatMap { $0.isFinite ? .real($0) : nil }
        return number?.text == text ? number : nil
    }

    func verify() throws(QueryError) {
        var (mistakes, validOrigins) = ([(TimeMistake, ValueFlow.Value)](), Set<Origin>())
        for use in uses {
            let (found, origins) = examine(use)
            if let found {
                mistakes.append((found, origins))
            } else {
                validOrigins.formUnion(origins)
            }
        }
        for (mistake, origins) in mistakes {
            // A statement that also uses the field rightly may have chosen that branch for these values.
            if hasBranches, !origins.filter(\.isField).isDisjoint(with: validOrigins) { continue }
            throw mistake.error(origins.compactMap(Self.name).max())
        }
    }

    private static func name(of origin: Origin) -> String? {
        switch origin {
        case .field(let path): "the field \(path.excerpt)"
        case .constant(let value) where value.byteCount > 0: value.excerpt
        default: nil
        }
    }

    private func examine(_ use: ValueFlow.Use) -> (TimeMistake?, ValueFlow.Value) {
        switch use {
        case .comparison(let left, let right, let isOrdered, let converts):
            let found = [(left, right), (right, left)].compactMap { own, other in
                mistake(own, other, isOrdered: isOrdered, converts: converts)
            }
            return (found.first, left.union(right))
        case .arithmetic(let value): return (kinds(of: value) == [.time] ? .arithmetic : nil, value)
        case .argument(let value, _): return (nil, value)
        case .output(let value, _): return (nil, value.count > 1 ? value : [])
        case .nullTest: return (nil, [])
        }
    }

    private func kinds(of value: ValueFlow.Value) -> Set<TimeKind> {
        value.reduce(into: []) { kinds, origin in
            if case .field(let path) = origin {
                kinds.formUnion(fieldKinds[path].flatMap { $0.isEmpty ? nil : $0 } ?? [.unknown])
            } else {
                kinds.insert(
                    !numeric.contains(origin)
                        ? origin.kind : origin == .epochText ? .seconds : .number
                )
            }
        }
    }

    private func mistake(
        _ own: ValueFlow.Value,
        _ other: ValueFlow.Value,
        isOrdered: Bool,
        converts: Bool
    ) -> TimeMistake? {
        let (ownKinds, otherKinds) = (kinds(of: own), kinds(of: other))
        let isField = other.contains(where: \.isField)
        let isComputed = own.allSatisfy { $0.kind != .unknown } && own.constant == nil
        // A parameter can be tested for a keyword, and some numbers stand for no time.
        if own.union(other).allSatisfy(\.isConstant) { return nil }
        if [.integer(0), .integer(-1), .text("0")].contains(other.constant), ownKinds == [.time] {
            return nil
        }
        let found = ownKinds.flatMap { kind in
            otherKinds.map { otherKind -> TimeMistake? in
                switch (kind, otherKind) {
                case (.digits, _) where isComputed && !converts && otherKind.isNumber:
                    return .digits
                case (.digits(2), .digits(1)) where isComputed && other.constant != nil:
                    return .digits
                case (_, .digits), (_, .text):
                    if kind.isInstant { return converts ? nil : .digits }
                    return isField && !isComputed
                        ? nil : kind.mistake(with: otherKind, isOrdered: isOrdered)
                case (.milliseconds, .seconds) where !hasReadMilliseconds: return nil
                // Searching any text for a date is no mistake.
                case (_, .invalid) where isField && !isOrdered,
                    (.clock, .invalid) where !isComputed && !isOrdered,
                    (_, .word) where isField && !isComputed, (_, .month) where isField:
                    return nil
                default: return kind.mistake(with: otherKind, isOrdered: isOrdered)
                }
            }
        }
        // Without branches, each value of a field meets the other side.
        if isField, isComputed, isOrdered, !hasBranches, own.count + other.count == 2,
            found.contains(.timeAndNumber)
        {
            return .timeAndNumber
        }
        return found.contains(nil)
            ? nil : found.compactMap(\.self).min { $0.rawValue < $1.rawValue }
    }
}
