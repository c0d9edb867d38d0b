enum FileLimits {
    /// The capacity of a pipe, so that one call can empty it.
    static let bytesReadAtOnce = 64 << 10
}
