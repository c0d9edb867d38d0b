import MartletAPIKit
import MartletJSON
import Testing

@testable import MartletAdminAPI

@Suite struct ContractTests {
    private let document: JSONValue

    init() throws { document = try OpenAPIDocument.value() }

    @Test func theErrorCodesAreThoseOfTheDocument() {
        let schema = document["components"]?["responses"]?["Error"]?["content"]?[
            "application/json"
        ]?["schema"]
        let codes = schema?["properties"]?["code"]?["enum"]?.elements?.compactMap(\.string)
        #expect(codes?.sorted() == APIError.Code.allCases.map(\.rawValue).sorted())
    }
}
