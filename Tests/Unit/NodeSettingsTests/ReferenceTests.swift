import MartletNodeSettings
import Foundation
import Testing

@Suite struct ReferenceTests {
    private let page = URL(filePath: #filePath).deletingLastPathComponent()
        .appending(path: "../../../docs/reference/configuration.md").standardized

    @Test func theManualsFilesAreValid() throws {
        let text = try String(contentsOf: page, encoding: .utf8)
        let files = text.matches(of: /```yaml\n([^`]*)```/).map { String($0.output.1) }
        try #require(files.count == 2)
        #expect(try node("--config f", file: files[0]).members.count == 3)
        let listeners = try node("--dev --config f", file: files[1]).listeners(of: .kafka)
        #expect(listeners.map(\.requiresPassword) == [false, true])
    }
}
