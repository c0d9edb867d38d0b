/// A request that the API server rejected, as its `Status` object describes it.
public struct KubernetesError: Error, Decodable, Equatable, CustomStringConvertible {
    /// The HTTP status.
    public let code: Int
    public let message: String?

    public var isForbidden: Bool { code == 403 }

    public var isNotFound: Bool { code == 404 }

    /// The object was changed or created by someone else.
    public var isConflict: Bool { code == 409 }

    /// The object is not valid; an apply patch that does not fit the schema gets status 500.
    public var isInvalid: Bool {
        code == 400 || code == 422 || message?.contains("failed to create typed patch") == true
    }

    /// The resource version is no longer available, so the collection must be listed again.
    public var isExpired: Bool {
        // The second case follows a restore of the API server's store.
        code == 410 || message?.contains("Too large resource version") == true
    }

    public var description: String { message ?? "the API server answered with status \(code)" }
}
