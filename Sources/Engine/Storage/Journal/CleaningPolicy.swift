/// Decides when a file of records or values is rewritten without its dead data.
public enum CleaningPolicy {
    /// Whether three quarters of a file are dead, so that cleaning writes at most a third of what it frees.
    public static func isWorthRewriting(liveBytes: Int, of totalBytes: Int) -> Bool {
        liveBytes < totalBytes && liveBytes <= totalBytes / 4
    }
}
