import Foundation
import Testing

@testable import MartletNodeRuntime

@Suite struct MetricTableTests {
    /// What the page says is absent is not in the table.
    @Test func whatIsSaidToBeAbsentIs() throws {
        let page = URL(filePath: #filePath).deletingLastPathComponent()
            .appending(path: "../../../../docs/design/etcd-differences.md").standardized
        let sections = try String(contentsOf: page, encoding: .utf8).components(separatedBy: "## ")
        let section: String = sections.first { $0.hasPrefix("etcd metrics") } ?? ""
        let rows: [String] = section.components(separatedBy: "\n")
        let absent = rows.filter { $0.hasPrefix("| `") }
            .flatMap { $0.split(separator: "|")[0].matches(of: /`([^`]+)`/).map { $0.output.1 } }
        #expect(absent.count > 20)
        for name in absent {
            let prefix = name.hasSuffix("*") ? name.dropLast() : name
            let found = Metric.all.filter {
                name.hasSuffix("*") ? $0.name.hasPrefix(prefix) : $0.name == prefix
            }
            #expect(found.map(\.name) == [], "\(name)")
        }
    }

    @Test func namesAreUniqueAndHelpIsASentence() {
        #expect(Set(Metric.all.map(\.name)).count == Metric.all.count)
        for metric in Metric.all {
            #expect(metric.help.hasSuffix(".") && !metric.help.contains("\n"), "\(metric.name)")
            #expect(!metric.help.contains("|") && !metric.help.contains("\\"), "\(metric.name)")
        }
    }
}
