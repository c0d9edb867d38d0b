import MartletSchemas
import Testing

struct CompatibilityLevelTests {
    private func index(_ level: CompatibilityLevel, _ new: String, _ old: [String]) throws -> Int? {
        let previous = try old.map { try Schema("\"\($0)\"", format: .avro) }
        return level.check(try Schema("\"\(new)\"", format: .avro), against: previous)?.index
    }

    @Test(arguments: CompatibilityLevel.allCases)
    func eachLevelChecksItsDirectionsAndVersions(_ level: CompatibilityLevel) throws {
        let name = level.rawValue
        let isBackward = name.hasPrefix("BACKWARD") || name.hasPrefix("FULL")
        let isForward = name.hasPrefix("FORWARD") || name.hasPrefix("FULL")
        let isTransitive = name.hasSuffix("TRANSITIVE")
        #expect(try index(level, "int", []) == nil)
        #expect(try index(level, "int", ["long", "long"]) == (isBackward ? 1 : nil))
        #expect(try index(level, "long", ["int", "int"]) == (isForward ? 1 : nil))
        #expect(try index(level, "int", ["long", "int"]) == (isBackward && isTransitive ? 0 : nil))
        #expect(try index(level, "long", ["int", "long"]) == (isForward && isTransitive ? 0 : nil))
    }

    @Test func reasonsSayWhichSchemaIsNew() throws {
        let old = try Schema(avroRecord("{'name':'a','type':'int'}"), format: .avro)
        let new = try Schema(avroRecord("{'name':'b','type':'int'}"), format: .avro)
        let reasons = try #require(CompatibilityLevel.full.check(new, against: [old])).reasons
        #expect(
            reasons.map(\.message) == [
                "At path '/fields/0', the field 'a' of the old schema has no default value and is missing in the new schema",
                "At path '/fields/0', the field 'b' of the new schema has no default value and is missing in the old schema",
            ]
        )
        #expect("\(reasons[0])".hasPrefix("{errorType:'READER_FIELD_MISSING_DEFAULT_VALUE', "))
    }

    @Test func formatsDoNotMix() throws {
        let (avro, json) = (try Schema("\"int\"", format: .avro), try Schema("{}", format: .json))
        #expect(json.incompatibilities(reading: avro).map(\.type) == ["SCHEMA_TYPE_CHANGED"])
        #expect(
            failure {
                try Schema("{}", format: .json, references: [.init(name: "a", schema: avro)])
            }
                == "reference 'a' has the type AVRO, not JSON"
        )
    }
}
