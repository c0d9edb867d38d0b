/// The version of this build.
public enum Version {
    public static let number = "0.1.0"

    /// A line that tells this build from the packaged one, or nil in the release build.
    public static var buildNotice: String? {
        var notice: String?
        func noteAssertions() -> Bool {
            notice =
                "this is a development build, which checks assertions and is not fully optimized; "
                + "use 'make build' for production and benchmarks"
            return true
        }
        assert(noteAssertions())
        return notice
    }
}
