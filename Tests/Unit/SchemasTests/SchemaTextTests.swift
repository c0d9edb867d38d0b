import MartletModel
import MartletSchemas
import Testing

struct SchemaTextTests {
    @Test(arguments: [
        (
            #" { "b" : 1.50 , "a" : [ true , null , -0e+1 ] } "#,
            #"{"b":1.50,"a":[true,null,-0e+1]}"#
        ),
        (#"{"a":1,"b":2,"a":3}"#, #"{"a":3,"b":2}"#),
        ("123456789012345678901234567890", "123456789012345678901234567890"),
        (#""\ud83d\ude00\u00e9\/\u001f\n""#, #""😀é/\u001F\n""#),
        (#""\ud83d\u0041""#, "\"\u{fffd}A\""),
    ])
    func textIsCompactedWithoutLoss(_ input: String, _ expected: String) throws {
        #expect(try JSONValue(schemaText: input.utf8).text == expected)
    }

    @Test(arguments: [
        "", "01", "1.", "-", "[1,]", "{\"a\"}", "{a:1}", "\"\n\"", "\"\\x\"", "\"\\u12\"", "1 2",
        "nul", "/**/1",
    ])
    func invalidTextIsRejected(_ input: String) {
        #expect(failure { try JSONValue(schemaText: input.utf8) }.hasPrefix("invalid JSON at line"))
    }

    @Test func errorsGiveThePosition() {
        #expect(
            failure { try JSONValue(schemaText: "[1,\n  x]".utf8) }
                == "invalid JSON at line 2, column 3: expected a value"
        )
        #expect(failure { try JSONValue(schemaText: [0x22, 0xff, 0x22]) }.contains("UTF-8"))
    }
}
