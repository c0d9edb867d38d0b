import Testing

@testable import Martlet
@testable import MartletCLISupport

struct OutputValueTests {
    private let sample: OutputValue = [
        "name": .text("orders"), "leader": .null, "replicas": [.number(1), .number(2)],
        "empty": .list([]),
        "partitions": [["index": .number(0), "note": .text("a \"b\"\n")], ["index": .number(1)]],
    ]

    @Test func jsonIsOneLine() {
        #expect(
            sample.json
                == #"{"name":"orders","leader":null,"replicas":[1,2],"empty":[],"#
                + #""partitions":[{"index":0,"note":"a \"b\"\n"},{"index":1}]}"#
        )
    }

    @Test func controlCharactersAreEscaped() {
        let text = "é\n\u{1b}\u{7f}\u{9b}\u{202e}"
        #expect(OutputValue.text(text).json == #""é\n\u001b\u007f\u009b\u202e""#)
        #expect(
            Table.lines([[text, "x"], ["a", ""]]) == [#"é\n\x1b\x7f\u009b\u202e  x"#, "a"]
        )
    }

    @Test func yamlIsInBlocks() {
        #expect(
            sample.yaml == """
                name: orders
                leader: null
                replicas: [1, 2]
                empty: []
                partitions:
                  - index: 0
                    note: "a \\"b\\"\\n"
                  - index: 1
                """
        )
    }

    @Test(arguments: [
        ("orders-1", "orders-1"), ("no", "\"no\""), ("12", "\"12\""), ("a: b", "\"a: b\""),
        ("", "\"\""),
    ])
    func textsAreQuotedWhereTheyCouldMeanAnythingElse(_ text: String, yaml: String) {
        #expect(OutputValue.text(text).yaml == yaml)
    }
}
