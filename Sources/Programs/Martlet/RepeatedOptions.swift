import ArgumentParser

/// Detects single-value options that are given more than once.
///
/// ArgumentParser keeps the last value.
enum RepeatedOptions {
    /// Returns one warning per repeated option, for a command line that `command` has accepted.
    static func warnings(in words: [String], of command: any ParsableCommand.Type) -> [String] {
        var rest = words.prefix { $0 != "--" }
        guard rest.count(where: { $0.hasPrefix("-") }) > 1 else { return [] }
        let options = DeclaredOption.all(of: command).filter(\.takesValue)
        var counts = [Int](repeating: 0, count: options.count)
        while let word = rest.popFirst() {
            let name = word.prefix { $0 != "=" }
            guard let index = options.firstIndex(where: { $0.matches(name) }) else { continue }
            counts[index] += 1
            if name.count == word.count { _ = rest.popFirst() }
        }
        return zip(options, counts).compactMap { option, count in
            guard count > 1, !option.isRepeating, let name = option.preferredName else {
                return nil
            }
            return "\(name.spelling) was given \(count) times; using the last value"
        }
    }
}
