/// Feeds commands to an `Interpreter`: a client's connection, or a call from the node itself.
protocol CommandSource: AnyObject {
    /// Continues when a round's batches have returned.
    func resume()

    /// Continues at the tick that it asked for.
    func wake()

    /// Closes if its login has been revoked.
    func reviewAccess()
    func close()
}
