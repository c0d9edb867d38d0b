import MartletHost
import MartletModel
import Testing

@testable import MartletStorageCommands

struct TxnScriptTests {
    private func script(_ lines: String...) throws(CLIError) -> TxnScript {
        var script = TxnScript()
        for line in lines { try script.add(ArraySlice(line.utf8)) }
        return script
    }

    @Test func emptyLinesEndTheSections() throws {
        let whole = try script(
            #"lease("a") != "1f""#,
            "",
            "put a b",
            " ",
            "del a --from-key",
            "",
            ""
        )
        let key = ByteSlice("a")
        let deletion = DeleteRangeRequest(key: key, rangeEnd: ByteSlice([0]))
        let expected = TxnRequest(
            compare: [
                Compare(result: .notEqual, target: .lease, key: key, targetUnion: .lease(31))
            ],
            success: [RequestOp(request: .requestPut(PutRequest(key: key, value: ByteSlice("b"))))],
            failure: [RequestOp(request: .requestDeleteRange(deletion))]
        )
        #expect(whole.isComplete)
        #expect(whole.request == expected)
        #expect(try !script("", "put a b", "").isComplete)
    }

    @Test func doubleQuotesTakeEscapes() throws {
        var words = TxnWords(ArraySlice(#"a"b  "\n\xff\101\u00e9\"" '\n' """#.utf8))
        let expected: [[UInt8]] = [[97, 34, 98], [10, 255, 65, 0xc3, 0xa9, 34], [92, 110], []]
        #expect(try words.all() == expected)
    }

    @Test(arguments: [
        "put a b", #"mod(a) > "0""#, #"mod("a") >= "0""#, #"mod("a") > "x""#, #"size("a") > "0""#,
        #"mod("a") > "0" x"#, #"mod("a"#, #"mod("a") >"#,
    ])
    func invalidComparisonsAreRejected(_ line: String) {
        #expect(throws: CLIError.self) { try script(line) }
    }

    @Test(arguments: [
        "put a", "put a b c", "put a -5", "put a b --ignore-value", "put a b --lease", "get",
        "get --prefix", "get a b --prefix", "get a --prefix --from-key", "get a --order up",
        "del a --prefix=", "del a b c", "watch a", #"get "\q""#, #"get "\x1""#, #"get "\400""#,
        #"get "\ud800""#, #"get "\x+1""#, #"get "a\"#,
    ])
    func invalidRequestsAreRejected(_ line: String) {
        let error = #expect(throws: CLIError.self) { try script("", line) }
        #expect(error?.failure == "invalid line 2 of the transaction")
    }

    @Test func aRequestAfterTheLastSectionIsNotIgnored() {
        #expect(throws: CLIError.self) { try script("", "", "", "put a b") }
    }
}
