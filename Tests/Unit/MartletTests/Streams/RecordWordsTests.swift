import Configuration
import Bytes
import Client
import Model
import Streams
import Testing

@testable import Martlet

struct RecordWordsTests {
    @Test(arguments: [
        ("start", RecordPlace.start), ("end", .end), ("12", .offset(12)), ("-10", .beforeEnd(10)),
        ("15m", .ago(900_000)), ("2d", .ago(172_800_000)),
        ("2026-12-18T16:00:00Z", .time(1_797_609_600_000)), ("1970-01-02", .time(86_400_000)),
    ])
    func placesAreReadAsPeopleSayThem(_ word: String, place: RecordPlace) {
        #expect(RecordPlace(argument: word) == place)
    }

    @Test(arguments: ["", "m", "5 minutes", "tomorrow", "2026-13-40T99:00:00Z", "--1"])
    func otherWordsAreNoPlaces(_ word: String) {
        #expect(RecordPlace(argument: word) == nil)
    }

    @Test func timesAreWrittenAsTheyAreRead() {
        #expect(UTCTime.text(1_797_609_600_007) == "2026-12-18T16:00:00.007Z")
        #expect(UTCTime.text(-1) == "-")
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
        let read = try input.record(from: Array(line.utf8)[...])
        #expect(read.key == key)
        #expect(read.value == value)
        #expect(read.timestamp == 7)
        #expect(read.headers.map { "\($0.name)=\($0.value ?? "")" } == ["h=1"])
    }

    @Test func aLineIsAValueOrAKeyAndAValue() throws {
        var input = RecordInput()
        let line = Array("a::b::c".utf8)[...]
        #expect(try input.record(from: line).value == "a::b::c")
        input.keySeparator = Array("::".utf8)
        let parted = try input.record(from: line)
        #expect(parted.key == "a")
        #expect(parted.value == "b::c")
    }

    @Test(arguments: ["", "{", "[1]", #"{"value":1}"#, #"{"value":"a"} x"#, #"{"key_base64":"?"}"#])
    func whatIsNoRecordIsRefused(_ line: String) {
        #expect(throws: CLIError.self) {
            try RecordInput(format: .json).record(from: Array(line.utf8)[...])
        }
    }
}
