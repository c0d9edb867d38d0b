/// An error that is thrown on the global executor, and passes through code with a module's compiler settings.
public struct ConcurrentFailure: Error {
    /// Must return to its caller's actor before it throws.
    @inline(never)
    public static func raise() async throws {
        try await raiseConcurrently()
    }

    @concurrent
    private static func raiseConcurrently() async throws {
        await Task.yield()
        throw Self()
    }
}
