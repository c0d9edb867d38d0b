import MartletController
import MartletFormats
import MartletModel
import MartletNodeRuntime
import Testing

@testable import MartletMonitoring

@Suite struct RecorderTests {
    private let names = ClusterNames(image: MetadataImage())

    @Test func aFloodOfElectionsPushesOutNoOtherEvent() {
        let timeline = EventTimeline()
        timeline.add(LogRecord(.info, "started"), atMilliseconds: 5)
        timeline.add(LogRecord(.debug, "snapshot taken"), atMilliseconds: 5)
        for group: UInt64 in [1] + (2_000..<3_000) {
            timeline.add(
                LogRecord(.info, "became leader", [.number("group", group)]),
                atMilliseconds: 4
            )
        }
        let report = timeline.report(node: "n1", names: names)
        #expect(report.items.first?.message == "started")
        #expect(report.items[1].fields == ["group": "1", "group_name": "control group"])
        #expect(report.items.last?.fields["group"] == "2999")
        #expect((report.items.count, report.dropped) == (102, 900))
    }

    @Test func varyingMessagesAndLongFieldsAreBounded() {
        let timeline = EventTimeline()
        let field = LogRecord.Field.text("reason", String(repeating: "x", count: 600))
        for number in 0..<1_000 {
            timeline.add(LogRecord(.warn, "\(number)", [field]), atMilliseconds: 0)
        }
        let items = timeline.report(node: "n1", names: names).items
        #expect(items.count == 228)
        #expect(items.last?.fields["reason"]?.count == 500)
    }

    @Test func syncLatencyCoversTheLastTwoWindowsAndTheWriteInProgress() {
        let (first, second) = (SyncLatencyTracker(), SyncLatencyTracker())
        func at(_ seconds: UInt64) -> Instant { Instant(seconds * 1_000_000_000) }
        for _ in 0..<98 { first.endWrite(syncNanoseconds: 1_000_000, at: at(10)) }
        for _ in 0..<2 { second.endWrite(syncNanoseconds: 300_000_000, at: at(70)) }
        second.beginWrite(at: at(71))
        let report = SyncLatencyTracker.report(of: [first, second], at: at(73))
        #expect((1_000...1_250).contains(report.medianUs))
        #expect((report.count, report.p99Us, report.pendingUs) == (100, 300_000, 2_000_000))
        #expect(SyncLatencyTracker.report(of: [first, second], at: at(125)).count == 2)
        second.endWrite(syncNanoseconds: nil, at: at(126))
        #expect(SyncLatencyTracker.report(of: [first, second], at: at(185)) == FsyncReport())
    }

    @Test(arguments: [
        ("data-dir", "/var/lib/martlet", "/var/lib/martlet"),
        ("encryption-vault-token-file", "/run/token", "/run/token"),
        ("otlp-headers", "authorization=x", "[redacted]"),
        ("oidc-jwks", "https://a:b@host/keys?key=x", "https://[redacted]@host/keys?[redacted]"),
        ("oidc-jwks", "https://a:b?c@host/keys", "https://[redacted]"),
        ("oidc-jwks", "https://a:b@/c@host", "https://[redacted]@host"),
        ("join", "a:b@host:1", "[redacted]@host:1"),
    ])
    func settingsLoseTheirSecrets(name: String, value: String, expected: String) {
        #expect(SettingReport(redacting: name, value: value, origin: "").value == expected)
    }
}
