import MartletFormats
import Testing

@Suite struct YAMLNodeTests {
    private func outline(_ node: YAMLNode) -> String {
        switch node.content {
        case .null: "nil"
        case .scalar(let text): "<\(text)>"
        case .sequence(let items): "[" + items.map(outline).joined(separator: " ") + "]"
        case .mapping(let entries):
            "{" + entries.map { "\($0.key)@\($0.line)=\(outline($0.value))" }.joined(separator: " ")
                + "}"
        }
    }

    @Test(arguments: [
        ("", "nil"), ("# only a comment", "nil"),
        ("a: no\r\nb: 0755\r\n", "{a@1=<no> b@2=<0755>}"),
        ("a:\nb: ~\nc: 'null'\nd: ''", "{a@1=nil b@2=nil c@3=<null> d@4=<>}"),
        ("---\na:\n  - x\n  - {b: [é]}\n---\n", "{a@2=[<x> {b@4=[<é>]}]}"),
    ])
    func scalarsStayTextAndKeysKeepTheirLines(text: String, expected: String) throws {
        #expect(outline(try YAMLNode.parse(text)) == expected)
    }

    @Test(arguments: [
        ("a: 1\nb: 2\na: 3", 3, "duplicate key 'a'"),
        ("a: *x\nb: &x 1", 1, "no anchor &x"),
        ("a: 1\n---\nb: 2", 3, "expected one document"),
        ("a:\n\tb: 1", 2, "cannot start any token"),
        ("a: 1\nb: \u{1}", 2, "control characters"),
        ("[a]: 1", 1, "a key must be plain text"),
        (String(repeating: "[", count: 1_000), 1, "nested deeper"),
    ])
    func invalidDocumentsNameTheLine(text: String, line: Int, reason: String) {
        let error = #expect(throws: YAMLError.self) { try YAMLNode.parse(text) }
        #expect(error?.line == line)
        #expect(error?.reason.contains(reason) == true, "\(String(describing: error))")
    }
}
