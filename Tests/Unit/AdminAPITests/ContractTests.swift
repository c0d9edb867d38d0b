import MartletModel
import MartletOperations
import Testing

@testable import MartletAdminAPI

@Suite struct ContractTests {
    private let document: JSONValue

    init() throws { document = try OpenAPIDocument([:]).value() }

    @Test func theErrorCodesAreThoseOfTheDocument() {
        let schema = document["components"]?["responses"]?["Error"]?["content"]?[
            "application/json"
        ]?["schema"]
        let codes = schema?["properties"]?["code"]?["enum"]?.elements?.compactMap(\.string)
        #expect(codes?.sorted() == APIError.Code.allCases.map(\.rawValue).sorted())
    }

    private struct Order: Decodable {
        enum State: String, Decodable, CaseIterable { case open, paid }
        struct Line: Decodable { let unitPrice: Double }

        let state: State
        let lines: [Line]?
        let notes: [String: String?]?
    }

    @Test func aSchemaFollowsFromAType() throws {
        let schemas = BodySchemas(naming: ["Line": ["x-swift-type": "ContractTests.Order.Line"]])
        let expected: JSONValue = [
            "type": "object", "additionalProperties": false, "required": ["state"],
            "properties": [
                "state": ["type": "string", "enum": ["open", "paid"]],
                "lines": ["type": "array", "items": ["$ref": "#/components/schemas/Line"]],
                "notes": [
                    "type": "object",
                    "additionalProperties": ["anyOf": [["type": "string"], ["type": "null"]]],
                ],
            ],
        ]
        let schema = try schemas.schema(of: Order.self, isRequest: true)
        for key in ["type", "additionalProperties", "required"] {
            #expect(schema[key] == expected[key])
        }
        #expect(schema["properties"]?.fields == expected["properties"]?.fields)
        #expect(schema["properties"]?.members?.map(\.key) == ["state", "lines", "notes"])
        #expect(schemas.named["Line"]?["properties"] == ["unit_price": ["type": "number"]])
        #expect(try schemas.schema(of: Order.self, isRequest: false)["additionalProperties"] == nil)
    }

    @Test func anEnumWhoseCasesAreUnknownHasNoSchema() {
        enum Word: String, Decodable { case one }
        #expect(throws: DecodingError.self) {
            try BodySchemas(naming: [:]).schema(of: Word.self, isRequest: true)
        }
    }
}
