internal import MartletController
internal import MartletOperations
internal import MartletServiceModel

extension Caller {
    /// Returns `name` if it is valid, and the caller's ACLs allow the operation on that flag set.
    func flagSet(_ name: String, toBeUsedFor operation: ACLOperation) throws(APIError) -> String {
        if let problem = FlagSet.problem(withName: name) {
            throw APIError(.invalidRequest, problem)
        }
        try require(operation, .flagSet(name), as: "flag set \(name)")
        return name
    }
}
