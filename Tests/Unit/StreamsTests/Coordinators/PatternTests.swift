import MartletModel
import Testing

@testable import MartletStreams

/// Regular expressions for topics, in RE2's syntax.
@Suite struct PatternTests {
    struct Example: Sendable {
        let pattern: String
        let matched: [String]
        let unmatched: [String]
    }

    static let examples = [
        Example(pattern: "orders", matched: ["orders"], unmatched: ["order", "orders2", ""]),
        Example(pattern: "^orders.*", matched: ["orders", "orders-eu"], unmatched: ["my-orders"]),
        Example(pattern: "^.*-(eu|us)$", matched: ["a-eu", "-us"], unmatched: ["a-eu2", "eu"]),
        Example(pattern: "a|b*|", matched: ["a", "", "bbb"], unmatched: ["ab", "c"]),
        Example(pattern: "(ab?)+c{2,3}", matched: ["acc", "abaccc"], unmatched: ["ac", "acccc"]),
        Example(pattern: "a{3}", matched: ["aaa"], unmatched: ["aa", "aaaa"]),
        Example(pattern: "a{2,}?", matched: ["aa", "aaaaa"], unmatched: ["a"]),
        Example(pattern: "x{,2}", matched: ["x{,2}"], unmatched: ["xx"]),
        Example(pattern: "[a-c_.-]+", matched: ["a.b-c_"], unmatched: ["d", ""]),
        Example(pattern: "[^0-9]*", matched: ["abc"], unmatched: ["a1"]),
        Example(pattern: "[]a]", matched: ["]", "a"], unmatched: ["b"]),
        Example(pattern: "[[:alpha:]\\d]+", matched: ["a1"], unmatched: ["-"]),
        Example(pattern: "[\\x61-\\x63]", matched: ["b"], unmatched: ["d"]),
        Example(pattern: "\\w+\\.\\D", matched: ["a_1.x"], unmatched: ["a.1", "aax"]),
        Example(pattern: "\\p{Lu}\\pN\\P{L}", matched: ["A1-"], unmatched: ["a1-", "A1b"]),
        Example(pattern: "(?i)ab(?-i:c)", matched: ["ABc", "abc"], unmatched: ["abC"]),
        Example(pattern: "(?i:a)b", matched: ["Ab"], unmatched: ["AB"]),
        Example(pattern: "(?P<region>eu)-(?<n>1)", matched: ["eu-1"], unmatched: ["eu1"]),
        Example(
            pattern: ".*\\beu\\b.*",
            matched: ["a-eu-b", "eu"],
            unmatched: ["europe", "a_eu"]
        ),
        Example(pattern: "a\\Bb", matched: ["ab"], unmatched: ["a-b"]),
        Example(
            pattern: "\\Qa.b\\E+",
            matched: ["a.b", "a.bb"],
            unmatched: ["axb", "a.b+", "a.ba.b"]
        ),
        Example(pattern: "\\Qa+\\Eb", matched: ["a+b"], unmatched: ["aab"]),
        Example(pattern: "\\Aa\\z", matched: ["a"], unmatched: ["aa"]),
        Example(pattern: "é?a", matched: ["a"], unmatched: ["e"]),
        Example(pattern: "(a*)*b", matched: ["aab", "b"], unmatched: ["aa"]),
        Example(pattern: "a^b|a$", matched: ["a"], unmatched: ["ab"]),
    ]

    @Test(arguments: examples)
    func wholeNamesMatch(example: Example) throws {
        var pattern = try TopicPattern(ByteSlice(example.pattern))
        for name in example.matched {
            let isMatch = pattern.matches(ByteSlice(name))
            #expect(isMatch, "\(example.pattern): \(name)")
        }
        for name in example.unmatched {
            let isMatch = pattern.matches(ByteSlice(name))
            #expect(!isMatch, "\(example.pattern): \(name)")
        }
    }

    @Test(
        arguments: [
            "(", ")", "a(b", "[a", "[b-a]", "*", "a**", "a{1001}", "a{3,2}", "\\", "\\1", "(?=a)",
            "\\p{Klingon}", "[[:nothing:]]", "\\x{zz}", "((a{1000}){1000}){1000}",
            "((){1000}){1000}", String(repeating: "(", count: 2_000),
            String(repeating: "a", count: 5_000),
        ]
    )
    func whatIsNoneIsRefused(pattern: String) {
        #expect(throws: PatternFault.self) { try TopicPattern(ByteSlice(pattern)) }
    }

    /// Back-tracking would take 2^100 steps.
    @Test func noExpressionTakesLong() throws {
        var pattern = try TopicPattern("(a?){100}a{100}")
        let matches = [99, 100, 200, 201].map { count in
            pattern.matches(ByteSlice(String(repeating: "a", count: count)))
        }
        #expect(matches == [false, true, true, false])
    }

    /// More states than are remembered.
    @Test func statesAreForgottenAndFoundAgain() throws {
        var pattern = try TopicPattern("(a|b)*a(a|b){10}")
        for number in 0..<2_000 {
            let name = String(number + 4_096, radix: 2).map { $0 == "1" ? "a" : "b" }.joined()
            let isMatch = pattern.matches(ByteSlice(name))
            #expect(isMatch == (name.suffix(11).first == "a"))
        }
    }
}
