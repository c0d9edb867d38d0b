import Foundation
import MartletModel
import Testing

struct JSONValueTests {
    private func rewritten(
        _ text: String,
        _ configure: (inout JSONOptions) -> Void = { _ in }
    ) -> String {
        var options = JSONOptions()
        configure(&options)
        do {
            return JSONWriter().text(try JSONValue(parsing: text.utf8, options: options))
        } catch {
            return error.message
        }
    }

    @Test func optionsAndLimitsApply() {
        let deep = String(repeating: "[", count: 20_000) + String(repeating: "]", count: 20_000)
        let table: [(String, String)] = [
            (rewritten(deep), "values are nested more than 100 levels deep"),
            (rewritten(deep) { ($0.depthMax, $0.keptDepthMax) = (.max, 2) }, "[[[]]]"),
            (rewritten("[1,[]]") { $0.valuesMax = 3 }, "[1,[]]"),
            (rewritten("[1,[2]]") { $0.valuesMax = 3 }, "there are more than 3 values"),
            (rewritten("[[] 1]"), "expected ',' or ']'"), (rewritten("[1,]"), "expected a value"),
            (rewritten("\"\n\"") { $0.allowsControlCharacters = true }, #""\n""#),
        ]
        for (found, expected) in table { #expect(found == expected) }
    }

    @Test(arguments: [0, 15, 40]) func namesAreBytes(otherCount: Int) throws {
        let others = (0..<otherCount).map { "\"\($0)\":0," }.joined()
        let value = try JSONValue(parsing: #"{\#(others)"K":1,"\u212a":2,"K":3}"#.utf8)
        let found = [value["K"], value["\u{212a}"], value.fields["K"]].map { $0?.integer }
        #expect(found == [3, 2, 3])
        #expect(value.members?.count == otherCount + 2)
        #expect(JSONValue.string("K") != .string("\u{212a}"))
    }

    @Test(arguments: [#"[{},{"\u0078":1}]"#, #"/**/{"a":["\ud800",],"b":"x"}"#, "\u{feff}[\"x\" ?"])
    func everyStringIsSearched(_ text: String) {
        let found = ["x", "y"].map { wanted in
            JSONReader.containsString(in: text.utf8) { $0 == wanted }
        }
        #expect(found == [true, false])
    }

    @Test func theDeepestValueFitsASmallStack() async {
        final class Node: Decodable { let a: Node? }
        let depth = JSONOptions().depthMax
        let text =
            String(repeating: #"{"a":"#, count: depth) + "{}" + String(repeating: "}", count: depth)
        let survives: Bool = await withCheckedContinuation { continuation in
            let thread = Thread {
                let value = (try? JSONValue(parsing: text.utf8)) ?? .null
                let node = try? BoundedDecoder().decode(Node.self, from: value)
                let isSame =
                    JSONWriter().text(value) == text && value.field(missingFrom: value) == nil
                continuation.resume(returning: isSame && node != nil)
            }
            thread.stackSize = 512 << 10
            thread.start()
        }
        #expect(survives)
    }

    @Test func eachFormatKeepsItsEscapes() throws {
        let text = String(decoding: 0...0x7f, as: UTF8.self) + "é\u{2028}😀"
        let encoder = JSONEncoder()
        encoder.outputFormatting = .withoutEscapingSlashes
        var writer = JSONWriter(shortEscapes: "n", isHexUppercase: true) { $0 != "é" }
        writer.isIndented = true
        let numbers = try JSONValue(parsing: "[1.0,0.50,1e999]".utf8)
        let table: [(String, String)] = [
            (
                JSONWriter().text(.string(text)),
                String(decoding: try encoder.encode(text), as: UTF8.self)
            ),
            (writer.text("a\n\r\u{7f}é😀"), #""a\n\u000D\u007Fé\uD83D\uDE00""#),
            (
                writer.text(["b": [[:]], "a": [1, 2]]),
                "{\n  \"a\": [1, 2],\n  \"b\": [\n    {}\n  ]\n}"
            ),
            (String(decoding: try encoder.encode(numbers), as: UTF8.self), "[1,0.5,null]"),
        ]
        for (found, expected) in table { #expect(found == expected) }
    }

    @Test(arguments: [
        #"{"p99_ms":1.5,"by_name":{"a_b":[1,null,2e0]},"data":"YQ==","x":{"y":1e999}}"#,
        #"{"at":"2026-01-02T03:04:05Z","kind":{"one_of":{"_0":true}},"p99Ms":2}"#,
        #"{"p99_ms":1,"p99_ms":2}"#, #"{"by_name":{"a":[1,],"a":[],},}"#, "\u{feff}{}", "{,}",
        #"{"p99_ms":"1"}"#, #"{"p99_ms":1e999}"#, #"{"by_name":{"a":[256]}}"#, #"{"data":"?"}"#,
        #"{"by_name":{"a":null}}"#, #"{"at":"today"}"#, "[]", "", "{} x",
    ])
    func decodingAgreesWithFoundation(_ text: String) {
        enum Kind: Decodable, Equatable { case oneOf(Bool) }
        struct Sample: Decodable, Equatable {
            var p99Ms: Float?
            var byName: [String: [UInt8?]]?
            var data: Data?
            var at: Date?
            var kind: Kind?
        }
        let foundation = JSONDecoder()
        foundation.keyDecodingStrategy = .convertFromSnakeCase
        foundation.dateDecodingStrategy = .iso8601
        let expected = try? foundation.decode(Sample.self, from: Data(text.utf8))
        for encoding: String.Encoding in [.utf8, .utf16LittleEndian, .utf16BigEndian] {
            let mark = encoding == .utf8 || text.hasPrefix("\u{feff}") ? "" : "\u{feff}"
            let bytes = Array((mark + text).data(using: encoding) ?? Data())
            let found = [
                try? BoundedDecoder(keys: .snakeCase).decode(Sample.self, from: bytes),
                try? foundation.decodeScreened(Sample.self, from: bytes),
            ]
            #expect(found == [expected, expected])
        }
    }

    @Test(
        arguments: [
            ([0x7b, 0, 0x7d, 0], "must be UTF-8"), ([0, 0x7b, 0, 0x7d], "must be UTF-8"),
            ([0xff, 0xfe, 0, 0, 0x31, 0, 0, 0], "UTF-32"), ([0xff, 0xfe, 0x31], "incomplete"),
        ] as [([UInt8], String)]
    )
    func anotherEncodingIsNamedInTheError(bytes: [UInt8], cause: String) {
        let error = #expect(throws: JSONError.self) { try BoundedDecoder().parse(bytes) }
        #expect(error?.message.hasSuffix(cause) == true)
    }
}
