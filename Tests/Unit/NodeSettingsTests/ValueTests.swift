import MartletGroups
import MartletNodeRuntime
import MartletNodeSettings
import Testing

@Suite struct ValueTests {
    @Test(arguments: [
        ("0", 2 << 30 as Int?), ("1000000", 1_000_000), ("-1", nil), ("8GiB", 8 << 30),
        ("2GB", 2_000_000_000), ("512Mi", 512 << 20),
    ])
    func theQuotaIsWrittenAsInEtcdOrWithAUnit(text: String, bytes: Int?) throws {
        #expect(try node("--dev --quota-backend-bytes \(text)").quotaBytes == bytes)
    }

    @Test(arguments: [
        ("100ms", 100_000_000 as UInt64), ("1.5s", 1_500_000_000), ("10m0s", 600_000_000_000),
    ])
    func durationsHaveUnits(text: String, nanoseconds: UInt64) throws {
        let node = try node("--dev --watch-progress-notify-interval \(text)")
        #expect(node.progressNanoseconds == nanoseconds)
    }

    @Test(arguments: ["99ms", "0s", "10", "m", "-1s", "1.2.3s", "999999999999h", "1h30"])
    func invalidDurationsAreRejected(text: String) {
        expectError("invalid duration '\(text)'", "--dev --watch-progress-notify-interval \(text)")
    }

    @Test(arguments: [
        ("periodic", "0", nil as HistoryRetention?), ("periodic", "0s", nil),
        ("periodic", "8", .period(nanoseconds: 28_800_000_000_000)),
        ("periodic", "1h30m", .period(nanoseconds: 5_400_000_000_000)),
        ("revision", "1000", .revisions(1_000)),
    ])
    func historyRetentionIsWrittenAsInEtcd(
        mode: String,
        text: String,
        kept: HistoryRetention?
    ) throws {
        let node = try node(
            "--dev --auto-compaction-mode \(mode) --auto-compaction-retention \(text)"
        )
        #expect(node.historyRetention == kept)
    }

    @Test(
        arguments: [
            ("", [nil, nil]), ("--heartbeat-interval 100 --election-timeout 2s", [100, 2_000]),
            ("--heartbeat-interval 250", [250, 2_500]), ("--election-timeout 5000", [50, 5_000]),
        ] as [(String, [Int?])]
    )
    func oneTimingSettingAdjustsTheOther(flags: String, expected: [Int?]) throws {
        let node = try node("--dev \(flags)")
        #expect([node.heartbeatMilliseconds, node.electionMilliseconds] == expected)
    }

    @Test func limitsAndLogSettingsAreRead() throws {
        let node = try node(
            "--dev --max-txn-ops 1000 --max-request-bytes 10MiB --kafka-session-lifetime 1h "
                + "--disk-reserve-bytes 0 --record-memory-bytes 8388608 --log-level warn --log-format json"
        )
        #expect((node.txnOperationsMax, node.requestBytesMax) == (1_000, 10 << 20))
        #expect((node.diskReserveBytes, node.recordMemoryBytes) == (0, 8 << 20))
        #expect(node.kafkaSessionNanoseconds == 3_600_000_000_000)
        #expect((node.log.level, node.log.format) == (.warn, .json))
    }

    @Test(arguments: [
        ("--shards 0", "--shards"),
        ("--shards 33", "--shards"),
        ("--record-memory-bytes 128M", "invalid size"),
        ("--record-memory-bytes 8388607", "invalid size"),
        ("--quota-backend-bytes 9999999999TiB", "invalid size"),
        ("--max-txn-ops 0", "invalid number"),
        ("--max-request-bytes 1GiB", "invalid size"), ("--log-format JSON", "--log-format json"),
        ("--auto-compaction-mode revision --auto-compaction-retention 8h", "invalid number '8h'"),
        ("--auto-compaction-retention 900ms", "invalid duration"),
        ("--heartbeat-interval 200 --election-timeout 500", "at least 5 times"),
    ])
    func valuesOutOfRangeAreRejected(flags: String, fragment: String) {
        expectError(fragment, "--dev \(flags)")
    }

    @Test(arguments: [
        ("127.0.0.1:80", "127.0.0.1", 80), (":80", "127.0.0.1", 80), ("[::1]:2379", "::1", 2379),
    ])
    func anAddressIsAHostAndAPort(text: String, host: String, port: Int) {
        #expect(Address(text) == Address(host: host, port: port))
    }

    @Test(arguments: ["", "host", "host:", "host:x", "host:70000", "host:-1", "a b:1"])
    func invalidAddressesAreRejected(text: String) { #expect(Address(text) == nil) }

    @Test func anErrorHasThreeLines() {
        #expect(
            CLIError(failure: "a", cause: "b", fix: "c").report == "error: a\ncause: b\nfix:   c"
        )
    }
}
