import ArgumentParser
import MartletHost

/// How a locale separates a number's fraction; the other mark, a space or an apostrophe groups digits.
enum DecimalMark: String, ExpressibleByArgument, CaseIterable {
    case point, comma

    /// The cell as a JSON number with all its digits, or nil if it is not a number with this mark.
    func number(_ cell: String) -> String? {
        func isDigits(_ text: Substring) -> Bool {
            !text.isEmpty && text.utf8.allSatisfy { (0x30...0x39).contains($0) }
        }
        func unsigned(_ text: Substring) -> Substring {
            text.first == "-" || text.first == "+" ? text.dropFirst() : text
        }
        let text = cell.first == "\u{2212}" ? "-\(cell.dropFirst())" : cell
        let mantissa = unsigned(text[...]).prefix { $0 != "e" && $0 != "E" }
        let exponent = text[mantissa.endIndex...]
        let mark: Character = self == .point ? "." : ","
        let whole = mantissa.prefix { $0 != mark }
        let fraction = mantissa[whole.endIndex...]
        guard !mantissa.isEmpty, exponent.isEmpty || isDigits(unsigned(exponent.dropFirst())),
            fraction.isEmpty || isDigits(fraction.dropFirst())
        else { return nil }
        var digits = whole
        if let separator = whole.first(where: { ".,'’ \u{a0}\u{202f}".contains($0) }) {
            let groups = whole.split(separator: separator, omittingEmptySubsequences: false)
            guard exponent.isEmpty, whole.first != "0", (1...3).contains(groups[0].count),
                groups.dropFirst().allSatisfy({ $0.count == 3 })
            else { return nil }
            digits = Substring(groups.joined())
        }
        guard digits.isEmpty || isDigits(digits) else { return nil }
        digits = digits.drop { $0 == "0" }
        let (sign, point) = (text.first == "-" ? "-" : "", fraction.isEmpty ? "" : ".")
        return "\(sign)\(digits.isEmpty ? "0" : digits)\(point)\(fraction.dropFirst())\(exponent)"
    }
}

/// Finds the decimal mark with which every cell of a column is a number.
struct NumberColumn {
    private let name: String

    /// The marks that fit the cells so far; never empty.
    private var marks: [DecimalMark]
    private var firstAmbiguity: CLIError?

    init(_ name: String, mark: DecimalMark?) {
        self.name = name
        marks = mark.map { [$0] } ?? DecimalMark.allCases
    }

    mutating func add(_ cell: String, line: Int) throws(CLIError) {
        guard !cell.isEmpty else { return }
        var subject: String { "'\(cell.prefix(60))' in column '\(name)'" }
        let readings = marks.compactMap { mark in mark.number(cell).map { (mark: mark, number: $0) }
        }
        guard !readings.isEmpty else {
            throw .csv(
                line: line,
                "\(subject) is not a number"
                    + (marks.count == 1 ? " with a decimal \(marks[0])" : ""),
                fix: "correct the cell, or omit its --number-column to keep it as text"
            )
        }
        marks = readings.map(\.mark)
        guard firstAmbiguity == nil, readings.count == 2, readings[0].number != readings[1].number
        else { return }
        firstAmbiguity = .csv(
            line: line,
            "\(subject) may be \(readings[0].number) or \(readings[1].number)",
            fix: "add --decimal-mark point or --decimal-mark comma"
        )
    }

    func mark() throws(CLIError) -> DecimalMark {
        if marks.count > 1, let firstAmbiguity { throw firstAmbiguity }
        return marks[0]
    }
}
