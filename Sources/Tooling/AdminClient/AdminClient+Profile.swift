public import MartletFormats
internal import NIOHTTP1

extension AdminClient {
    /// Reports the memory of the first node that responds, and samples its CPU time; for cluster admins.
    public func profile(seconds: Int) async throws(AdminError) -> NodeProfile {
        var request = AdminRequest(.POST, "debug-profile", query: ["seconds": "\(seconds)"])
        request.isLong = true
        return try await call(request)
    }
}
