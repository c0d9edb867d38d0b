internal import MartletBytes

/// Replaces SQLite's date functions by ones that read a `TimeValue`, and fail instead of returning `NULL`.
///
/// The originals still compute the results, in a second connection.
final class DateFunctions {
    /// The Julian day of the year 0. A smaller integer is a year or a count, not a day.
    private static let firstJulianDay: Int64 = 1_721_060

    /// Bounds the work of one call, which cannot be interrupted.
    private static let argumentBytesMax = 4 << 10

    private let originals: Database
    private var statements: [String: [Int: Statement]] = [:]

    /// The same for the whole query.
    private var now = SQLValue.null

    private init() throws { originals = try Database() }

    static func install(in database: Database, _ checks: OperandChecks) throws {
        let functions = try DateFunctions()
        functions.now = try functions.original("strftime", [.text("%Y-%m-%d %H:%M:%fZ")])
        for name in ["date", "time", "datetime", "julianday", "unixepoch"] {
            try database.defineFunction(name, argumentCount: -1) { try functions.call(name, $0) }
        }
        for (keyword, name) in [("date", "date"), ("time", "time"), ("timestamp", "datetime")] {
            try database.defineFunction("current_" + keyword, argumentCount: 0) {
                try functions.call(name, $0)
            }
        }
        try database.defineFunction("strftime", argumentCount: -1) { arguments in
            guard let format = arguments.first?.text else { return .null }
            guard format.array.contains(UInt8(ascii: "%")) else {
                throw QueryError.invalidTimeFormat(format)
            }
            let result = try functions.call("strftime", Array(arguments[1...]), format: format)
            if let text = result.text { checks.noteField(text) }
            return result
        }
        try database.defineFunction("time_valid", argumentCount: 1) {
            .integer($0[0].text.flatMap { TimeValue($0) } == nil ? 0 : 1)
        }
        // SQLite has it since 3.43.
        guard (try? functions.original("timediff", [.null, .null])) != nil else { return }
        try database.defineFunction("timediff", argumentCount: 2) { times in
            try functions.original("timediff", times.map { try functions.call("julianday", [$0]) })
        }
    }

    /// The arguments are a time and its modifiers.
    private func call(
        _ name: String,
        _ arguments: [SQLValue],
        format: ByteSlice? = nil
    ) throws -> SQLValue {
        guard !arguments.contains(.null) else { return .null }
        if case .text(let text) = arguments.first, TimeValue.isMissing(text) { return .null }
        let byteCount = arguments.reduce(format?.count ?? 0) { $0 + $1.byteCount }
        guard byteCount <= Self.argumentBytesMax else {
            throw QueryError(
                .limitExceeded,
                "the arguments of \(name)() have more than \(Self.argumentBytesMax >> 10) KiB"
            )
        }
        let modifiers = arguments.dropFirst().map { $0.text?.text.lowercased() ?? "" }
        var applied = [try time(arguments.first ?? .text("now"), unit: modifiers.first)]
        for (index, modifier) in modifiers.enumerated() {
            applied.append(arguments[index + 1])
            if Self.addsMonths(modifier), !modifiers.contains("ceiling") {
                try clampToEndOfMonth(&applied)
            }
        }
        let result = try original(name, format.map { [.text($0)] + applied } ?? applied)
        guard result == .null else { return result }
        let timeCount =
            applied[0].text.flatMap { Double($0.text) } != nil && Self.isUnit(modifiers.first)
            ? 2 : 1
        for count in timeCount...applied.count
        where try original("julianday", Array(applied[..<count])) == .null {
            throw count == timeCount
                ? QueryError.invalidTime(applied[0].text ?? "")
                : QueryError.invalidModifier(applied[count - 1].text ?? "")
        }
        throw QueryError.invalidTimeFormat(format ?? "")
    }

    /// Rejects the invalid times that SQLite accepts, and leaves the others to it.
    private func time(_ value: SQLValue, unit: String?) throws -> SQLValue {
        if case .integer = value, Self.isUnit(unit) { return value }
        guard let text = value.text else { return value }
        if let time = TimeValue(text) { return .text(time.sqliteText) }
        if text.text.lowercased() == "now" { return now }
        let length = TimeCollation.dateLength
        if TimeCollation.matchingLength(text) >= length, TimeValue(text[0..<length]) == nil {
            throw QueryError.invalidTime(text)
        }
        if let day = Int64(text.text), (1..<Self.firstJulianDay).contains(day), !Self.isUnit(unit) {
            throw QueryError.invalidTime(text)
        }
        return value
    }

    private static func isUnit(_ modifier: String?) -> Bool {
        modifier == "unixepoch" || modifier == "julianday" || modifier == "auto"
    }

    private static func addsMonths(_ modifier: String) -> Bool {
        let words = modifier.split(separator: " ", maxSplits: 1)
        return words.count == 2 && Int(words[0]) != nil
            && ["month", "months", "year", "years"].contains(words[1])
    }

    /// A month before March 31 is February 28, which SQLite would overflow to March 3.
    private func clampToEndOfMonth(_ arguments: inout [SQLValue]) throws {
        let day: [SQLValue] = [.text("%d")] + arguments
        guard let before = try original("strftime", Array(day.dropLast())).text,
            let after = try original("strftime", day).text, after < before
        else { return }
        arguments.append(.text(ByteSlice("-\(after.text) days")))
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
