/// The limits that all HTTP APIs share; docs/reference/admin-api.md lists them for users.
public enum APILimits {
    public static let bodyBytesMax = 8 << 20

    /// The JSON values in a body, each of which takes far more memory than its text.
    static let bodyValuesMax = 500_000

    /// Requests in progress on a node, including long polls, and those of one caller.
    static let requestsMax = 256
    static let callerRequestsMax = 32

    /// The same for applications' requests, of which every instance of an application may have one.
    static let applicationRequestsMax = 8_192
    static let callerApplicationRequestsMax = 2_048

    /// A body of up to this size, such as a login or a heartbeat, needs no room in the memory budget.
    static let smallBodyBytes = 16 << 10

    /// The copies of a body that exist while it is decoded.
    static let bodyCopies = 4

    /// How long a request waits for room in the memory budget.
    static let memoryTimeout = Duration.seconds(2)

    public static let pageSize = 50
    public static let pageSizeMax = 500
    public static let searchLengthMax = 256
    public static let waitMillisecondsMax = 30_000

    /// The largest integer that JavaScript represents exactly.
    public static let integerMax: Int64 = 1 << 53 - 1
}
