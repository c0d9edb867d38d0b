import MartletClientCore
import MartletModel
import MartletNodeSettings
import MartletStreams
import Testing

@testable import Martlet
@testable import MartletCLISupport
@testable import MartletServiceCommands

struct RecordFormatTests {
    @Test(arguments: [
        ("start", RecordPosition.start), ("end", .end), ("12", .offset(12)),
        ("-10", .beforeEnd(10)),
        ("15m", .ago(900_000)), ("2d", .ago(172_800_000)),
        ("2026-12-18T16:00:00Z", .time(1_797_609_600_000)), ("1970-01-02", .time(86_400_000)),
        ("1h30m", .ago(5_400_000)), ("2026-12-18T17:30:00+01:30", .time(1_797_609_600_000)),
        ("2026-12-18 11:00:00.25-05:00", .time(1_797_609_600_250)),
        ("2026-12-18t16:00:00.007999z", .time(1_797_609_600_007)),
    ])
    func validPositions(_ word: String, position: RecordPosition) {
        #expect(RecordPosition(argument: word) == position)
    }

    @Test(arguments: [
        "", "m", "5 minutes", "tomorrow", "2026-13-40T99:00:00Z", "--1",
        "2026-12-18T16:00:00+24:00", "2026-02-29", "2026-12-18T24:00", "2026-12-18T16:00:60Z",
    ])
    func invalidPositions(_ word: String) {
        #expect(RecordPosition(argument: word) == nil)
    }

    @Test func timesAreWrittenAsTheyAreRead() {
        #expect(UTCTime.text(1_797_609_600_007) == "2026-12-18T16:00:00.007Z")
        #expect(UTCTime.text(0) == "1970-01-01T00:00:00.000Z")
        #expect(UTCTime.text(1_797_609_600_000_999) == "58933-12-24T16:00:00.999Z")
        #expect(UTCTime.text(-1) == "-")
        #expect(UTCTime.text(.max) == "-")
    }

    private static func record(key: ByteSlice?, value: ByteSlice?) throws -> Record {
        var builder = BatchBuilder()
        builder.add(key: key, value: value, timestamp: 7, headers: [("h", "1")])
        var reader = try #require(try RecordBatch(builder.batch).records)
        return try #require(try reader.next())
    }

    private static func written(_ format: RecordFormat, _ record: Record) -> String {
        var bytes: [UInt8] = []
        format.write(record, "orders", 3, into: &bytes)
        return String(decoding: bytes, as: UTF8.self)
    }

    @Test func aTemplateSaysWhatIsWritten() throws {
        let record = try Self.record(key: "k", value: "v")
        let format = try RecordFormat(template: #"%t/%p@%o %s %k=%v [%h] 100%%\n"#)
        #expect(Self.written(format, record) == "orders/3@0 7 k=v [h=1] 100%\n")
    }

    @Test(arguments: ["%x", "%", "\\q"])
    func aSignThatMeansNothingIsRefused(_ template: String) {
        #expect(throws: CLIError.self) { try RecordFormat(template: template) }
    }

    /// What `consume -o json` writes is what `produce --input json` reads.
    @Test(
        arguments: [
            ("k", "v"), (nil, "line\nfeed \"quoted\""), ("k", nil), (ByteSlice([0xff, 0]), "ü"),
        ] as [(ByteSlice?, ByteSlice?)]
    )
    func recordsComeBackFromJSON(_ key: ByteSlice?, _ value: ByteSlice?) throws {
        let line = Self.written(.json, try Self.record(key: key, value: value))
        let input = RecordInput(format: .json)
        let read = try #require(try input.record(from: Array(line.utf8)[...]))
        #expect(read.key == key)
        #expect(read.value == value)
        #expect(read.timestamp == 7)
        #expect(read.headers.map { "\($0.name)=\($0.value ?? "")" } == ["h=1"])
    }

    @Test func theTableEscapesKeysAndValues() throws {
        let record = try Self.record(key: "a\tb", value: ByteSlice([0x1b, 0xff, 0xc3, 0xbc]))
        #expect(
            Self.written(.table, record) == "3\t0\t1970-01-01T00:00:00.007Z\ta\\tb\t\\x1b\\xffü\n"
        )
    }
}
