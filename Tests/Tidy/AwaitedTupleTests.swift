import Foundation
import Testing

/// Swift 6.3's optimizer can lose the elements of a returned tuple that precede an `await` within it.
///
/// The test build does not optimize most async code. See https://github.com/swiftlang/swift/pull/91911.
struct AwaitedTupleTests {
    private static let openers = ["return (", "return await (", "return try await (", "{ ("]
    private static let implicitOpeners = ["(", "await (", "try await ("]

    private func faults(in file: SourceFile) -> [String] {
        let candidates = file.indices(holding: ["await"]).flatMap { max(0, $0 - 2)...$0 }
        return Set(candidates).sorted().filter { index in
            let line = file.line(index).drop { $0 == " " }
            let start =
                Self.implicitOpeners.contains(where: line.hasPrefix)
                ? line.startIndex
                : Self.openers.lazy.compactMap { line.range(of: $0)?.lowerBound }.first
            guard let start, !line.hasPrefix("//") else { return false }
            let following = (index + 1..<min(index + 8, file.lineCount)).map(file.line)
            return isAwaitedTuple(String(line[start...]) + following.joined())
        }.map(file.place)
    }

    /// Whether the first parentheses have a comma and an `await`, and are not assigned to.
    private func isAwaitedTuple(_ text: String) -> Bool {
        var (depth, hasComma) = (0, false)
        for index in text.indices.drop(while: { text[$0] != "(" }) {
            if "([{".contains(text[index]) { depth += 1 }
            if ")]}".contains(text[index]) { depth -= 1 }
            if text[index] == ",", depth == 1 { hasComma = true }
            guard depth == 0 else { continue }
            return hasComma && text[..<index].contains("await ") && !text[index...].hasPrefix(") =")
        }
        return false
    }

    @Test func noTupleIsReturnedAcrossASuspension() {
        let found = SourceFile.sources.flatMap(faults)
        #expect(found.isEmpty, "await into a constant, and then return the tuple")
    }

    @Test(arguments: [
        (["tasks.addTask { (index, await read()) }"], 1), (["return (", "a, try await b())"], 1),
        (["try await (a(), b())"], 1), (["let (a, b) = await (c(), d())", "return (a, b)"], 0),
        (["(a, b) = (await c(), d)"], 0), (["return (try? await a(b, c)) ?? d"], 0),
    ])
    func theRuleFindsTheMistake(lines: [String], count: Int) {
        #expect(faults(in: SourceFile(layer: "SDK", lines: lines)).count == count)
    }
}
