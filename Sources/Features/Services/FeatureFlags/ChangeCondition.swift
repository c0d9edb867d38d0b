internal import HTTPTypes
internal import MartletOperations

/// What a flag set must be for a change to apply: `if_version`, and the headers of RFC 9110, section 13.1.
struct ChangeCondition: Sendable {
    /// 0 if the set must not exist.
    private let version: Int64?
    private let ifMatch: String?
    private let ifNoneMatch: String?

    init(_ request: APIRequest) throws(APIError) {
        version = try request.integer("if_version", in: 0...APILimits.integerMax)
        (ifMatch, ifNoneMatch) = (request.headers[.ifMatch], request.headers[.ifNoneMatch])
    }

    func check(_ name: String, in view: FlagView) throws(APIError) {
        let tag = view.sets[name]?.tag
        func matches(_ header: String) -> Bool {
            tag.map { header == "*" || $0.isListed(in: header) } ?? false
        }
        guard ifMatch.map(matches) != false, ifNoneMatch.map(matches) != true else {
            throw APIError(
                .preconditionFailed,
                "flag set \(name) does not meet If-Match or If-None-Match; nothing was changed"
            )
        }
        let actual = tag == nil ? 0 : view.lastNumber(of: name)
        guard let version, version != actual else { return }
        let state =
            actual == 0
            ? "does not exist"
            : version == 0 ? "exists already" : "is at version \(actual), not \(version)"
        throw APIError(.conflict, "flag set \(name) \(state); nothing was changed")
    }
}
