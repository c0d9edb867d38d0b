import Foundation
import Testing

/// Swift 6.3's optimizer can lose the elements of a returned tuple that precede an `await` within it.
///
/// See https://github.com/swiftlang/swift/pull/91911.
struct AwaitedTupleTests {
    /// What precedes a returned tuple: a keyword, the start of a closure, or only indentation.
    private static let openers = ["return (", "return await (", "return try await (", "{ ("]
    private static let implicitOpeners = ["(", "await (", "try await ("]

    private func faults(in file: SourceFile) -> [String] {
        let words = Self.openers + Self.implicitOpeners.map { "  " + $0 }
        return file.code(holding: words).filter { index, text in
            let line = text.drop { $0 == " " }
            let start =
                Self.implicitOpeners.contains(where: line.hasPrefix)
                ? line.startIndex
                : Self.openers.lazy.compactMap { line.range(of: $0)?.lowerBound }.first
            guard let start else { return false }
            return isAwaitedTuple(line[start...], following: index, in: file)
        }.map { file.place($0.index) }
    }

    /// Whether the first parentheses have a comma and an `await`, and are not assigned to.
    private func isAwaitedTuple(_ first: Substring, following: Int, in file: SourceFile) -> Bool {
        var (depth, hasComma, awaits) = (0, false, false)
        for number in following..<file.lineCount {
            let line = number == following ? first : file.line(number)
            for index in line.indices.drop(while: { depth == 0 && line[$0] != "(" }) {
                if "([{".contains(line[index]) { depth += 1 }
                if ")]}".contains(line[index]) { depth -= 1 }
                if line[index] == ",", depth == 1 { hasComma = true }
                guard depth == 0 else { continue }
                awaits = awaits || line[..<index].contains("await ")
                return hasComma && awaits && !line[index...].hasPrefix(") =")
            }
            awaits = awaits || line.contains("await ")
        }
        return false
    }

    @Test func noTupleIsReturnedAcrossASuspension() {
        let found = SourceFile.sources.flatMap(faults)
        #expect(found.isEmpty, "await into a constant, and then return the tuple")
    }

    @Test(arguments: [
        (["tasks.addTask { (index, await read()) }"], 1), (["return (", "a, try await b())"], 1),
        (["    try await (a(), b())"], 1), (["return (", "a,", "b,", "c,", "await d()", ")"], 1),
        (["let (a, b) = await (c(), d())", "return (a, b)"], 0),
        (["    (a, b) = (await c(), d)"], 0), (["return (try? await a(b, c)) ?? d"], 0),
    ])
    func theRuleFindsTheMistake(lines: [String], count: Int) {
        #expect(faults(in: SourceFile(layer: "SDK", lines: lines)).count == count)
    }
}
