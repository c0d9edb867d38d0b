import FoundationEssentials
import MartletModel

@testable import MartletOperator

/// Decodes an object from its namespace, name and spec.
func resource<Spec>(_ path: String, _ spec: JSONValue) throws -> CustomResource<Spec> {
    let parts = path.split(separator: "/").map { JSONValue.string(String($0)) }
    let object: JSONValue = ["metadata": ["namespace": parts[0], "name": parts[1]], "spec": spec]
    return try BoundedDecoder().decode(
        CustomResource<Spec>.self,
        from: JSONEncoder().encode(object)
    )
}

func reason(_ body: () throws -> Void) -> Reason? {
    do {
        try body()
        return nil
    } catch {
        return (error as? Outcome)?.reason
    }
}
