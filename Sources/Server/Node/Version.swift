/// The version of this build.
public enum Version {
    /// The source of all other copies of the version, which `Tools/set-version` writes.
    public static let number = "0.3.0"

    /// Twelve hexadecimal digits, with `-dirty` if files had been changed.
    ///
    /// It is `unknown` if the source did not name its commit, and `unstamped` after a plain `swift build`.
    public static let commit = String(stamp.split(separator: " ")[1])

    /// `Tools/stamp-commit` overwrites the 24 bytes after the label, so a commit needs no compilation.
    private static let stamp = "martlet-commit-stamp: unstamped               "

    /// A warning in a debug build, such as that of a plain `swift build`.
    public static var buildNotice: String? {
        var notice: String?
        func noteAssertions() -> Bool {
            notice =
                "this is a debug build, which is not optimized; "
                + "use 'make build' for production and benchmarks"
            return true
        }
        assert(noteAssertions())
        return notice
    }
}
