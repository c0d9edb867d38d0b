internal import MartletModel

/// A variable with an invalid or unsupported value, which may be a secret and is not repeated.
public struct InvalidOTelVariable: Error, Equatable {
    public var variable: String
    public var expected: String
}

/// Reads the value types of OpenTelemetry's environment variables.
///
/// As the specification requires, an empty value counts as unset. An invalid one is recorded in `failure`.
struct OTelVariables {
    private let environment: [String: String]
    private(set) var failure: InvalidOTelVariable?

    init(_ environment: [String: String]) { self.environment = environment }

    subscript(name: String) -> String? {
        environment[name].map { Self.trimmed($0[...]) }.flatMap { $0.isEmpty ? nil : $0 }
    }

    /// The name of an exporter option: the one for traces if that is set, and otherwise the general one.
    func exporterVariable(_ option: String) -> String {
        let specific = "OTEL_EXPORTER_OTLP_TRACES_\(option)"
        return self[specific] == nil ? "OTEL_EXPORTER_OTLP_\(option)" : specific
    }

    mutating func reject(_ name: String, expected: String) {
        failure = failure ?? InvalidOTelVariable(variable: name, expected: expected)
    }

    /// One of `choices`, in any case.
    mutating func choice(_ name: String, of choices: [String]) -> String? {
        parse(name, expected: "one of \(choices.joined(separator: ", "))") { text in
            choices.first { $0 == text.lowercased() }
        }
    }

    mutating func integer(_ name: String, in range: ClosedRange<Int>) -> Int? {
        parse(name, expected: "a whole number from \(range.lowerBound) to \(range.upperBound)") {
            Int($0).flatMap { range.contains($0) ? $0 : nil }
        }
    }

    mutating func ratio(_ name: String) -> Double? {
        parse(name, expected: "a number from 0 to 1, such as 0.01") {
            Double($0).flatMap { (0...1).contains($0) ? $0 : nil }
        }
    }

    mutating func duration(_ name: String) -> Duration? {
        parse(name, expected: "a whole number of milliseconds, such as 5000") {
            Int32($0).flatMap { $0 >= 0 ? .milliseconds($0) : nil }
        }
    }

    /// Zero means no timeout.
    mutating func timeout(_ name: String) -> Duration? {
        duration(name).map { $0 == .zero ? .milliseconds(Int32.max) : $0 }
    }

    /// A list such as `a=1,b=x%20y`; one invalid pair makes the whole list invalid.
    mutating func pairs(
        _ name: String,
        where isValid: (_ key: String, _ value: String) -> Bool = { _, _ in true }
    ) -> [(key: String, value: String)] {
        let pairs: [(key: String, value: String)]? = parse(
            name,
            expected: "key=value pairs separated by commas, with percent-encoded values"
        ) { text in
            var pairs: [(key: String, value: String)] = []
            for item in text.split(separator: ",") where !Self.trimmed(item).isEmpty {
                let parts = item.split(
                    separator: "=",
                    maxSplits: 1,
                    omittingEmptySubsequences: false
                )
                .compactMap { String(percentDecoding: Self.trimmed($0)) }
                guard parts.count == 2, !parts[0].isEmpty, isValid(parts[0], parts[1]) else {
                    return nil
                }
                pairs.append((parts[0], parts[1]))
            }
            return pairs
        }
        return pairs ?? []
    }

    private mutating func parse<Value>(
        _ name: String,
        expected: String,
        _ parser: (String) -> Value?
    ) -> Value? {
        guard let text = self[name] else { return nil }
        if let value = parser(text) { return value }
        reject(name, expected: expected)
        return nil
    }

    private static func trimmed(_ text: Substring) -> String {
        guard let last = text.lastIndex(where: { !$0.isWhitespace }) else { return "" }
        return String(text[...last].drop(while: \.isWhitespace))
    }
}
