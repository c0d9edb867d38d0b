import MartletSchemas
import Testing

struct AvroTests {
    @Test func theCanonicalFormHasApacheAvrosOrder() throws {
        let input = """
            {'z':1,'fields':[ /* a comment */
              {'aliases':['y','x'],'default':'A','type':
                {'symbols':['A'],'name':'a.b.E','type':'enum'},'name':'e','order':'ascending'},
              {'name':'f','type':['null','a.b.E',{'type':'string'}]},
              {'name':'d','type':{'scale':2,'b':0,'precision':4,'type':'bytes','logicalType':'decimal'}}
            ],'a':{'k':1,'j':2},'doc':'D','name':'a.b.R','type':'record'}
            """
        let schema = try Schema(text(input), format: .avro)
        let canonical = """
            {'type':'record','name':'R','namespace':'a.b','doc':'D','fields':[\
            {'name':'e','type':{'type':'enum','name':'E','symbols':['A']},'default':'A','aliases':['y','x']},\
            {'name':'f','type':['null','E','string']},\
            {'name':'d','type':{'type':'bytes','scale':2,'b':0,'precision':4,'logicalType':'decimal'}}],\
            'z':1,'a':{'k':1,'j':2}}
            """
        #expect(schema.canonical == text(canonical))
        #expect(schema.normalized.contains(text("'aliases':['x','y']")))
        #expect(
            schema.normalized.hasSuffix(
                text(
                    "'logicalType':'decimal','precision':4,'scale':2,'b':0}}],'a':{'j':2,'k':1},'z':1}"
                )
            )
        )
        #expect(schema.names == ["a.b.R"])
    }

    @Test func referencedTypesStayNames() throws {
        let id = try Schema(text("{'type':'fixed','name':'n.ID','size':1}"), format: .avro)
        let user = try Schema(
            avroRecord("{'name':'id','type':'ID'}", name: "n.User"),
            format: .avro,
            references: [.init(name: "n.ID", schema: id)]
        )
        let union = try Schema(
            text("['n.User','n.ID']"),
            format: .avro,
            references: [.init(name: "n.User", schema: user), .init(name: "other", schema: id)]
        )
        #expect(union.canonical == text("['n.User','n.ID']"))
        #expect(union.names == ["n.User", "n.ID"])
        #expect(try union.decode(bytes("00 ff")).text == text("{'id':'/w=='}"))
    }

    @Test(arguments: [
        ("'Missing'", "unknown type 'Missing'"), ("['int','int']", "contains 'int' twice"),
        ("[['int']]", "another union"), ("{'type':{'type':'int'}}", "is not a type"),
        ("{'type':'array'}", "\"items\" is missing"),
        ("{'type':'fixed','name':'F','size':-1}", "non-negative"),
        ("{'type':'enum','name':'E','symbols':['A','A']}", "twice"),
        ("{'type':'enum','name':'E','symbols':['A'],'default':'B'}", "not a symbol"),
        ("{'type':'record','name':'1a','fields':[]}", "invalid name '1a'"),
        ("{'type':'record','name':'int','fields':[]}", "primitive"),
        (avroRecord("{'name':'a','type':'int'},{'name':'a','type':'int'}"), "two fields"),
        (avroRecord("{'name':'a','type':\(avroRecord(""))}"), "defined twice"),
    ])
    func invalidSchemasAreRejected(_ input: String, _ message: String) {
        #expect(failure { try Schema(text(input), format: .avro) }.contains(message))
    }

    @Test(arguments: [
        (avroRecord("{'name':'a','type':'string','default':null}"), "not a valid string"),
        (avroRecord("{'name':'a','type':'int','default':2147483648}"), "not a valid int"),
        (avroRecord("", name: "my-db.R"), "invalid name 'my-db'"),
        (avroRecord("{'name':'a','type':['string','null'],'default':null}"), "no error"),
    ])
    func onlyNewSchemasNeedValidDefaultsAndNamespaces(_ input: String, _ message: String) throws {
        let schema = try Schema(input, format: .avro)
        #expect(failure { try schema.validateAsNew() }.contains(message))
    }

    @Test(arguments: [
        ("'int'", "'double'", []), ("'long'", "'int'", ["TYPE_MISMATCH"]),
        ("'string'", "['null','bytes']", []), ("['null','int']", "'int'", ["TYPE_MISMATCH"]),
        ("['null','int']", "['int','string']", ["MISSING_UNION_BRANCH"]),
        (avroRecord("", name: "a.R"), avroRecord("", name: "b.R"), []),
        (avroRecord(""), avroRecord("", name: "S"), ["NAME_MISMATCH"]),
        (
            avroRecord("{'name':'a','type':'int'}"),
            avroRecord("{'name':'b','type':'long','aliases':['a']}"), []
        ),
        (
            avroRecord("{'name':'a','type':'int'},{'name':'b','type':'int'}"),
            avroRecord("{'name':'b','type':'int','aliases':['a']}"), ["AMBIGUOUS_FIELD_ALIAS"]
        ),
        (
            avroRecord("{'name':'next','type':['null','R']}"),
            avroRecord("{'name':'next','type':['null','R']},{'name':'b','type':'int'}"),
            ["MISSING_UNION_BRANCH", "READER_FIELD_MISSING_DEFAULT_VALUE"]
        ),
    ])
    func resolutionRules(_ writer: String, _ reader: String, _ expected: [String]) throws {
        #expect(try conflicts(.avro, writer: text(writer), reader: text(reader)) == expected)
    }

    @Test(arguments: [
        ("bytes", "'decimal','precision':4,'scale':2", "'decimal','precision':9,'scale':2", true),
        ("bytes", "'decimal','precision':4,'scale':2", "'decimal','precision':4,'scale':3", false),
        ("long", "'timestamp-millis'", "'timestamp-micros'", false),
        ("long", "'timestamp-millis'", "'local-timestamp-millis'", false),
        ("long", "'unknown'", "'timestamp-millis'", true),
    ])
    func valuesKeepTheirMeaning(_ type: String, _ old: String, _ new: String, _ isKept: Bool) throws
    {
        let schemas = [old, new].map { text("{'type':'\(type)','logicalType':\($0)}") }
        let found = try conflicts(.avro, writer: schemas[0], reader: schemas[1])
        #expect(found == (isKept ? [] : ["LOGICAL_TYPE_MISMATCH"]))
    }

    @Test(arguments: [
        ("'long'", "ffffffffffffffffff01", "-9223372036854775808"),
        ("'float'", "cdcccc3d", "0.1"), ("'double'", "000000000000f0ff", "'-Infinity'"),
        ("{'type':'array','items':'int'}", "03 04 02 04 02 06 00", "[1,2,3]"),
        ("{'type':'int','logicalType':'date'}", "01", "'1969-12-31'"),
        ("{'type':'int','logicalType':'date'}", "feffffff0f", "2147483647"),
        (
            "{'type':'long','logicalType':'timestamp-nanos'}", "01",
            "'1969-12-31T23:59:59.999999999Z'"
        ),
        ("{'type':'long','logicalType':'unknown'}", "02", "1"),
        ("{'type':'bytes','logicalType':'decimal','precision':4,'scale':3}", "04 ff00", "-0.256"),
        ("{'type':'bytes','logicalType':'big-decimal'}", "06 02 07 03", "7e2"),
        (
            "{'type':'fixed','name':'D','size':12,'logicalType':'duration'}",
            "01000000 02000000 03000000", "{'months':1,'days':2,'milliseconds':3}"
        ),
        (
            "{'type':'fixed','name':'U','size':16,'logicalType':'uuid'}",
            "000102030405060708090a0b0c0d0e0f", "'00010203-0405-0607-0809-0a0b0c0d0e0f'"
        ),
    ])
    func valuesAreDecoded(_ schema: String, _ hex: String, _ expected: String) throws {
        #expect(try Schema(text(schema), format: .avro).decode(bytes(hex)).text == text(expected))
    }

    @Test(arguments: [
        ("'string'", "04 61", "truncated"), ("'string'", "01", "truncated"),
        ("'int'", "02 00", "1 bytes follow"), ("'int'", "8080808010", "out of range"),
        ("['null','int']", "04", "index 2"),
    ])
    func invalidRecordsAreRejected(_ schema: String, _ hex: String, _ message: String) throws {
        let schema = try Schema(text(schema), format: .avro)
        #expect(failure { try schema.decode(bytes(hex)) }.contains(message))
    }
}
