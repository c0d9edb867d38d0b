import Foundation
import MartletModel
import MartletResources
import Testing

/// The CRDs have the fields of the descriptors, between `# generated` and `# end`.
///
/// `make docs` rewrites them.
@Suite struct CRDTests {
    private let folder = URL(filePath: #filePath).deletingLastPathComponent()
        .appending(path: "../../../Deploy/helm/martlet-operator/crds").standardized

    private func quotas(ofUser: Bool) -> [JSONValue.Member] {
        QuotaLimits.names(ofUser: ofUser).map { .init($0, ["x-kubernetes-int-or-string": true]) }
    }

    /// A User's ACL names no user, and has a set of operations.
    private var acl: [JSONValue.Member] {
        ACLRule.specProperties.filter { $0.key != "user" }.map { member in
            var schema = member.value.fields
            switch member.key {
            case "resourceType":
                schema["enum"] = .strings(ACLRule.ResourceType.checked.map(\.rawValue))
                schema["description"] = nil
            case "resourceName": schema["minLength"] = 1
            case "operation":
                schema["enum"] = .strings(ACLRule.Operation.checked.map(\.rawValue))
                let set: JSONValue = [
                    "type": "array", "minItems": 1, "x-kubernetes-list-type": "set",
                    "items": .fields(schema),
                ]
                return JSONValue.Member("operations", set)
            default: break
            }
            return JSONValue.Member(member.key, .fields(schema))
        }
    }

    @Test func theGeneratedFieldsAreCurrent() throws {
        let sections: [(file: String, fields: [JSONValue.Member])] = [
            ("keyspaces", KeyspaceResource.specProperties),
            ("topics", TopicResource.specProperties),
            ("tenants", TenantResource.specProperties),
            ("tenants", quotas(ofUser: false)), ("users", acl), ("users", quotas(ofUser: true)),
        ]
        var ends: [String: Int] = [:]
        for section in sections {
            let file = folder.appending(path: section.file + ".yaml")
            var lines = try String(contentsOf: file, encoding: .utf8).components(separatedBy: "\n")
            let start = try #require(
                lines.dropFirst(ends[section.file] ?? 0).firstIndex { $0.hasSuffix("# generated") }
            )
            ends[section.file] = start + 1
            let end = try #require(lines[start...].firstIndex { $0.hasSuffix("# end") })
            let indent = lines[start].prefix { $0 == " " }
            let expected = section.fields.map {
                "\(indent)\($0.key): \(JSONWriter().text($0.value))"
            }
            guard ProcessInfo.processInfo.environment["DOCS_REWRITE"] == "1" else {
                #expect(Array(lines[start + 1..<end]) == expected, "run 'make docs'")
                continue
            }
            lines[start + 1..<end] = expected[...]
            try lines.joined(separator: "\n").write(to: file, atomically: true, encoding: .utf8)
        }
    }
}

extension DeclaredResource {
    /// The schemas of the mutable fields in a CRD, with the bounds that limit an object's size.
    static var specProperties: [JSONValue.Member] {
        mutableFields.map { field in
            var schema = field.schema.fields
            switch field.kind {
            case .string: schema["maxLength"] = 255
            case .stringList, .stringSet:
                schema["maxItems"] = 100
                schema["items"] = ["type": "string", "minLength": 1, "maxLength": 255]
                if case .stringSet = field.kind { schema["x-kubernetes-list-type"] = "set" }
            case .stringMap:
                schema["maxProperties"] = 100
                // Any scalar, which the operator converts to text.
                schema["additionalProperties"] = ["x-kubernetes-preserve-unknown-fields": true]
            case .choice, .bool, .integer: break
            }
            return JSONValue.Member(field.camelCaseName, .fields(schema))
        }
    }
}
