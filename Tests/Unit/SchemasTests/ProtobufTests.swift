import Testing

@testable import MartletSchemas

struct ProtobufTests {
    private static let order = proto3(
        """
        package shop; // a comment
        import 'google/protobuf/timestamp.proto'; import 'confluent/meta.proto';
        enum State { NEW = 0; }
        message Order {
          message Line { sint32 count = 1; }
          map<string, Line> lines = 3;
          oneof payer { string card = 4 [(confluent.field_meta).tags = 'PII']; }
          optional google.protobuf.Timestamp at = 2; reserved 9, 7 to 8;
        }
        """
    )

    @Test func theCanonicalFormHasConfluentsLayout() throws {
        let schema = try Schema(Self.order, format: .protobuf)
        let expected = """
            syntax = 'proto3';
            package shop;

            import 'google/protobuf/timestamp.proto';
            import 'confluent/meta.proto';

            message Order {
              reserved 9, 7 to 8;

              map<string, Line> lines = 3;
              optional google.protobuf.Timestamp at = 2;

              oneof payer {
                string card = 4 [(confluent.field_meta).tags = 'PII'];
              }

              message Line {
                sint32 count = 1;
              }
            }
            enum State {
              NEW = 0;
            }

            """
        #expect(schema.canonical == text(expected))
        #expect(schema.names == ["shop.Order", "shop.Order.Line"])
        #expect(
            schema.normalized.contains(
                "  optional .google.protobuf.Timestamp at = 2;\n  map<string, .shop.Order.Line> lines = 3;"
            )
        )
    }

    @Test(arguments: [
        order,
        text(
            """
            import 'google/protobuf/descriptor.proto';
            message P {
              required bytes b = 1 [default = '\\001\\xff']; optional float f = 2 [default = -inf];
              repeated group G = 4 { optional string s = 1 [default = 'a\\tb', json_name = 'S']; }
              extensions 100 to max;
            }
            extend P { optional sint64 e = 100; }
            extend google.protobuf.MessageOptions { optional P p = 5000; }
            message Q { option (p) = { b: 'x' [e]: -4 G { s: '}' } G {} }; }
            service S { rpc F(stream P) returns (Q) { option deprecated = true; } }
            """
        ),
    ])
    func textAndDescriptorConvertBothWays(_ input: String) throws {
        let schema = try Schema(input, format: .protobuf)
        let fromDescriptor = try Schema(try #require(schema.serialized), format: .protobuf)
        #expect(fromDescriptor.isEquivalent(to: schema))
        #expect(fromDescriptor.incompatibilities(reading: schema) == [])
        for original in [schema, fromDescriptor] {
            let stored = try Schema(original.canonical, format: .protobuf)
            #expect(stored.canonical == original.canonical)
            #expect(stored.isEquivalent(to: original))
        }
        #expect(try Schema(schema.normalized, format: .protobuf).normalized == schema.normalized)
    }

    @Test func declaredMapEntriesCountInMessageIndexes() throws {
        let inner = "message Inner { int32 x = 1; }"
        let entry = "message MEntry { option map_entry = true; int32 key = 1; int32 value = 2; }"
        let written = try Schema(
            proto3("message A { map<int32, int32> m = 1; \(inner) }"),
            format: .protobuf
        )
        let compiled = try Schema(
            proto3("message A { repeated MEntry m = 1; \(entry) \(inner) }"),
            format: .protobuf
        )
        #expect(try written.decode(bytes("04 00 00 0805")).text == text("{'x':5}"))
        #expect(try compiled.decode(bytes("04 00 02 0805")).text == text("{'x':5}"))
        #expect(written.normalized == compiled.normalized)
        #expect(!written.isEquivalent(to: compiled))
    }

    @Test func everyBuiltInFileCanBeImported() throws {
        let google = [
            "any", "api", "duration", "empty", "field_mask", "struct", "type", "wrappers",
        ]
        let paths =
            BuiltInProtobufFiles.declarations.keys + google.map { "google/protobuf/\($0).proto" }
        let schema = try Schema(
            proto3(
                paths.map { "import '\($0)';" }.joined() + "message A { google.type.Money m = 1; }"
            ),
            format: .protobuf
        )
        #expect(
            try schema.decode(bytes("00 0a02 1007")).text
                == text("{'m':{'currency_code':'','units':7,'nanos':0}}")
        )
    }

    @Test(arguments: [
        ("", "the schema is empty"), ("syntax = 'proto2';", "the schema is empty"),
        ("message {", "line 1, column 9"), ("AAAA", "line 1"),
        (proto3("message A { B b = 1; }"), "\"B\" is not defined"),
        (proto3("message A { int32 a = 1; int32 b = 1; }"), "already been used"),
        (proto3("import 'b.proto';"), "import 'b.proto' was not found"),
        (proto3("option (unknown) = 1;"), "unknown"),
    ])
    func invalidSchemasAreRejected(_ input: String, _ message: String) {
        #expect(failure { try Schema(input, format: .protobuf) }.contains(message))
    }

    @Test(arguments: [
        ("int32 a = 1; string b = 2;", "uint64 c = 1; bytes b = 2; float d = 3;", nil),
        ("int32 a = 1;", "enum E { Z = 0; } E a = 1;", nil),
        ("int32 a = 1;", "sint32 a = 1;", "FIELD_SCALAR_KIND_CHANGED"),
        ("map<string, int32> a = 1;", "map<string, string> a = 1;", "FIELD_SCALAR_KIND_CHANGED"),
        ("string a = 1;", "M a = 1;", "FIELD_KIND_CHANGED"),
        ("message N {} N a = 1;", "message N {} M a = 1;", "FIELD_NAMED_TYPE_CHANGED"),
        ("optional int32 a = 1;", "repeated int32 a = 1;", "FIELD_NUMERIC_LABEL_CHANGED"),
        ("optional string a = 1;", "repeated string a = 1;", nil),
        ("message N {}", "", "MESSAGE_REMOVED"), ("map<int32, M> a = 1;", "", nil),
        ("oneof o { bool a = 1; bool b = 2; }", "oneof o { bool a = 1; }", "ONEOF_FIELD_REMOVED"),
        ("oneof o { bool a = 1; bool b = 2; }", "", nil),
        ("bool a = 1;", "oneof o { bool a = 1; bool b = 2; }", nil),
        (
            "bool a = 1; bool b = 2;", "oneof o { bool a = 1; bool b = 2; }",
            "MULTIPLE_FIELDS_MOVED_TO_ONEOF"
        ),
        (
            "bool a = 1; oneof o { bool b = 2; }", "oneof o { bool a = 1; bool b = 2; }",
            "FIELD_MOVED_TO_EXISTING_ONEOF"
        ),
    ])
    func fieldChanges(_ old: String, _ new: String, _ expected: String?) throws {
        let found = try conflicts(
            .protobuf,
            writer: proto3("message M { \(old) }"),
            reader: proto3("message M { \(new) }")
        )
        #expect(found == (expected.map { [$0] } ?? []))
    }

    @Test func packagesAndRequiredFieldsAreFixed() throws {
        let found = try conflicts(
            .protobuf,
            writer: "package a; message M { required bool a = 1; }",
            reader: "package b; message M { required bool b = 2; }"
        )
        #expect(found == ["PACKAGE_CHANGED", "REQUIRED_FIELD_REMOVED", "REQUIRED_FIELD_ADDED"])
    }

    @Test func importedMessagesAreCompared() throws {
        func schema(_ type: String) throws -> Schema {
            let part = try Schema(
                proto3("message P { \(type) x = 1; }"),
                format: .protobuf
            )
            return try Schema(
                proto3("import 'p.proto'; message M { P p = 1; }"),
                format: .protobuf,
                references: [.init(name: "p.proto", schema: part)]
            )
        }
        #expect(try schema("int64").incompatibilities(reading: schema("int32")) == [])
        #expect(
            try schema("string").incompatibilities(reading: schema("int32")).map(\.type) == [
                "FIELD_SCALAR_KIND_CHANGED", "FIELD_NAMED_TYPE_CHANGED",
            ]
        )
    }

    @Test(arguments: [
        ("optional int32 a = 1; optional int32 b = 2;", "0801 0802 1d00000000 2001", "{'a':2}"),
        ("repeated sint32 a = 1;", "0801 0a020203", "{'a':[-1,1,-2]}"),
        ("oneof o { int32 a = 1; int32 b = 2; }", "0801 1000", "{'b':0}"),
        (
            "optional M m = 1; optional int32 a = 2; optional int32 b = 3;", "0a021001 0a021802",
            "{'m':{'a':1,'b':2}}"
        ),
        ("map<bool, string> m = 1;", "0a03120161 0a00 0a020801", "{'m':{'false':'','true':''}}"),
        ("optional group G = 1 { optional int32 a = 2; }", "0b 1007 0c", "{'g':{'a':7}}"),
        ("extensions 9; extend M { optional bool e = 9; }", "4801", "{'[M.e]':true}"),
        ("optional confluent.type.Decimal d = 1;", "0a05 0a0185 1802", "{'d':-1.23}"),
    ])
    func valuesAreDecoded(_ body: String, _ hex: String, _ expected: String) throws {
        let schema = try Schema(
            text("import 'confluent/type/decimal.proto'; message M { \(body) }"),
            format: .protobuf
        )
        #expect(try schema.decode(bytes("00" + hex)).text == text(expected))
    }

    @Test(arguments: [
        ("", "truncated"), ("01", "negative"), ("02 02", "no message at index 1"),
        ("00 0a05", "truncated"), ("00 0f", "wire type 7"), ("00 0b 14", "wire type 4"),
    ])
    func invalidRecordsAreRejected(_ hex: String, _ message: String) throws {
        let schema = try Schema("message M {}", format: .protobuf)
        #expect(failure { try schema.decode(bytes(hex)) }.contains(message))
    }
}
