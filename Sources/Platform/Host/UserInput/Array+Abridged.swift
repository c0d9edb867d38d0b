extension [String] {
    /// The first items and the number of the others, for a message: "a, b and 5 more".
    public func abridged(to limit: Int = 10, separator: String = ", ") -> String {
        let shown = prefix(limit).joined(separator: separator)
        guard count > limit else { return shown }
        return "\(shown)\(separator == ", " ? " " : separator)and \(count - limit) more"
    }
}
