import MartletSchemas
import Testing

struct JSONSchemaTests {
    private static let modern = "'$schema':'https://json-schema.org/draft/2020-12/schema'"
    private static let closed = "'additionalProperties':false"
    private static let string = "{'type':'string'}"

    @Test func onlyNormalizationSortsKeys() throws {
        let schema = try Schema(text("{ 'title':'T', 'enum':[{'b':1,'a':2}] }"), format: .json)
        #expect(schema.canonical == text("{'title':'T','enum':[{'b':1,'a':2}]}"))
        #expect(schema.normalized == text("{'enum':[{'a':2,'b':1}],'title':'T'}"))
        #expect(schema.names == ["T"])
    }

    @Test(arguments: [
        ("[]", "'#' must be an object or a boolean"), ("{'type':'text'}", "'#/type' must be"),
        ("{'properties':{'a':{'minLength':-1}}}", "'#/properties/a/minLength' must be"),
        ("{'properties':{'a':1}}", "'#/properties/a' must be"), ("{'required':'a'}", "array"),
        ("{'pattern':'('}", "regular expression"), ("{'multipleOf':0}", "positive"),
        ("{'$ref':'#'}", "refers to itself"), ("{'$ref':'#/nowhere'}", "cannot resolve"),
        ("{'$ref':'https://example.invalid/a.json'}", "nothing is fetched"),
        ("{'$ref':'http://json-schema.org/draft-07/schema#'}", "no error"),
        (#"{'pattern':'^[\\w-.]+$'}"#, "no error"),
    ])
    func schemasAreValidated(_ input: String, _ message: String) {
        #expect(failure { try Schema(text(input), format: .json) }.contains(message))
    }

    @Test(arguments: [
        "types.json#/definitions/a~1b", "./types.json#/$defs/a~1b", "types.json#name",
        "https://example.invalid/v1/types.json#name", "urn:example:name",
    ])
    func referencesResolveByNameIDAndAnchor(_ uri: String) throws {
        let types = try Schema(
            text(
                """
                {'definitions':{'a/b':{'$anchor':'name','type':'string'},
                'c':{'$id':'urn:example:name','type':'string'}}}
                """
            ),
            format: .json
        )
        let schema = try Schema(
            text("{'$id':'https://example.invalid/v1/root.json','items':{'$ref':'\(uri)'}}"),
            format: .json,
            references: [.init(name: "types.json", schema: types)]
        )
        let (strings, nulls) = (text("{'items':\(Self.string)}"), text("{'items':{'type':'null'}}"))
        #expect(try schema.incompatibilities(reading: Schema(strings, format: .json)) == [])
        #expect(try schema.incompatibilities(reading: Schema(nulls, format: .json)).count == 1)
    }

    /// Each pair is a wide and a narrow schema: widening is compatible, and narrowing is this error.
    @Test(arguments: [
        ("'type':'number'", "'type':'integer'", "TYPE_NARROWED"),
        ("", "'type':'string'", "TYPE_CHANGED"),
        ("'type':['string','null']", "'type':'string'", "TYPE_CHANGED"),
        ("'type':'string'", "'type':'string','enum':['a']", "TYPE_CHANGED"),
        ("'type':['string','null','array']", "'type':['null','string']", "SUM_TYPE_NARROWED"),
        ("'maxLength':5", "'maxLength':4", "MAX_LENGTH_DECREASED"),
        ("'minimum':1", "'minimum':1.5", "MINIMUM_INCREASED"),
        ("'type':'array'", "'type':'array','minItems':1", "MIN_ITEMS_ADDED"),
        ("'type':'array'", "'uniqueItems':true", "UNIQUE_ITEMS_ADDED"),
        ("'type':'string'", "'pattern':'a'", "PATTERN_ADDED"),
        ("'multipleOf':0.1", "'multipleOf':0.3", "MULTIPLE_OF_EXPANDED"),
        ("'enum':[1,2]", "'enum':[2]", "ENUM_ARRAY_NARROWED"),
        ("'not':{'type':'integer'}", "'not':{'type':'number'}", "NOT_TYPE_EXTENDED"),
        ("'anyOf':[true,false]", "'allOf':[true,false]", "COMBINED_TYPE_CHANGED"),
        (
            "'allOf':[{'minimum':1}]", "'allOf':[{'minimum':1},{'maximum':2}]",
            "PRODUCT_TYPE_EXTENDED"
        ),
        (
            "'oneOf':[{'type':'number'},{'type':'integer'}]",
            "'oneOf':[{'type':'integer'},{'type':'number','minimum':0}]",
            "COMBINED_TYPE_SUBSCHEMAS_CHANGED"
        ),
        ("'type':'object'", closed, "ADDITIONAL_PROPERTIES_REMOVED"),
        (
            "'type':'object'", "'properties':{'a':\(string)}",
            "OPTIONAL_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL"
        ),
        (
            "'properties':{'a':\(string)},\(closed)", closed,
            "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL"
        ),
        (
            "'properties':{'a':{}}", "'properties':{'a':{}},'required':['a']",
            "REQUIRED_ATTRIBUTE_ADDED"
        ),
        ("'type':'object'", "'dependencies':{'a':['b']}", "DEPENDENCY_ARRAY_ADDED"),
        ("'type':'array'", "'items':[\(string)]", "ITEM_ADDED_TO_OPEN_CONTENT_MODEL"),
        (
            "\(modern),'prefixItems':[true]", "\(modern),'prefixItems':[true],'items':false",
            "ADDITIONAL_ITEMS_REMOVED"
        ),
        (
            "\(modern),'type':'object'", "\(modern),'unevaluatedProperties':false",
            "UNEVALUATED_PROPERTIES_REMOVED"
        ),
        (
            "'patternProperties':{'^x':{'type':'number'}}",
            "'patternProperties':{'^x':{'type':'number'}},'properties':{'x1':{'type':'integer'}}",
            "PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL"
        ),
    ])
    func wideningIsCompatible(_ wide: String, _ narrow: String, _ expected: String) throws {
        let (wide, narrow) = (text("{\(wide)}"), text("{\(narrow)}"))
        #expect(try conflicts(.json, writer: narrow, reader: wide) == [])
        #expect(try conflicts(.json, writer: wide, reader: narrow).last == expected)
    }

    /// `b` looks compatible as long as `a` is assumed to be, and must be compared again afterwards.
    @Test func anAssumptionAboutACycleIsRevised() throws {
        func schema(_ type: String) -> String {
            text(
                """
                {'properties':{'first':{'anyOf':[{'$ref':'#/$defs/a'},true]},'second':{'$ref':'#/$defs/b'}},
                '$defs':{'a':{'properties':{'b':{'$ref':'#/$defs/b'},'x':{'type':'\(type)'}}},
                'b':{'properties':{'a':{'$ref':'#/$defs/a'}}}}}
                """
            )
        }
        let reasons = try Schema(schema("null"), format: .json)
            .incompatibilities(reading: Schema(schema("string"), format: .json))
        #expect(
            reasons.contains {
                $0.message.contains("#/properties/second/properties/a/properties/x")
            }
        )
    }
}
