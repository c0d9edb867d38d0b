import MartletClientCore
import MartletModel
import MartletNodeSettings
import Testing

@testable import Martlet
@testable import MartletCLISupport
@testable import MartletServiceCommands

struct RecordInputTests {
    private static func split(_ bytes: [UInt8], chunk: Int, isRaw: Bool = false) throws -> [[UInt8]]
    {
        var splitter = LineSplitter(isRaw: isRaw, alternative: "")
        var lines: [ArraySlice<UInt8>] = []
        for start in stride(from: 0, to: bytes.count, by: chunk) {
            lines += try splitter.lines(adding: bytes[start...].prefix(chunk), isEnd: false)
        }
        return try (lines + splitter.lines(adding: [], isEnd: true)).map { Array($0) }
    }

    /// U+0A0A contains the byte of a line feed, and U+1F426 is a surrogate pair.
    private static let lines = ["a\u{0a0a}", "", "b\r\u{1f426}"]

    @Test(arguments: ["\n", "\r\n"], [1, 2, 3, 100])
    func everyEncodingGivesTheSameLines(_ newline: String, chunk: Int) throws {
        for text in ["", newline].map({ Self.lines.joined(separator: newline) + $0 }) {
            let units = Array(("\u{feff}" + text).utf16)
            let encoded: [[UInt8]] = [
                Array(text.utf8), Array(("\u{feff}" + text).utf8),
                units.flatMap { [UInt8($0 & 0xff), UInt8($0 >> 8)] },
                units.flatMap { [UInt8($0 >> 8), UInt8($0 & 0xff)] },
            ]
            for bytes in encoded {
                #expect(try Self.split(bytes, chunk: chunk) == Self.lines.map { Array($0.utf8) })
            }
        }
    }

    @Test func linesMayEndWithCarriageReturnsAlone() throws {
        #expect(try Self.split([0x61, 0x0d, 0x62, 0x0d], chunk: 1) == [[0x61], [0x62]])
    }

    @Test func rawInputKeepsItsBytes() throws {
        let bytes: [UInt8] = [0xff, 0xfe, 0x0d, 0x0a, 0xef, 0xbb, 0xbf, 0x0a, 0x0d]
        #expect(
            try Self.split(bytes, chunk: 2, isRaw: true) == [
                [0xff, 0xfe, 0x0d], [0xef, 0xbb, 0xbf], [0x0d],
            ]
        )
    }

    @Test(
        arguments: [
            [0xff, 0xfe, 0x61], [0xff, 0xfe, 0x00, 0xdc], [0xff, 0xfe, 0, 0, 0x61, 0, 0, 0],
            [0x61, 0x0d, 0x62],
        ] as [[UInt8]]
    )
    func undecodableTextIsRejected(_ bytes: [UInt8]) {
        #expect(throws: CLIError.self) { try Self.split(bytes, chunk: 1) }
    }

    @Test(arguments: [
        (#"\t"#, "\t"), (#"\x1f"#, "\u{1f}"), (#"\\t"#, #"\t"#), (#"\"#, #"\"#), ("::", "::"),
    ])
    func separatorsExpandEscapes(_ text: String, expanded: String) throws {
        let input = RecordInput(keySeparator: RecordInput.separator(text))
        let record = try input.record(from: ArraySlice("a\(expanded)b\(expanded)c".utf8))
        #expect(record?.key == "a")
        #expect(record?.value == ByteSlice("b\(expanded)c"))
    }

    @Test func aNullValueIsATombstone() throws {
        let line = ArraySlice(#"{"key":"a","value":null}"#.utf8)
        let record = try RecordInput(format: .json).record(from: line)
        #expect(record?.key == "a" && record?.value == nil)
    }

    @Test func aBlankLineIsARecordOnlyAmongPlainLines() throws {
        #expect(try RecordInput().record(from: [])?.value == ByteSlice.empty)
        #expect(try RecordInput(keySeparator: [0x3a]).record(from: [0x20]) == nil)
        #expect(try RecordInput(format: .json).record(from: [0x20]) == nil)
    }

    @Test(arguments: [
        (#"{"key":"a","payload":"b"}"#, "unknown field 'payload'"),
        ("{}", "missing field 'value'"), (#"{"key":"a"}"#, "missing field 'value'"),
        (#"{"value":"a","value_base64":null}"#, "duplicate field 'value'"),
        (#"{"value":{"id":1}}"#, "'value' is not a string"),
        (#"{"value":"a"} x"#, "unexpected text after the object"),
        (#"{"key_base64":"?"}"#, "'key_base64' is not valid base64"),
        (#"{"value":"a","timestamp":1.5}"#, "invalid 'timestamp'"),
        (#"{"value":"a","headers":[{"key":"h"}]}"#, "unknown field 'key'"),
        (#"{"value":"a","headers":[{"value":"h"}]}"#, "a header has no 'name'"),
        ("[1]", "not a JSON object"), ("{", "not a JSON object"),
    ])
    func invalidJSONIsRejected(_ line: String, problem: String) {
        let error = #expect(throws: JSONRecord.Invalid.self) {
            try RecordInput(format: .json).record(from: ArraySlice(line.utf8))
        }
        #expect(error?.problem == problem)
    }
}
