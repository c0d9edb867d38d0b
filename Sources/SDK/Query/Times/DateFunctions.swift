internal import MartletCQueryShims
internal import MartletModel

/// Replaces SQLite's date functions by ones that read a `TimeValue`, and fail instead of returning `NULL`.
///
/// The originals still compute the results, in a second connection.
final class DateFunctions {
    private static let names = ["date", "time", "datetime", "julianday", "unixepoch", "strftime"]

    /// The Julian day of the year 0; a smaller integer is a year or a count, not a day.
    private static let firstJulianDay = 1_721_060

    /// Bounds one call, which cannot be interrupted and repeats its arguments for each modifier.
    private static let argumentBytesMax = 4 << 10

    /// The literals and parameters that are given as times, which must be valid even where data need not.
    private var constants: Set<SQLValue> = []
    private var allowsInvalidData = false

    private let originals: Database
    private var statements: [String: [Int: Statement]] = [:]

    /// The same for the whole query.
    private var now = SQLValue.null

    init(in database: Database, _ checks: TypeChecks, _ limits: QueryLimits?) throws {
        originals = try Database()
        originals.limit(SQLITE_LIMIT_LENGTH, to: limits?.valueBytesMax ?? .max)
        now = try original("strftime", [.text("%Y-%m-%d %H:%M:%fZ")])
        for name in Self.names where name != "strftime" {
            try database.defineFunction(name, argumentCount: -1) { try self.call(name, [], $0) }
        }
        for (keyword, name) in [("date", "date"), ("time", "time"), ("timestamp", "datetime")] {
            try database.defineFunction("current_" + keyword, argumentCount: 0) {
                try self.call(name, [], $0)
            }
        }
        try database.defineFunction("strftime", argumentCount: -1) { arguments in
            guard let format = arguments.first, let text = format.text else { return .null }
            guard text.array.contains(UInt8(ascii: "%")) else { throw Self.invalid(format: format) }
            let result = try self.call("strftime", [format], Array(arguments[1...]))
            return text == "%s" && checks.isEpochNumeric
                ? try result.asNumber(isInteger: true) : result
        }
    }

    /// A statement that tests a date function's result for `NULL` expects invalid data.
    func adapt(to flow: ValueFlow) {
        for case .argument(let value, let name) in flow.uses where Self.names.contains(name) {
            if let constant = value.constant { constants.insert(constant) }
        }
        for case .nullTest(let value) in flow.uses {
            for case .call in value { allowsInvalidData = true }
            if value.contains(.epochText) { allowsInvalidData = true }
        }
    }

    /// The arguments are a time and its modifiers.
    private func call(
        _ name: String,
        _ format: [SQLValue],
        _ arguments: [SQLValue]
    ) throws -> SQLValue {
        guard !arguments.contains(.null) else { return .null }
        let value = arguments.first ?? .text("now")
        guard arguments.reduce(0, { $0 + $1.byteCount }) <= Self.argumentBytesMax else {
            return try result(forInvalid: value)
        }
        if arguments.count == 1, name == "date", let text = value.text, let time = TimeValue(text) {
            // The commonest call needs no second connection.
            let date = time.hasZone || time.fields.minute == 0 ? ByteSlice(time.text) : text
            if date[4] == UInt8(ascii: "-") { return .text(date[0..<TimeCollation.dateLength]) }
        }
        let modifiers = arguments.dropFirst().map { $0.text?.text.lowercased() ?? "" }
        let hasUnit = ["unixepoch", "julianday", "auto"].contains(modifiers.first)
        guard var applied = time(value, hasUnit: hasUnit).map({ [$0] }) else {
            return try result(forInvalid: value)
        }
        for (modifier, argument) in zip(modifiers, arguments.dropFirst()) {
            applied.append(argument)
            if !modifiers.contains("ceiling") { try clampToEndOfMonth(&applied, modifier) }
        }
        let result = try original(name, format + applied)
        guard result == .null else { return result }
        let timeCount = hasUnit && ValueKind(value) != .time ? 2 : 1
        for count in timeCount...applied.count
        where try original("julianday", Array(applied[..<count])) == .null {
            if count == timeCount { return try self.result(forInvalid: value) }
            throw QueryError(
                .invalidQuery,
                "invalid time modifier \(applied[count - 1].excerpt)",
                hint: "write datetime(time, '-7 days'), with seconds, minutes, hours, days, months "
                    + "or years; 'start of day', month or year; 'weekday 1'; or 'unixepoch' after a number"
            )
        }
        throw Self.invalid(format: format.first ?? .null)
    }

    /// Returns nil for the invalid times that SQLite accepts, and leaves the others to it.
    private func time(_ value: SQLValue, hasUnit: Bool) -> SQLValue? {
        guard !hasUnit, let text = value.text else { return value }
        if let time = TimeValue(text) {
            // SQLite would round the last millisecond up, even into the next day.
            let bytes = time.text.prefix(
                time.fields.nanosecond / 1_000_000 % 1_000 == 999 ? 23 : 29
            )
            return .text(ByteSlice(Array(bytes) + (time.hasZone ? "Z" : "").utf8))
        }
        if text.text.lowercased() == "now" { return now }
        if text.length(matching: TimeCollation.shape) >= TimeCollation.dateLength {
            return text.startsWithDate ? value : nil
        }
        return Int(text.text).map((1..<Self.firstJulianDay).contains) == true ? nil : value
    }

    /// In data, a zero date and text without digits, such as `n/a`, stand for no time.
    private func result(forInvalid value: SQLValue) throws -> SQLValue {
        let isPlaceholder = value.text?.array.contains { $0.isDecimalDigit && $0 != 0x30 } != true
        if constants.contains(value)
            ? ValueKind(value) == .bound : isPlaceholder || allowsInvalidData
        {
            return .null
        }
        throw QueryError(
            .invalidQuery,
            "invalid time \(value.excerpt)",
            hint: "write '2026-12-30T09:15:00Z', datetime('now', '-1 day') or datetime(timestamp / "
                + "1000, 'unixepoch'), or skip such values with: WHERE date(x) IS NOT NULL"
        )
    }

    private static func invalid(format: SQLValue) -> QueryError {
        let hint = "write strftime('%Y-%m-%d %H:%M:%S', time); %f, %j, %s, %w and %W also work"
        return QueryError(.invalidQuery, "invalid time format \(format.excerpt)", hint: hint)
    }

    /// A month before March 31 is February 28, which SQLite would overflow to March 3.
    private func clampToEndOfMonth(_ arguments: inout [SQLValue], _ modifier: String) throws {
        let (words, day) = (modifier.split(separator: " "), [.text("%d")] + arguments)
        guard words.count == 2, ["month", "months", "year", "years"].contains(words[1]),
            Int(words[0]) != nil, let before = try original("strftime", day.dropLast()).text,
            let after = try original("strftime", day).text, after < before
        else { return }
        arguments.append(.text(ByteSlice("-\(after) days")))
    }

    private func original(_ name: String, _ arguments: [SQLValue]) throws -> SQLValue {
        var statement = statements[name]?[arguments.count]
        if statement == nil {
            let parameters = arguments.map { _ in "?" }.joined(separator: ", ")
            statement = try Statement("SELECT \(name)(\(parameters))", in: originals)
            statements[name, default: [:]][arguments.count] = statement
        }
        try statement?.bind(arguments)
        return try statement?.next()?.first ?? .null
    }
}
