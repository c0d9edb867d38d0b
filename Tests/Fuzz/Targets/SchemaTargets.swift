import MartletModel
import MartletSchemas

/// The schemas that users register, and the records that are decoded with them.
///
/// Memory is not measured against the input's size: `SchemaLimits` bounds it, and a few bytes of Avro
/// can stand for any number of values.
extension FuzzTarget {
    static let schemaTargets = [
        schemaTarget("avro-schema", .avro, sample: avroSample),
        schemaTarget("json-schema", .json, sample: jsonSample),
        schemaTarget("protobuf-schema", .protobuf, sample: protobufSample),
        FuzzTarget("protobuf-descriptor", samples: descriptorSamples) { input, run in
            checkSchema(Base64.encode(input).text, .protobuf, against: protobufSample, run)
        },
        recordTarget(
            "avro-record",
            .avro,
            schema: avroSample,
            sample: [2, 0, 2, 0x61, 2, 7, 2, 2, 0x6b, 0, 0, 2, 0, 0, 0, 0, 0, 0]
        ),
        recordTarget(
            "protobuf-record",
            .protobuf,
            schema: protobufSample,
            sample: [0, 0x0a, 5, 0x0a, 1, 0x61, 0x12, 0, 0x12, 2, 1, 2, 0x1a, 2, 8, 1, 0x2b, 0x2c]
        ),
        recordTarget(
            "json-record",
            .json,
            schema: "{}",
            sample: Array(#"{"a":[1.5e3,null,true,"\u00e9\ud83d\ude00\n"],"b":{}}"#.utf8)
        ),
    ]

    private static let avroSample = """
        {"type":"record","name":"a.R","aliases":["S"],"fields":[\
        {"name":"t","type":{"type":"long","logicalType":"timestamp-millis"},"default":0},\
        {"name":"e","type":{"type":"enum","name":"E","symbols":["A"]}},\
        {"name":"s","type":"string"},\
        {"name":"d","type":{"type":"bytes","logicalType":"decimal","precision":3}},\
        {"name":"m","type":{"type":"map","values":"E"}},{"name":"r","type":["null","R"]}]}
        """

    private static let jsonSample = """
        {"$id":"a.json","type":["object","null"],"required":["a"],"patternProperties":{"^b+":true},\
        "properties":{"a":{"$ref":"#/$defs/a"},"bb":{"not":{"const":1}}},\
        "$defs":{"a":{"oneOf":[{"items":[{"$ref":"#"}]},{"multipleOf":0.5},{"enum":["x"]}]}}}
        """

    private static let protobufSample = """
        package a; import "google/protobuf/timestamp.proto"; import "google/protobuf/any.proto";
        message M { map<string, M> m = 1; repeated E e = 2 [packed = true]; reserved 7 to 9;
        oneof o { google.protobuf.Timestamp t = 3; google.protobuf.Any a = 4; }
        optional group G = 5 { optional bytes b = 1 [default = "x"]; } enum E { Z = 0; } }
        """

    private static func descriptorSamples() -> [ByteSlice] {
        // The message M with the field `optional M m = 1`, and the enum E with the constant Z.
        let field: [UInt8] = [0x0a, 1, 0x6d, 0x18, 1, 0x20, 1, 0x28, 11, 0x32, 2, 0x2e, 0x4d]
        let enumeration: [UInt8] = [0x2a, 10, 0x0a, 1, 0x45, 0x12, 5, 0x0a, 1, 0x5a, 0x10, 0]
        return [ByteSlice([0x22, 18, 0x0a, 1, 0x4d, 0x12, 13] + field + enumeration)]
    }

    private static func schemaTarget(
        _ name: String,
        _ format: SchemaFormat,
        sample: String
    )
        -> FuzzTarget
    {
        FuzzTarget(name, samples: { [ByteSlice(sample)] }) { input, run in
            checkSchema(input.text, format, against: sample, run)
        }
    }

    private static func checkSchema(
        _ text: String,
        _ format: SchemaFormat,
        against sample: String,
        _ run: FuzzRun
    ) {
        guard let schema = try? Schema(text, format: format) else { return }
        try? schema.validateAsNew()
        let stored = try? Schema(schema.canonical, format: format)
        run.expect(stored?.canonical == schema.canonical, "the canonical form is not stable")
        let normalized = try? Schema(schema.normalized, format: format)
        run.expect(normalized?.normalized == schema.normalized, "the normalized form is not stable")
        guard let other = try? Schema(sample, format: format) else {
            return run.expect(false, "the sample is invalid")
        }
        _ = CompatibilityLevel.full.check(schema, against: [other])
    }

    private static func recordTarget(
        _ name: String,
        _ format: SchemaFormat,
        schema text: String,
        sample: [UInt8]
    ) -> FuzzTarget {
        let schema = try? Schema(text, format: format)
        return FuzzTarget(name, samples: { [ByteSlice(sample)] }) { input, run in
            guard let value = try? schema?.decode(input.array) else {
                return run.expect(input.array != sample, "the sample is invalid")
            }
            // Empty lists and default values can add a level, so the nesting limit may be exceeded.
            do {
                _ = try JSONValue(schemaText: value.utf8)
            } catch {
                run.expect("\(error)".contains("levels deep"), "the output is not JSON: \(error)")
            }
        }
    }
}
