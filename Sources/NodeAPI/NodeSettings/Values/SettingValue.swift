/// Where a setting's value came from.
public enum SettingOrigin: Sendable, Equatable, CustomStringConvertible {
    case flag
    case environment
    case file(path: String, line: Int)
    case builtIn

    public var description: String {
        switch self {
        case .flag: "flag"
        case .environment: "environment"
        case .file(let path, let line): "\(path):\(line)"
        case .builtIn: "default"
        }
    }
}

/// The text of a setting, with what an error message needs to point at it.
public struct SettingValue: Sendable, Equatable {
    public var text: String

    /// The flag, variable or key as the user wrote it.
    public var spelling: String
    public var origin: SettingOrigin

    /// What the last release read from the same line of a file, if that differs from `text`.
    var releasedText: String?

    /// The whole number that `text` stands for in a YAML file, which may write it as `0x10` or `1e3`.
    var yamlInteger: Int?

    /// For example `--etcd`, `MARTLET_ETCD` or `etcd (martlet.yaml:3)`.
    public var label: String {
        guard case .file = origin else { return spelling }
        return "\(spelling) (\(origin))"
    }

    func with(text: some StringProtocol) -> SettingValue {
        SettingValue(text: String(text), spelling: spelling, origin: origin)
    }

    /// A copy to show.
    var redacted: SettingValue {
        var copy = self
        copy.text = Redaction.location(text)
        return copy
    }

    /// The comma-separated items.
    ///
    /// An empty value is one empty item, so that it is rejected.
    var items: [SettingValue] {
        let items = text.split(separator: ",").map(\.trimmed).filter { !$0.isEmpty }
        return items.isEmpty ? [self] : items.map { with(text: $0) }
    }

    func invalid(_ noun: String, expected: String, example: String) -> CLIError {
        let fix =
            switch origin {
            case .flag, .builtIn: "\(spelling) \(example)"
            case .environment: "\(spelling)=\(example)"
            case .file: "set \(spelling) to a value such as \(example)"
            }
        return CLIError(
            failure: "invalid \(noun) '\(text)' for \(label)",
            cause: "expected \(expected)",
            fix: fix
        )
    }

    func address() throws(CLIError) -> Address { try Address.parse(text, option: label) }

    func boolean() throws(CLIError) -> Bool {
        guard let value = Self.boolean(text) else {
            throw invalid("value", expected: "true or false", example: "true")
        }
        return value
    }

    /// Accepts the spellings of Go's flags and of YAML 1.1.
    static func boolean(_ text: String) -> Bool? {
        if ["true", "t", "1", "yes", "on"].contains(text.lowercased()) { return true }
        return ["false", "f", "0", "no", "off"].contains(text.lowercased()) ? false : nil
    }

    func word<Word: RawRepresentable<String> & CaseIterable>() throws(CLIError) -> Word {
        if let word = Word(rawValue: text) { return word }
        let known = Word.allCases.map(\.rawValue)
        throw invalid(
            "value",
            expected: "one of \(known.joined(separator: ", "))",
            // Guessing could recommend the weakest choice, such as no authentication.
            example: Suggestion.nearest(to: text, among: known) ?? known.joined(separator: "|")
        )
    }

    func integer(in range: ClosedRange<Int>, example: Int) throws(CLIError) -> Int {
        guard let number = yamlInteger ?? Int(text), range.contains(number) else {
            throw invalid(
                "number",
                expected: "a whole number from \(range.lowerBound) to \(range.upperBound)",
                example: "\(example)"
            )
        }
        return number
    }

    func bytes(in range: ClosedRange<Int>?, example: String) throws(CLIError) -> Int {
        if let bytes = yamlInteger ?? ByteSize.bytes(in: text), range?.contains(bytes) ?? true {
            return bytes
        }
        let bounds = range.map { ", from \($0.lowerBound) to \($0.upperBound) bytes" } ?? ""
        throw invalid(
            "size",
            expected: "a whole number of bytes, KiB, MiB, GiB, KB, MB or GB" + bounds,
            example: example
        )
    }

    func nanoseconds(atLeast minimum: String, example: String) throws(CLIError) -> UInt64 {
        guard let nanoseconds = Interval.nanoseconds(in: text),
            nanoseconds >= Interval.nanoseconds(in: minimum) ?? 0
        else {
            throw invalid(
                "duration",
                expected: "a value such as 30s or 1h30m, of at least \(minimum)",
                example: example
            )
        }
        return nanoseconds
    }

    /// Parses a number of `unit`, or a duration that is a whole number of them.
    func count(
        of unit: Interval.Unit,
        in range: ClosedRange<Int>,
        example: String
    ) throws(CLIError) -> Int {
        guard let count = yamlInteger ?? Interval.count(of: unit, in: text), range.contains(count)
        else {
            throw invalid(
                "duration",
                expected: "\(range.lowerBound) to \(range.upperBound) whole \(unit)",
                example: example
            )
        }
        return count
    }

    /// Parses a number of milliseconds, as etcd takes it, or a duration with a unit.
    func milliseconds(in range: ClosedRange<Int>, example: Int) throws(CLIError) -> Int {
        let withUnit = Interval.nanoseconds(in: text).map { Int($0 / 1_000_000) }
        guard let number = yamlInteger ?? Int(text) ?? withUnit, range.contains(number) else {
            throw invalid(
                "duration",
                expected: "\(range.lowerBound) to \(range.upperBound) milliseconds",
                example: "\(example)"
            )
        }
        return number
    }
}
