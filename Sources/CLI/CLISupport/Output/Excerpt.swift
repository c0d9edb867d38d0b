/// The part of a long list that a server returns.
package enum Excerpt {
    /// Such as "a, b and 5 more".
    package static func text(_ items: [String], of total: Int64) -> String {
        let omitted = total - Int64(items.count)
        return items.joined(separator: ", ") + (omitted > 0 ? " and \(omitted) more" : "")
    }
}
