import Foundation
import Testing

/// The manual's tables of limits have the values of the code's constants.
///
/// A page marks each with `<!-- generated: limits NAME -->` and `<!-- end -->`. `make docs` rewrites them.
@Suite struct LimitTableTests {
    private let docs = URL(filePath: #filePath).deletingLastPathComponent()
        .appending(path: "../../../docs").standardized

    private func markdown(_ table: String) -> String {
        let rows = table.split(separator: "\n").map { $0.components(separatedBy: " | ") }
        let header = Array(["limit", "value", "beyond it"].prefix(rows[0].count))
        #expect(rows.allSatisfy { $0.count == header.count }, "\(table)")
        var lines = ([header] + rows).map { "| \($0.joined(separator: " | ")) |" }
        lines.insert(String(repeating: "|---", count: header.count) + "|", at: 1)
        return lines.joined(separator: "\n")
    }

    @Test func theTablesAreCurrent() throws {
        let (opening, closing) = ("<!-- generated: limits ", "<!-- end -->")
        var shown: [String] = []
        for path in try FileManager.default.subpathsOfDirectory(atPath: docs.path)
        where path.hasSuffix(".md") {
            let file = docs.appending(path: path)
            let page = try String(contentsOf: file, encoding: .utf8)
            let parts = page.components(separatedBy: "\n" + opening)
            var expected = parts[0]
            for part in parts.dropFirst() {
                let name = String(part.prefix { $0 != " " })
                let table = try #require(limitTables[name], "\(path) names the table \(name)")
                let end = try #require(part.range(of: closing), "\(path) lacks \(closing)")
                expected += "\n\(opening)\(name) -->\n\n\(markdown(table))\n\n"
                expected += part[end.lowerBound...]
                shown.append(name)
            }
            guard page != expected else { continue }
            if ProcessInfo.processInfo.environment["DOCS_REWRITE"] == "1" {
                try expected.write(to: file, atomically: true, encoding: .utf8)
            } else {
                Issue.record("docs/\(path) is stale: run 'make docs'")
            }
        }
        #expect(shown.sorted() == limitTables.keys.sorted())
    }

    @Test func valuesHaveTheLargestUnitThatFits() {
        #expect("\(bytes: 1_536 * 1024), \(bytes: 1_000_000)" == "1.5 MiB, 1,000,000 bytes")
        #expect("\(ms: 15 * 60_000), \(time: .milliseconds(500))" == "15 min, 500 ms")
        #expect("\(n: 1 << 61), \(n: 1 << 16)" == "2^61, 65,536")
    }
}

extension DefaultStringInterpolation {
    mutating func appendInterpolation(n number: some BinaryInteger) {
        let number = Int(number)
        if number > 1 << 32, number.nonzeroBitCount == 1 {
            appendLiteral("2^\(number.trailingZeroBitCount)")
        } else {
            appendLiteral(Self.grouped(number))
        }
    }

    mutating func appendInterpolation(bytes: some BinaryInteger) {
        let bytes = Int(bytes)
        let units: [(String, Int)] = [("GiB", 1 << 30), ("MiB", 1 << 20), ("KiB", 1 << 10)]
        for (unit, size) in units where bytes >= size && bytes.isMultiple(of: size / 2) {
            return appendLiteral("\(bytes / size)\(bytes.isMultiple(of: size) ? "" : ".5") \(unit)")
        }
        appendLiteral("\(Self.grouped(bytes)) bytes")
    }

    mutating func appendInterpolation(time: Duration) {
        let units: [(String, Duration)] = [
            ("d", .seconds(86_400)), ("h", .seconds(3_600)), ("min", .seconds(60)),
            ("s", .seconds(1)), ("ms", .milliseconds(1)), ("ns", .nanoseconds(1)),
        ]
        for (unit, size) in units where time.attoseconds.isMultiple(of: size.attoseconds) {
            return appendLiteral(
                "\(Self.grouped(Int(time.attoseconds / size.attoseconds))) \(unit)"
            )
        }
    }

    mutating func appendInterpolation(s seconds: some BinaryInteger) {
        appendInterpolation(time: .seconds(seconds))
    }

    mutating func appendInterpolation(ms milliseconds: some BinaryInteger) {
        appendInterpolation(time: .milliseconds(milliseconds))
    }

    mutating func appendInterpolation(ns nanoseconds: some BinaryInteger) {
        appendInterpolation(time: .nanoseconds(nanoseconds))
    }

    private static func grouped(_ number: Int) -> String {
        number < 1_000
            ? "\(number)" : "\(grouped(number / 1_000)),\("\(1_000 + number % 1_000)".dropFirst())"
    }
}
