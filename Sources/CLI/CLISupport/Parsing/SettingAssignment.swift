import ArgumentParser

/// A `NAME=VALUE` argument, in which an empty value stands for the default.
package struct SettingAssignment: ExpressibleByArgument {
    package var name: String
    package var value: String?

    package init(name: String, value: String?) {
        self.name = name
        self.value = value
    }

    package init?(argument: String) {
        let parts = argument.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
        guard parts.count == 2, !parts[0].isEmpty else { return nil }
        name = String(parts[0])
        value = parts[1].isEmpty ? nil : String(parts[1])
    }
}
