import Testing

@testable import Martlet
@testable import MartletCLISupport

@Suite struct CSVTests {
    @Test func textStaysTextInASpreadsheet() {
        let cells: [OutputValue] = [
            .text("=1+1"), .text(" @a"), .text("a,\"b\""), .text("a\nb"), .null, .number(-1),
        ]
        #expect(CSV.line(cells) == #"'=1+1,' @a,"a,""b""",a\nb,,-1"#)
    }
}
