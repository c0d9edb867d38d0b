import MartletNodeSettings
import Foundation
import Testing

@Suite struct ReferenceTests {
    private let page = URL(filePath: #filePath).deletingLastPathComponent()
        .appending(path: "../../../docs/reference/configuration.md").standardized

    @Test func theManualListsEverySetting() throws {
        let rows = Setting.all.map { setting in
            let help = setting.help.replacing(/--[a-z-]+/) { "`\($0.output)`" }
            let defaultText = setting.defaultText.map { "`\($0)`" } ?? ""
            return "| `\(setting.name)` | \(defaultText) | \(help) |\n"
        }
        let table = "\n| setting | default | meaning |\n|---|---|---|\n" + rows.joined() + "\n"
        var text = try String(contentsOf: page, encoding: .utf8)
        let start = try #require(text.range(of: "ReferenceTests -->\n")).upperBound
        let end = try #require(text.range(of: "<!-- End of generated table")).lowerBound
        guard ProcessInfo.processInfo.environment["DOCS_REWRITE"] == "1" else {
            #expect(text[start..<end] == table)
            return
        }
        text.replaceSubrange(start..<end, with: table)
        try text.write(to: page, atomically: true, encoding: .utf8)
    }

    @Test func theManualsFilesAreValid() throws {
        let text = try String(contentsOf: page, encoding: .utf8)
        let files = text.matches(of: /```yaml\n([^`]*)```/).map { String($0.output.1) }
        try #require(files.count == 2)
        #expect(try node("--config f", file: files[0]).members.count == 3)
        let listeners = try node("--dev --config f", file: files[1]).listeners(of: .kafka)
        #expect(listeners.map(\.requiresPassword) == [false, true])
    }
}
