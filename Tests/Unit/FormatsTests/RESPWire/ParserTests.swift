import MartletFormats
import MartletModel
import Testing

@Suite struct ParserTests {
    private func parse(
        _ text: String,
        inPiecesOf size: Int = .max
    ) throws(ProtocolError) -> [[String]] {
        var parser = RequestParser(requestBytesMax: 100)
        var (rest, requests) = (Array(text.utf8)[...], [[String]]())
        while !rest.isEmpty {
            parser.append(rest.prefix(size))
            rest = rest.dropFirst(size)
            while try parser.parse() {
                requests.append(parser.request.arguments.map(\.text))
                parser.consume()
            }
        }
        return requests
    }

    @Test(arguments: [1, 2, 7, 1_000])
    func requestsDoNotDependOnHowTheyArrive(size: Int) throws {
        let text =
            "*2\r\n$3\r\nGET\r\n$4\r\na\r\nb\r\n*0\r\n*-1\r\n\r\n"
            + "set \"a b\\x41\\n\" 'it\\'s'  \"\"\n*1\r\n$0\r\n\r\n*1\r\n$4\r\nPI"
        #expect(
            try parse(text, inPiecesOf: size) == [
                ["GET", "a\r\nb"], ["set", "a bA\n", "it's", ""], [""],
            ]
        )
    }

    @Test(arguments: [
        ("*x\r\n", "invalid multibulk length"), ("*999999\r\n", "invalid multibulk length"),
        ("*1\r\n:1\r\n", "expected '$', got ':'"), ("*1\r\n$-1\r\n", "invalid bulk length"),
        ("*1\r\n$99999999999999999999\r\n", "invalid bulk length"),
        ("*1\r\n$101\r\n", "the request is larger than 100 bytes"),
        ("*1\r\n$1\r\nabc", "invalid CRLF in request"),
        ("get \"a\n", "unbalanced quotes in request"),
        ("get 'a'b\n", "unbalanced quotes in request"),
        (String(repeating: "a", count: 101), "too big inline request"),
    ])
    func malformedInputIsRejected(text: String, reason: String) {
        let error = #expect(throws: ProtocolError.self) { try parse(text) }
        #expect(error?.reason == reason)
    }

    @Test func aPendingRequestSurvivesMoreInput() throws {
        var parser = RequestParser(requestBytesMax: 100)
        parser.append(Array("a-long-first-request\nb c\n".utf8))
        #expect(try parser.parse())
        parser.consume()
        #expect(try parser.parse())
        parser.append(Array("d\n".utf8))
        #expect(parser.request.arguments == ["b", "c"])
    }

    @Test func integersMustBeCanonical() {
        for number in [0, 7, -7, Int64.max, .min] {
            #expect(ByteSlice(String(number)).integer == number)
        }
        for text in [
            "", "-", "-0", "01", "+1", " 1", "1.0", "9223372036854775808", "-9223372036854775809",
        ] {
            #expect(ByteSlice(text).integer == nil)
        }
    }

    @Test(arguments: [RESPVersion.two, .three])
    func repliesReadBackAsWritten(version: RESPVersion) throws {
        let bytes = RESPWriter.encode(version) {
            $0.array(5)
            $0.error("ERR a\r\n+b")
            $0.integer(Int64.min)
            $0.null()
            $0.map(1)
            $0.text("")
            $0.verbatim("v")
            $0.ok()
        }
        let map = Reply.array([.bulk(""), .bulk(version == .two ? "v" : "txt:v")])
        #expect(
            try Reply(decoding: bytes)
                == .array([.error("ERR a  +b"), .integer(.min), .null, map, .status("OK")])
        )
    }
}
