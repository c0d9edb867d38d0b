import Foundation
import MartletSchemas
import Testing

struct LimitTests {
    /// Runs `body` on a thread with the 512 KiB stack of Swift's concurrency threads on macOS.
    private func onSmallStack(_ body: @escaping @Sendable () throws -> Void) async -> String {
        await withCheckedContinuation { continuation in
            let thread = Thread { continuation.resume(returning: failure(body)) }
            thread.stackSize = 512 << 10
            thread.start()
        }
    }

    private static func nested(
        _ open: String,
        _ core: String,
        _ close: String,
        _ count: Int
    ) -> String {
        text(String(repeating: open, count: count) + core + String(repeating: close, count: count))
    }

    @Test(arguments: [
        (SchemaFormat.avro, "{'type':'array','items':", "'int'", "}", SchemaLimits.nesting),
        (.json, "{'not':", "{}", "}", SchemaLimits.nesting),
        (.protobuf, "message A {", "", "}", 31),
    ])
    func schemaNestingIsLimited(
        _ format: SchemaFormat,
        _ open: String,
        _ core: String,
        _ close: String,
        _ limit: Int
    ) async {
        let atLimit = await onSmallStack {
            let schema = try Schema(Self.nested(open, core, close, limit), format: format)
            #expect(schema.incompatibilities(reading: schema) == [])
        }
        #expect(atLimit == "no error")
        let beyond = await onSmallStack {
            _ = try Schema(Self.nested(open, core, close, 20_000), format: format)
        }
        #expect(beyond.contains("levels deep"))
    }

    /// The tags wrap a message as a field, a map value, and an element of a repeated field.
    @Test(arguments: [[0x0a], [0x12, 0x12], [0x1a]] as [[UInt8]])
    func protobufRecordNestingIsLimited(_ tags: [UInt8]) async throws {
        let schema = try Schema(
            proto3("message M { M m = 1; map<int32, M> k = 2; repeated M r = 3; }"),
            format: .protobuf
        )
        let record = { @Sendable (depth: Int) -> [UInt8] in
            var bytes: [UInt8] = []
            for tag in Array(repeating: tags, count: depth).joined() {
                bytes = [tag, UInt8(bytes.count & 0x7f | 0x80), UInt8(bytes.count >> 7)] + bytes
            }
            return [0] + bytes
        }
        let limit = tags == [0x0a] ? SchemaLimits.nesting : SchemaLimits.nesting / 2
        #expect(await onSmallStack { _ = try schema.decode(record(limit)).text } == "no error")
        #expect(
            await onSmallStack { _ = try schema.decode(record(limit + 1)) }.contains("levels deep")
        )
    }

    @Test func tinyAvroRecordsCannotExhaustTheStackOrTheMemory() async throws {
        let endless = try Schema(avroRecord("{'name':'r','type':'R'}"), format: .avro)
        #expect(await onSmallStack { _ = try endless.decode([]) }.contains("levels deep"))
        let item = avroRecord("{'name':'\(String(repeating: "a", count: 500))','type':'null'}")
        let list = try Schema(text("{'type':'array','items':\(item)}"), format: .avro)
        #expect(failure { try list.decode(bytes("feffffffffffff7f")) }.contains("larger than"))
    }

    @Test func longChainsOfReferencesAreComparedWithoutRecursion() async {
        let chain = { @Sendable (type: String) in
            let links = (0..<2_000).map { "'d\($0)':{'items':{'$ref':'#/$defs/d\($0 + 1)'}}," }
            return text(
                "{'$ref':'#/$defs/d0','$defs':{\(links.joined())'d2000':{'type':'\(type)'}}}"
            )
        }
        let result = await onSmallStack {
            let found = try conflicts(.json, writer: chain("null"), reader: chain("string"))
            #expect(found == ["TYPE_CHANGED"])
        }
        #expect(result == "no error")
    }

    @Test func comparisonsAreLimited() throws {
        func union(_ offset: Int) -> String {
            let padding = String(repeating: "x", count: 1_000)
            let branches = (0..<300).map { "{'const':'\($0 + offset)\(padding)'}" }
            return text("{'oneOf':[\(branches.joined(separator: ","))]}")
        }
        #expect(try conflicts(.json, writer: union(0), reader: union(0)) == [])
        #expect(
            try conflicts(.json, writer: union(0), reader: union(300)) == [
                "COMPARISON_LIMIT_EXCEEDED"
            ]
        )
        let backtracking = try conflicts(
            .json,
            writer: text("{'patternProperties':{'^(a+)+$':{}}}"),
            reader: text("{'properties':{'\(String(repeating: "a", count: 50))!':{}}}")
        )
        #expect(backtracking == ["PATTERN_NOT_EVALUATED"])
        let fields = (0..<200).map { "{'name':'f\($0)','type':'int'}" }.joined(separator: ",")
        let reasons = try conflicts(.avro, writer: avroRecord(""), reader: avroRecord(fields))
        #expect(reasons.count == SchemaLimits.reasons)
    }

    @Test func sizesAreLimited() throws {
        let long = String(repeating: "a", count: SchemaLimits.nameBytes + 1)
        let large = String(repeating: " ", count: SchemaLimits.textBytes) + "{}"
        let ranges = (1...1_001).map(String.init).joined(separator: ",")
        #expect(failure { try Schema(large, format: .json) }.contains("larger than"))
        #expect(
            failure { try Schema(avroRecord("", name: long), format: .avro) }.contains("longer")
        )
        #expect(failure { try Schema("message \(long) {}", format: .protobuf) }.contains("longer"))
        #expect(
            failure { try Schema("message A { reserved \(ranges); }", format: .protobuf) }
                .contains("too many")
        )
        let leaf = try Schema("{}", format: .json)
        let references = (0...SchemaLimits.references).map {
            Schema.Reference(name: "\($0)", schema: leaf)
        }
        #expect(
            failure { try Schema("{}", format: .json, references: references) }.contains("at most")
        )
    }
}
