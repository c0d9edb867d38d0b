import MartletNodeSettings
import Foundation
import Testing

@testable import Martlet
@testable import MartletCLISupport

@Suite struct PasswordTests {
    private func password(in text: String) throws -> String {
        let file = FileManager.default.temporaryDirectory.appending(path: UUID().uuidString)
        try text.write(to: file, atomically: true, encoding: .utf8)
        defer { try? FileManager.default.removeItem(at: file) }
        return try Password.read(from: file.path)
    }

    @Test(arguments: ["a b=", "a b=\n", "a b=\r\nanother\r\n", "\u{feff}a b=\r"])
    func itIsTheFirstLineOfAFile(text: String) throws {
        #expect(try password(in: text) == "a b=")
    }

    @Test(arguments: ["\nsecret\n", "", "s\0e\0"])
    func emptyAndBinaryLinesAreRejected(text: String) {
        #expect(throws: CLIError.self) { try password(in: text) }
    }
}
