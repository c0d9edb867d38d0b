internal import MartletModel

/// Rejects a statement in which values of different types meet, because SQLite would return wrong rows.
///
/// Data has the kinds of the values that the query has read so far, so the checks run before each batch of rows.
final class TypeChecks {
    /// Some producers put seconds in `timestamp`, which then may be compared with seconds.
    var hasReadMilliseconds = false {
        didSet { if !oldValue { isVerified = false } }
    }

    /// Whether `strftime('%s')` is compared with a number, and so returns one.
    private(set) var isEpochNumeric = false

    private var uses: [ValueFlow.Use] = []
    private var paths: [SQLValue: SQLValue] = [:]
    private var namesCollation = false

    /// For the data that is compared, sorted or calculated with.
    private var kindsRead: [Origin: Set<ValueKind>] = [:]
    private var isVerified = false
    private var takesNotes = true

    func start(_ uses: [ValueFlow.Use], _ marks: Marks) throws(QueryError) {
        (self.uses, paths, namesCollation) = (uses, marks.paths, marks.namesCollation)
        isVerified = false
        for use in uses {
            let origins: ValueFlow.Value
            switch use {
            case .comparison(let left, let right, _, _):
                origins = left.union(right)
                if origins.contains(.epochText), origins.contains(where: { $0.kind.isNumber }) {
                    isEpochNumeric = true
                }
            case .arithmetic(let value): origins = value
            case .argument, .nullTest: continue
            }
            for origin in origins where origin.isData { kindsRead[origin] = [] }
        }
        try verify()
    }

    func path(_ marked: SQLValue) -> SQLValue { paths[marked] ?? marked }

    func note(_ value: SQLValue, at marked: SQLValue) {
        note(value, from: .field(marked))
        if paths[marked] == nil { note(value, from: .field(nil)) }
    }

    /// Runs expressions on data that the statement itself may never use.
    func withoutNotes<Result>(_ body: () throws -> Result) rethrows -> Result {
        takesNotes = false
        defer { takesNotes = true }
        return try body()
    }

    func note(_ value: SQLValue, from origin: Origin) {
        guard takesNotes, value != .null, let known = kindsRead[origin] else { return }
        let kind = ValueKind(data: value)
        if !known.contains(kind) { (kindsRead[origin], isVerified) = (known.union([kind]), false) }
    }

    func verify() throws(QueryError) {
        guard !isVerified else { return }
        for use in uses {
            switch use {
            case .comparison(let left, let right, let isOrdered, let affinity):
                if let mistake = mistake(left, right, isOrdered: isOrdered, affinity) {
                    throw mistake.error(subject(of: left.union(right)))
                }
            case .arithmetic(let value):
                if let mistake = operands(value).compactMap(\.kind.mistakeAsNumber).min() {
                    throw mistake.error(subject(of: value))
                }
            case .argument, .nullTest: break
            }
        }
        isVerified = true
    }

    private func subject(of origins: ValueFlow.Value) -> String? {
        origins.compactMap { origin -> String? in
            switch origin {
            case .field(let marked?): "the field \(path(marked).excerpt)"
            case .column(_, let name): "the column \(name)"
            case .key: "the column key"
            case .constant(let value) where value.byteCount > 0: value.excerpt
            default: nil
            }
        }.max()
    }

    private struct Operand: Hashable {
        let kind: ValueKind
        var isData = false
        var isConstant = false
    }

    /// What is always text counts as any text, unless `readsText`.
    private func operands(_ value: ValueFlow.Value, readsText: Bool = false) -> Set<Operand> {
        value.reduce(into: []) { found, origin in
            if let kinds = kindsRead[origin], readsText || origin.kind != .text {
                found.formUnion(kinds.map { Operand(kind: $0, isData: true) })
            } else {
                let kind = origin == .epochText && isEpochNumeric ? .seconds : origin.kind
                found.insert(Operand(kind: kind, isConstant: origin.isConstant))
            }
        }
    }

    private func mistake(
        _ left: ValueFlow.Value,
        _ right: ValueFlow.Value,
        isOrdered: Bool,
        _ affinity: Affinity
    ) -> Mistake? {
        let (first, second) = (operands(left), operands(right))
        let pairs = first.flatMap { own in second.map { (own, $0) } }
        let ofTypes = pairs.compactMap { own, other in
            own.kind.mistake(withType: other.kind, isOrdered: isOrdered, affinity)
                ?? other.kind.mistake(withType: own.kind, isOrdered: isOrdered, affinity)
        }
        if let mistake = ofTypes.min() { return mistake }
        let ofFormats = pairs.map { own, other in
            mistake(own, other, isOrdered: isOrdered) ?? mistake(other, own, isOrdered: isOrdered)
        }
        // A text that can never be equal is a mistake only if none can be.
        guard isOrdered || !ofFormats.contains(nil) else { return nil }
        if let mistake = ofFormats.compactMap(\.self).min() { return mistake }
        guard isOrdered else { return nil }
        let all = first.union(second)
        // Fields then have no mark, so only a literal, a date function or `time` brings the order of times.
        if namesCollation, all.filter({ $0.kind == .time }).map(\.isData) == [true] {
            return .collation
        }
        let read = operands(left.union(right), readsText: true)
        return affinity != .numeric && areNumbersAsText(read) ? .textOrder : nil
    }

    private func mistake(_ own: Operand, _ other: Operand, isOrdered: Bool) -> Mistake? {
        if own.kind == .json, isOrdered { return .json }
        // Any text can be searched for a date, and a parameter can be tested for a keyword.
        if other.isData && !isOrdered || own.isConstant && other.isConstant { return nil }
        return switch (own.kind, other.kind) {
        case (.milliseconds, .seconds): hasReadMilliseconds ? .units : nil
        case (.digits(2), .digits(1)) where !own.isData && other.isConstant: .digits
        case (.json, .word), (.json, .bound), (.json, .invalid), (.json, .amount): .json
        case (.time, .text) where other.isData: .otherText
        case (.clock, _) where own.isData || own.isConstant: nil
        default: own.kind.mistake(withFormat: other.kind, isOrdered: isOrdered)
        }
    }

    /// Whether the data is numbers in quotes, perhaps with gaps such as `n/a`, whose texts have another order.
    private func areNumbersAsText(_ operands: Set<Operand>) -> Bool {
        var widths: Set<Int> = []
        for operand in operands {
            switch operand.kind {
            case .digits(let count): widths.insert(count)
            case .amount: widths.insert(0)
            case .word where !operands.contains(where: \.isConstant): continue
            default: return false
            }
        }
        return operands.contains(where: \.isData) && (widths.count > 1 || widths == [0])
    }
}
